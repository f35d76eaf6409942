/* Local statements: SET LOCAL, SELECT set_config(..., true), and the savepoint commands. Pure.
 *
 * Their effect ends with the transaction, and depends on no table and on no node. Running them again in order after a new BEGIN
 * restores the transaction's state on any server. */
#ifndef TANIST_CORE_TXLOCAL_H
#define TANIST_CORE_TXLOCAL_H

#include "replication/base/str.h"
#include "classify.h"
#include "lex_syntax.h"

struct lexer;
struct msg_bind_rest;

enum txlocal {
    TXLOCAL_END = 0,   /* the text has no more statements */
    TXLOCAL_OTHER,     /* not a local statement */
    TXLOCAL_SAVEPOINT, /* SAVEPOINT, RELEASE, ROLLBACK TO */
    TXLOCAL_SET,
    TXLOCAL_SELECT, /* set_config(); unlike the others it takes a snapshot */
    /* The same with arguments that operators and a few built-in functions compute. The caller must
     * check by its class that it reaches no table, no user's code and not now(). */
    TXLOCAL_COMPUTED,
};

/* Reads the next statement from lx. For a local one, *text is the statement without its semicolon, borrowed from the lexer's text.
 * values: the parameters of its Bind, NULL for a Query. Syntax errors may go unnoticed: repeat only what a server has completed. */
enum txlocal txlocal_next(struct lexer *lx, const struct msg_bind_rest *values, struct slice *text);

/* Returns true if a local statement may set statement_timeout. *value is then the new value, or is
 * empty if that is not known. */
bool txlocal_sets_timeout(struct slice text, enum lex_syntax syntax,
                          const struct msg_bind_rest *values, struct slice *value);

/* Returns true if the text asks for a setting that describes the server, such as its port. */
bool txlocal_asks_node_setting(struct slice sql, enum lex_syntax syntax);

/* Returns true if the built-in function with this OID only opens, reads or closes a large object. */
bool txlocal_reads_large_object(uint32_t oid);

/* Returns true if a text of class k is no read only because it shows a setting, or calls built-in
 * functions that sleep, read the clock, make random numbers or, if allowed, read large objects. */
bool txlocal_is_harmless(struct slice sql, const struct classification *k,
                         const struct catalog *cat, const struct classify_opts *opts,
                         bool large_objects);

#endif
