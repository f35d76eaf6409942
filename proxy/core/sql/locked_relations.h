/* The relations that a read has locked on a replica, as that server reports them. Pure.
 *
 * The text of a read shows neither the tables within its functions nor the partitions that it reaches. */
#ifndef TANIST_CORE_LOCKED_RELATIONS_H
#define TANIST_CORE_LOCKED_RELATIONS_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "replication/base/str.h"

enum { LOCKED_RELATIONS_MAX = 2048, LOCKED_RELATIONS_TEXT_MAX = 11 * LOCKED_RELATIONS_MAX + 32 };

/* With n = 0 the list is empty. */
struct locked_relations {
    uint16_t n;
    uint32_t oids[LOCKED_RELATIONS_MAX];
};

/* A replica's report on the locks of one read. all_locks = 0 means that there is no report. */
struct lock_report {
    /* The number of relations that the read has locked, and the number of locks of all sessions
     * that the query had to scan. */
    uint32_t relations, all_locks;
    /* The read's transaction had lasted this long before the list was made. */
    usec_t worked;
};

/* This query lists the user relations, without indexes, that the present transaction has locked. It returns one row. */
extern const char LOCKED_RELATIONS_SQL[];
enum { LOCKED_RELATIONS_COLUMNS = 3 };

/* Appends the relations in a row of that query to the list, without duplicates, and fills *report. Returns false if the row is
 * malformed or the list is full. */
bool locked_relations_add(struct locked_relations *l,
                          const struct slice row[LOCKED_RELATIONS_COLUMNS],
                          struct lock_report *report) MUST_CHECK;
/* Writes the list as a constant of type oid[], in less than LOCKED_RELATIONS_TEXT_MAX bytes. l may be NULL. */
void locked_relations_write(const struct locked_relations *l, struct strbuf *out);
/* Writes a query that locks them all as a read does, or fails without waiting. It takes at most 512 bytes more. */
void locked_relations_lock_sql(const struct locked_relations *l, struct strbuf *out);

#endif
