/* The messages of a read that a transaction lends to a replica, and those of its answer. Pure. */
#ifndef TANIST_CORE_LENDABLE_H
#define TANIST_CORE_LENDABLE_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

enum { LENDABLE_PORTAL_MAX = 63 };

/* The slices are borrowed from the batch. */
struct lendable {
    /* The text of a Query. For extended messages p is NULL. */
    struct slice query;
    unsigned n_binds;
    /* The last Bind has these names, and `values` behind them. */
    struct slice portal, statement, values;
    /* The batch has a Parse of the unnamed statement, and of a named one. */
    bool parses_unnamed, parses_named;
    /* It has a Close of a statement, and of a portal. */
    bool closes_statement, closes_portal;
    bool limits_rows;
};

/* Returns true if the n bytes at p begin with a complete batch that uses no portal of an earlier one,
 * and executes each portal that it binds. Only a batch with one Bind may name its portal, and only
 * the last Execute may limit its rows. */
bool lendable_read(const uint8_t *p, size_t n, struct lendable *out) MUST_CHECK;

enum lent_answer {
    ANSWER_INCOMPLETE = 0,
    ANSWER_COMPLETE,
    /* The answer has an error, or a row behind its row limit. */
    ANSWER_UNFIT,
    /* It has the error of a cancel request or of statement_timeout. */
    ANSWER_CANCELED
};

/* Judges the n bytes with which an answer begins. A row limit must be followed by an Execute for one
 * more row. With ANSWER_CANCELED, *message is the error's text, borrowed. */
enum lent_answer lendable_answer(const uint8_t *p, size_t n, struct slice *message);
/* Judges the answer of the Query that follows such a complete answer. With ANSWER_COMPLETE, *row is the body of its only DataRow. */
enum lent_answer lendable_next_row(const uint8_t *p, size_t n, struct slice *row);

#endif
