/* A client comes from the process that this one takes over from, with its session (moves_on.h). Worker's thread. */
#ifndef TANIST_CLIENT_ARRIVAL_H
#define TANIST_CLIENT_ARRIVAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct worker;

/* Another process has sent it: takes fd. Its session has passed carried_check. False: there is no client. */
bool client_arrives(struct worker *w, int fd, const uint8_t *session, size_t n);

#endif
