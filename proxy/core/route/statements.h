/* What statements cost, by their text without its values and by who runs them: SHOW STATEMENTS. Pure; one worker's own, in memory of
 * fixed size. Where there is no room for a new one, that of its set goes which was used longest ago. */
#ifndef TANIST_CORE_STATEMENTS_H
#define TANIST_CORE_STATEMENTS_H

#include <stdint.h>

#include "replication/base/str.h"
#include "gate_history.h"
#include "primary_advice.h"
#include "sharing.h"
#include "proxy/core/sql/lex_syntax.h"

enum {
    STATEMENTS_SETS = 256,
    STATEMENTS_WAYS = 4,
    STATEMENTS_MAX = STATEMENTS_SETS * STATEMENTS_WAYS,
    STATEMENT_TEXT_MAX = 1024,
    /* So much of a text without its values makes its id. */
    STATEMENT_ID_TEXT_MAX = 4096
};

struct statement {
    uint64_t id;
    uint64_t calls, errors, rows, on_primary;
    uint64_t time_us, longest_us, wait_us;
    struct share_history sharing;
    struct gate_history gate;
    /* Of its latest call on the primary. */
    struct primary_call why;
    /* Of its latest classification: enum classify_reason, and whether a replica has refused it. */
    uint8_t cls;
    bool learned;
    /* The result of primary_is_required for that classification. */
    bool required;
    /* The function, operator or relation that last made it no read; may be empty. */
    char token[64];
    char database[64], user[64];
    char text[STATEMENT_TEXT_MAX]; /* sqlnorm_shorten */
};

/* Zeroed at first. */
struct statements {
    uint64_t keys[STATEMENTS_SETS][STATEMENTS_WAYS]; /* 0: free */
    uint64_t used[STATEMENTS_SETS][STATEMENTS_WAYS]; /* when, in uses */
    uint64_t uses;
    struct statement rows[STATEMENTS_SETS][STATEMENTS_WAYS];
};

/* Who runs a statement, and what it is: enough to make its row. */
struct statement_source {
    uint64_t owner; /* a number for database and user */
    const char *database, *user;
    struct slice sql;
    enum lex_syntax syntax;
    /* NULL: a read. */
    const struct classification *classification;
};

/* What so many calls took together. */
struct statement_run {
    uint64_t calls, rows, time_us, wait_us;
    bool on_primary, failed;
    /* With on_primary. The row supplies the class, unless the batch was routed as a read. */
    struct primary_call why;
    bool read;
};

/* The id in SHOW STATEMENTS: a hash of the text without its values and without a final semicolon. Configuration files name it, so it
 * must be the same in every version. */
uint64_t statements_id(struct slice sql, enum lex_syntax syntax);
/* Never 0. */
uint64_t statements_shape(struct slice sql, enum lex_syntax syntax);
/* shape: a hash of the text that is the same whatever its values are; 0: not known, then it is made here. Returns the key of its row, never 0. */
uint64_t statements_find(struct statements *s, uint64_t shape, const struct statement_source *from);
/* They are over. Nothing happens if its row has gone meanwhile. */
void statements_count(struct statements *s, uint64_t key, const struct statement_run *run);
/* NULL: it has gone. */
const struct statement *statements_get(const struct statements *s, uint64_t key);
/* The history of that row, borrowed until the next statements_find. NULL: the row has gone. */
struct share_history *statements_sharing(struct statements *s, uint64_t key);
/* The same for its history behind gates. */
struct gate_history *statements_gate(struct statements *s, uint64_t key);

#endif
