/* Where a Query takes a check of the tables that its statements have read. Pure.
 *
 * A check needs the locks of those statements. So it follows the last of them, and precedes each
 * statement that releases locks. */
#ifndef TANIST_CORE_CHECK_POINTS_H
#define TANIST_CORE_CHECK_POINTS_H

#include <stdint.h>

#include "replication/base/str.h"

enum check_role {
    /* The statement may read a table. */
    CHECK_READS = 0,
    /* It reads none. A check behind it could take the transaction's snapshot too early. */
    CHECK_BLIND,
    /* It is a ROLLBACK TO. */
    CHECK_RELEASES,
    /* It ends the transaction. No later statement of the batch is checked. */
    CHECK_ENDS
};

enum { CHECK_POINTS_MAX = 4 };

struct check_points {
    uint8_t n;
    struct {
        /* The check goes to this offset of the text, which follows that many statements. */
        uint32_t offset, statements;
    } at[CHECK_POINTS_MAX];
};

/* Returns the role of the first statement of sql. backslash: standard_conforming_strings is off. */
enum check_role check_points_role(struct slice sql, bool backslash);

/* Returns the points of a Query in their order. Of too many, the first ones and the last are kept.
 * A text with a lexical error has none, since the server runs nothing of it. */
struct check_points check_points_of(struct slice sql, bool backslash);

#endif
