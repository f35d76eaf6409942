/* What the literals and names of a text depend on when PostgreSQL parses it. Pure. */
#ifndef TANIST_CORE_LITERALS_H
#define TANIST_CORE_LITERALS_H

#include "replication/base/str.h"
#include "lex_syntax.h"

enum literals {
    /* A string has a word such as "now" or "today", which becomes a constant. */
    LITERALS_TIME = 1,
    /* The text means something else under another standard_conforming_strings. */
    LITERALS_BACKSLASH = 2,
    /* The text means something else in another client_encoding. */
    LITERALS_ENCODING = 4,
    /* This bit is in every result. */
    LITERALS_KNOWN = 8
};

/* Returns bits of enum literals. */
unsigned literals_of(struct slice sql, enum lex_syntax syntax);

#endif
