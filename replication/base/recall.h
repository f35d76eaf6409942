/* A closed socket goes on sending for as long as the kernel tries, which may be after somebody else has become the primary. */
#ifndef TANIST_BASE_RECALL_H
#define TANIST_BASE_RECALL_H

/* Before fd is closed: what the peer's machine has not confirmed yet is taken back then. False if there is nothing. */
bool recall_unconfirmed(int fd);

#endif
