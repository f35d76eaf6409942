/* Plain SETs: SET of a named setting to constants or to its default, RESET of one, and SELECT
 * set_config() with constants or parameters. They run no code, read no table, and change only the
 * settings that they name. Pure.
 *
 * Outside of a transaction, a SET or set_config() of search_path, TimeZone, a timeout or a similar
 * setting runs on a replica, without a wait for replay. The session-state query asks only for those
 * names, and goes in the same packet. A reset that changes something runs on the primary, because
 * it must report the primary's default. The reset of a built-in setting needs no session-state
 * query. */
#ifndef TANIST_CORE_PLAIN_SET_H
#define TANIST_CORE_PLAIN_SET_H

#include "replication/base/str.h"
#include "lex_syntax.h"

struct msg_bind_rest;

enum { PLAIN_SETS_MAX = 32 };

enum plain_set_form {
    /* SET with an unquoted name, which is a syntax error if it has a reserved word. */
    PLAIN_SET_BARE = 1,
    PLAIN_SET_QUOTED,
    PLAIN_SET_CALL,
    PLAIN_SET_RESET
};

/* The slices are borrowed from the text or its parameters. */
struct plain_set {
    enum plain_set_form form;
    bool local;
    /* The setting returns to its default, for the session. */
    bool resets;
    struct slice name;
    /* The string that the server gets for the setting. p is NULL unless that is printable ASCII
     * which needs no decoding, and a call has no alias. */
    struct slice value;
};

struct plain_sets {
    unsigned n;
    /* The parameters $1 to this one were used, in their order. */
    unsigned n_params;
    struct plain_set sets[PLAIN_SETS_MAX];
};

/* Returns true, and fills *out, if the text has plain SETs and nothing else. `values` has the
 * text's parameters, which must be of string types; it is NULL for a Query. A syntax error can go
 * unnoticed in a bare name, and in a SET with neither `value` nor `resets`. */
bool plain_sets_read(struct slice sql, enum lex_syntax syntax, const struct msg_bind_rest *values,
                     struct plain_sets *out);

/* Returns true if a replica checks a value of this setting as the primary does, whatever it has
 * replayed. */
bool plain_set_suits_replica(struct slice name);

#endif
