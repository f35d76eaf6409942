/* Where a Query takes a check of the tables that its statements have read. Pure.
 *
 * A check needs the locks of those statements. So it follows the last of them, and precedes each
 * statement that releases locks. */
#ifndef TANIST_CORE_CHECK_POINTS_H
#define TANIST_CORE_CHECK_POINTS_H

#include <stdint.h>

#include "replication/base/str.h"
#include "lex_syntax.h"

enum check_role {
    /* The statement may read a table. */
    CHECK_READS = 0,
    /* It reads none. A check behind it could take the transaction's snapshot too early. */
    CHECK_BLIND,
    /* It is a ROLLBACK TO. */
    CHECK_RELEASES,
    /* It ends the transaction. */
    CHECK_ENDS
};

enum { CHECK_POINTS_MAX = 4 };

struct check_points {
    uint8_t n;
    /* There are more points than these. */
    bool overflowed;
    /* No statement behind the last point releases locks. */
    bool keeps_locks;
    struct check_point {
        /* The check goes to this offset of the text, which follows that many statements. */
        uint32_t offset, statements;
        /* That many characters of UTF-8 precede it. */
        uint32_t characters;
        /* If no token follows, this is the position of the end of the text; otherwise 0. */
        uint32_t end;
        /* The caller sets this to the length of what it inserts. */
        uint32_t inserted;
    } at[CHECK_POINTS_MAX];
};

/* Returns the role of the first statement of sql. */
enum check_role check_points_role(struct slice sql, enum lex_syntax syntax);

/* Returns the points of a Query in their order. Of too many, the first ones and the last are kept.
 * A text with a lexical error has none, since the server runs nothing of it. Statements behind the
 * end of the transaction count only with beyond_end. */
struct check_points check_points_of(struct slice sql, enum lex_syntax syntax, bool beyond_end);

struct check_position {
    uint64_t position;
    /* The error is at the semicolon of a check, where the client's text has ended. */
    bool is_end;
};

/* Returns the position in the client's text for that of an error in the text with the checks. */
struct check_position check_points_position(const struct check_points *points, uint64_t position);

#endif
