/* The token stream that classification walks, and the rules that look at one token at a time. Pure; private to
 * classify.c and classify_scan.c. */
#ifndef TANIST_CORE_CLASSIFY_SCAN_H
#define TANIST_CORE_CLASSIFY_SCAN_H

#include "classify.h"
#include "sqllex.h"
#include "sqlwords.h"

/* A token with what is needed of it again and again. */
struct scan_token {
    struct lex_token lex;
    char byte;         /* its first; 0 at the end */
    bool plain;        /* an identifier that nothing is known of */
    struct word word;  /* of a bare identifier that is not behind a dot; else WORD_NONE */
    uint64_t bits;     /* of an identifier: what the catalog says */
    struct slice name; /* of an identifier, folded; n is 0 if unknown or no identifier */
    uint64_t words[LEX_NAME_WORDS]; /* the name, padded with NUL to whole words */
};

/* What is left to find out about one statement. */
struct scan_verdict {
    unsigned bits; /* CLASS_WRITE, CLASS_UNKNOWN and the like; 0: still a read */
    enum classify_reason reason;
    struct slice token;
    unsigned touches, releases; /* enum classify_touch */
    struct slice settings[CLASSIFY_SETTINGS_MAX];
    uint8_t n_settings;
    unsigned facts;        /* enum classify_fact */
    struct slice prepared; /* the name in PREPARE, EXECUTE, DEALLOCATE */
    enum classify_commit commit;
    uint8_t defines; /* enum classify_defines */
    /* These are the effects of the code that the statement reaches (enum effect). */
    unsigned effects;
    /* A call among them runs SQL that cannot be read, which may come from the statement's strings. */
    bool calls_opaque;
    /* As in struct classification. */
    bool calls_session_function;
    bool draws_number;
    /* These effects are added if it writes. */
    unsigned if_written;
    /* CREATE TEMP VIEW: statements can reach other relations by a name that the catalog lacks. */
    bool temp_view;
    struct slice modules;
};

enum {
    SCAN_DEPTH_MAX = 64, /* deeper parentheses are never given the benefit of the doubt */
    SCAN_SETTING_MAX =
        96, /* bytes of a string that might be the name of a setting, quotes included */
};

struct scan {
    struct lexer lx;
    struct scan_token tokens[2];
    struct scan_token *cur, *next; /* the token looked at, and the one behind it */
    enum lex_kind prev_kind;       /* of the token before cur; LEX_SEMI at a statement's start */
    char prev_byte;                /* its first byte */
    enum word_id prev_word, prev2_word; /* of the token before cur, and before that */

    enum word_id first; /* the statement's first word */
    unsigned depth;     /* open parentheses in this statement */
    unsigned body;      /* within CREATE FUNCTION ... BEGIN ATOMIC: open BEGINs and CASEs */
    uint64_t
        alias_after; /* bit d: what the open parenthesis of depth d holds may be followed by "alias (columns)" */
    uint64_t for_within; /* bit d: it is substring's or overlay's, FOR is an argument there */
    uint64_t
        value_after;   /* bit d: no function can follow it directly, as in DISTINCT ON (a) f(b) */
    bool closed_value; /* prev is a parenthesis with that bit set */
    bool closed_alias; /* prev is a parenthesis with its alias_after bit set */
    bool type_name;    /* cur continues a name after "::" or AS: no function can stand there */
    bool table_name;   /* in a command: cur continues the name behind INTO */
    bool no_calls;     /* a name before a parenthesis has a column list here: COPY t (a, b) */

    const char *text;  /* where it begins */
    struct slice path; /* see struct classify_opts */
    const struct catalog *cat, *override;
    bool quick; /* there is a catalog, and nothing overrides it */
    struct scan_verdict v;
};

void scan_init(struct scan *sc, struct slice sql, const struct catalog *cat,
               const struct classify_opts *opts);

/* Forgets the statement before, cur being the first token of the next one. */
void scan_start_statement(struct scan *sc);

/* cur is behind the last token of the statement. True also after a lexical error. */
static inline bool scan_at_end(const struct scan *sc)
{
    const enum lex_kind k = sc->cur->lex.kind;
    return k == LEX_END || k == LEX_ERROR || (k == LEX_SEMI && sc->depth == 0 && sc->body == 0);
}

