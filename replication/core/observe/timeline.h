/* Timeline history: who descends from whom and where they forked. Pure. An equal timeline number alone proves nothing
 * about equal history; a node that wrote past the fork point cannot follow. */
#ifndef TANIST_CORE_TIMELINE_H
#define TANIST_CORE_TIMELINE_H

#include <stddef.h>

#include "replication/core/topology.h"

enum { TIMELINE_FORKS_MAX = 64, TIMELINE_FILE_MAX = 1 << 20, TIMELINE_SQL_MAX = 160 };

struct timeline_fork {
    uint32_t timeline;
    lsn_t end; /* the next timeline began here */
};

/* History of one timeline: its ancestors, oldest first. With more than TIMELINE_FORKS_MAX the oldest are forgotten, which
 * only makes answers more careful. timeline 0: not known. */
struct timeline_history {
    uint32_t timeline;
    int n;
    struct timeline_fork forks[TIMELINE_FORKS_MAX];
};

/* Writes the query for a timeline's history file. Its one value is NULL if there is no such file. The names of restore points in
 * it may have any encoding. The query `as_bytes` accepts that, but needs another privilege. */
void timeline_sql(uint32_t timeline, bool as_bytes, char out[TIMELINE_SQL_MAX]);
/* Parses the content of a history file. Its positions may go down after a restore; those of the result never do. A text of
 * TIMELINE_FILE_MAX bytes counts as cut. An error leaves *out unchanged. */
int timeline_parse(uint32_t timeline, const char *text, size_t len, struct timeline_history *out,
                   struct err *e) MUST_CHECK;

/* The timeline itself counts as its own ancestor. */
bool timeline_is_ancestor(const struct timeline_history *h, uint32_t timeline);
/* Where `timeline` was left; false if it is not an earlier ancestor. */
bool timeline_fork_point(const struct timeline_history *h, uint32_t timeline, lsn_t *end);
/* A node on `timeline` that has WAL up to `lsn` can follow h without pg_rewind. */
bool timeline_can_follow(const struct timeline_history *h, uint32_t timeline, lsn_t lsn);

#endif
