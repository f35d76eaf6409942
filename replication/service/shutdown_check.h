/* Detects a node's smart shutdown, and closes tanist's sessions so that it can finish
 * (core/observe/shutdown.h). */
#ifndef TANIST_SHUTDOWN_CHECK_H
#define TANIST_SHUTDOWN_CHECK_H

#include <stdint.h>

struct cluster;
struct manager;

/* The most backends of one primary that can be reported. Further ones count as sessions that tanist
 * cannot close. */
enum { SHUTDOWN_BACKENDS_MAX = 8192 };

/* Any thread, while the primary is in SHUTDOWN_WAITING: reports that a pool could close this
 * backend soon. The report lasts until the next tick. */
void shutdown_check_report(struct manager *m, int cluster, uint32_t pid);
/* Manager's loop, about once a second: moves each node's state, and gives its probe the next task. */
void shutdown_check_tick(struct manager *m, struct cluster *c);

#endif
