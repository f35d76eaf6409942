/* The relations that a read has locked on a replica, as that server reports them. Pure.
 *
 * The text of a read shows neither the tables within its functions nor the partitions that it reaches. */
#ifndef TANIST_CORE_LOCKED_RELATIONS_H
#define TANIST_CORE_LOCKED_RELATIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

enum { LOCKED_RELATIONS_MAX = 2048, LOCKED_RELATIONS_TEXT_MAX = 11 * LOCKED_RELATIONS_MAX + 32 };

/* With n = 0 the list is empty. */
struct locked_relations {
    uint16_t n;
    uint32_t oids[LOCKED_RELATIONS_MAX];
};

/* This query lists the users' relations, without indexes, that its transaction has locked. It returns one value. */
extern const char LOCKED_RELATIONS_SQL[];

/* Appends the relations of that value that the list lacks. Returns false if it is malformed, or if some find no room. */
bool locked_relations_add(struct locked_relations *l, struct slice value) MUST_CHECK;
/* Writes the list as a constant of type oid[], in less than LOCKED_RELATIONS_TEXT_MAX bytes. l may be NULL. */
void locked_relations_write(const struct locked_relations *l, struct strbuf *out);
/* Writes a query that locks them all as a read does, or fails without waiting. It takes at most 512 bytes more. */
void locked_relations_lock_sql(const struct locked_relations *l, struct strbuf *out);

#endif