/* Goes to the next token, keeping count of parentheses. */
void scan_advance(struct scan *sc);

/* Takes cur as part of a query, or of a command that is no query, and advances. */
void scan_query_token(struct scan *sc);
void scan_command_token(struct scan *sc);
/* The same up to the statement's end. */
void scan_query(struct scan *sc);
void scan_rest(struct scan *sc);
/* A whole command from cur on, with its verdict. */
void scan_command(struct scan *sc, unsigned bits, enum classify_reason reason);

/* False: cur begins no such command. classify_tx.c, classify_session.c */
bool scan_transaction_command(struct scan *sc, struct classification *out) MUST_CHECK;
bool scan_session_command(struct scan *sc, struct classification *out) MUST_CHECK;
/* ISOLATION LEVEL ..., READ ONLY, READ WRITE, [NOT] DEFERRABLE, with or without commas, up to the end. False if there is
 * anything else. */
bool scan_transaction_modes(struct scan *sc, struct classify_tx *tx) MUST_CHECK;
/* Transaction control must be over here; then it is what `bits` say. */
void scan_transaction(struct scan *sc, bool well_formed, unsigned bits, struct slice word);

/* The rules for cur, which is not plain or stands before a parenthesis; and for an operator. classify_rules.c */
void scan_rule_name(struct scan *sc);
void scan_rule_operator(struct scan *sc);
/* cur is called, and bits are those of its name: the bits of the functions that this call can mean. classify_calls.c */
uint64_t scan_call_bits(struct scan *sc, uint64_t bits);
/* cur is DO. Adds the effects of its body. classify_body.c */
void scan_do_block(struct scan *sc);
/* Adds the effects that the strings of the statement would have as SQL. */
void scan_strings(struct scan *sc, struct slice statement);
/* Returns those effects of the strings of a CREATE that pin a session and that no query shows. */
unsigned scan_pins_of_body(const struct scan *sc, struct slice statement);
/* Whether the open parenthesis of the present depth has that bit in one of the masks above. */
bool scan_depth_bit(const struct scan *sc, uint64_t mask);

/* Adds to the verdict; the first reason stays. */
void scan_deny(struct scan *sc, unsigned bits, enum classify_reason reason, struct slice token);
/* Does a token mention synchronous_commit, anywhere and in any case? */
bool scan_names_sync_commit(struct slice s);
/* Notes that it is set to this token, which is LEX_END if the value is computed. */
void scan_sync_commit(struct scan *sc, const struct lex_token *value);
/* Notes that a setting returns to its default. An empty name stands for any. */
void scan_reset(struct scan *sc, struct slice name);
void scan_touch(struct scan *sc, unsigned touches);
/* Notes that the statement asks for this setting, which a module may define. name is a part of the text. */
void scan_module(struct scan *sc, struct slice name);
/* A setting that it may change; an empty or an odd name: any of them. */
void scan_setting(struct scan *sc, struct slice name);

/* c is one of the bytes that are tokens by themselves, other than the dot. */
static inline bool scan_is_byte(const struct scan_token *t, char c)
{
    return t->byte == c;
}

static inline bool scan_is_dot(const struct scan_token *t)
{
    return t->byte == '.' && t->lex.kind == LEX_PUNCT;
}

static inline bool scan_is_ident(const struct scan_token *t)
{
    return t->lex.kind >= LEX_IDENT && t->lex.kind <= LEX_UIDENT;
}

static inline bool scan_is(const struct scan *sc, enum word_id w)
{
    return sc->cur->word.id == w;
}

static inline bool scan_at_name(const struct scan *sc)
{
    const enum lex_kind k = sc->cur->lex.kind;
    return k == LEX_IDENT || k == LEX_QIDENT || k == LEX_UIDENT;
}

/* Goes past cur if it is that word. */
static inline bool scan_accept(struct scan *sc, enum word_id w)
{
    if (sc->cur->word.id != w)
        return false;
    scan_advance(sc);
    return true;
}

#endif
