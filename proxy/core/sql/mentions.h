/* The scanner for the names in SQL text, and the part that each one plays. Statements, DO blocks
 * and the bodies of functions share it. Pure; allocates nothing.
 *
 * There is no grammar here, so every identifier is reported, columns and key words included. Roles
 * are recognised by the words around a name. */
#ifndef TANIST_CORE_MENTIONS_H
#define TANIST_CORE_MENTIONS_H

#include <stdint.h>

#include "replication/base/str.h"
#include "sqllex.h"

enum mentions_language {
    /* Only the names of queries and of DML are reported. */
    MENTIONS_STATEMENTS = 1,
    /* In the body of a function, every token is reported. */
    MENTIONS_SQL,
    MENTIONS_PLPGSQL
};

enum mention_role {
    /* A parenthesis follows, so the name may be that of a function. */
    MENTION_CALL = 1,
    /* The name is the relation that INSERT, UPDATE, DELETE, MERGE, COPY or REFRESH changes. */
    MENTION_TARGET = 2,
    /* The name is a relation of a FROM clause. */
    MENTION_SOURCE = 4,
    /* A WITH query of the statement has the name of this source. */
    MENTION_WITH_QUERY = 8,
    /* The name follows a dot. */
    MENTION_QUALIFIED = 16,
    /* The word may begin a command. */
    MENTION_COMMAND = 32,
};

/* A mention is lent to the sink for one call. */
struct mention {
    struct lex_token token, next;
    /* A copy of the lexer gives the tokens behind `next`. */
    struct lexer lexer;
    /* The name is folded and cut as the server does it. It is empty for other tokens. */
    struct slice name;
    /* The key is mentions_key() of the name. */
    uint64_t key;
    /* The name begins here in the text, with its schema. */
    const char *begin;
    /* enum mention_role */
    unsigned roles;
};

enum mentions_fact {
    /* The text may read or change relations that it does not name: DDL, DO, EXECUTE. */
    MENTIONS_OPAQUE = 1,
    /* It may change a role, a database or something else that all databases share. */
    MENTIONS_SHARED = 2,
    /* It can run for hours, and changes the catalog but no rows: VACUUM, CREATE INDEX. */
    MENTIONS_MAINTENANCE = 4,
    /* Its result may depend on a commit. Not so for SET, COMMIT or SELECT 1. */
    MENTIONS_SEES_DATA = 8,
    /* It has a lexical error or a U&"" name. */
    MENTIONS_UNREADABLE = 16,
    /* A name has other bytes than in the catalog: it is too long, has a quote, or is not UTF-8. */
    MENTIONS_ODD_NAME = 32,
    /* It creates a table by SELECT INTO. */
    MENTIONS_SELECT_INTO = 64,
    /* It has an EXECUTE. */
    MENTIONS_EXECUTES = 128,
};

struct mentions_sink {
    void (*on_mention)(void *arg, const struct mention *m);
    void *arg;
};

/* Returns the key of a name as the catalog stores it. Bytes outside of ASCII are ignored, because
 * they differ between encodings. */
uint64_t mentions_key(struct slice name);

/* Returns the key of the functions that have the name with this key. */
static inline uint64_t mentions_call_key(uint64_t key)
{
    return key ^ UINT64_C(0x9e3779b97f4a7c15);
}

/* Reports the text to the sink, and returns enum mentions_fact. */
unsigned mentions_scan(struct slice text, enum mentions_language language, enum lex_syntax syntax,
                       struct mentions_sink sink);

#endif
