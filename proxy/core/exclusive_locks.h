/* The tables that a text locks against readers: those of ALTER TABLE, DROP TABLE, TRUNCATE and LOCK, and views likewise. Pure.
 *
 * Every form of ALTER TABLE counts. Tables that are reached by CASCADE or as partitions do not. */
#ifndef TANIST_CORE_EXCLUSIVE_LOCKS_H
#define TANIST_CORE_EXCLUSIVE_LOCKS_H

#include <stdbool.h>

#include "../../replication/base/str.h"
#include "slotset.h"

struct exclusive_locks {
    struct slotset tables;
    /* A LOCK is among the statements. Unlike the others it takes no snapshot. */
    bool by_lock;
};

/* Adds those of sql to *out. backslash: standard_conforming_strings is off. */
void exclusive_locks_add(struct exclusive_locks *out, struct slice sql, bool backslash);

#endif
