/* Local statements: SET LOCAL, SELECT set_config(..., true) with constant arguments, and the savepoint commands. Pure.
 *
 * Their effect ends with the transaction, and depends on no table and on no node. Running them again in order after a new BEGIN
 * restores the transaction's state on any server. */
#ifndef TANIST_CORE_TXLOCAL_H
#define TANIST_CORE_TXLOCAL_H

#include "replication/base/str.h"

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

#endif
