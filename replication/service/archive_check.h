/* Asks the primary how much WAL waits for the archive (core/observe/archive_backlog.h). Manager's
 * loop only. */
#ifndef TANIST_ARCHIVE_CHECK_H
#define TANIST_ARCHIVE_CHECK_H

struct cluster;
struct manager;

/* Call about once a second. It sends nothing to a primary that does not archive. */
void archive_check_tick(struct manager *m, struct cluster *c);

#endif
