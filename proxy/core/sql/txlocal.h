/* Local statements: SET LOCAL, SELECT set_config(..., true) with constant arguments, and the savepoint commands. Pure.
 *
 * Their effect ends with the transaction, and depends on no table and on no node. Running them again in order after a new BEGIN
 * restores the transaction's state on any server. */
#ifndef TANIST_CORE_TXLOCAL_H
#define TANIST_CORE_TXLOCAL_H

#include "replication/base/str.h"
#include "classify.h"

struct lexer;
struct msg_bind_rest;

enum txlocal {
    TXLOCAL_END = 0,   /* the text has no more statements */
    TXLOCAL_OTHER,     /* not a local statement */
    TXLOCAL_SAVEPOINT, /* SAVEPOINT, RELEASE, ROLLBACK TO */
    TXLOCAL_SET,
    TXLOCAL_SELECT, /* set_config(); unlike the others it takes a snapshot */
};

/* Reads the next statement from lx. For a local one, *text is the statement without its semicolon, borrowed from the lexer's text.
 * values: the parameters of its Bind, NULL for a Query. Syntax errors may go unnoticed: repeat only what a server has completed. */
enum txlocal txlocal_next(struct lexer *lx, const struct msg_bind_rest *values, struct slice *text);

/* Returns true if a parameter, read as a date or time, depends on the start of the transaction. */
bool txlocal_value_tells_time(struct slice value);

/* Returns true if the text asks for a setting that describes the server, such as its port. */
bool txlocal_asks_node_setting(struct slice sql, bool backslash);

/* Returns true if a text of class k is no read only because it shows a setting,
 * or calls built-in functions that sleep, read the clock or make random numbers. */
bool txlocal_is_harmless(struct slice sql, const struct classification *k,
                         const struct catalog *cat, const struct classify_opts *opts);

#endif
