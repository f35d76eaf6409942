/* The columns of SHOW CLUSTERS that warn of a danger to data, whether clients can write or not. For
 * status.c only. */
#ifndef TANIST_STATUS_WARNINGS_H
#define TANIST_STATUS_WARNINGS_H

struct cluster;
struct table;

/* Appends the cells two_primaries, refused_sessions, lost_commits, last_primary,
 * last_primary_because, archive_backlog, archive_segments and archive_wait_ms. */
void status_warnings_cells(struct table *t, const struct cluster *c);

#endif
