/* The parser of SET, RESET, SHOW and set_config(). It returns name, scope and value, and leaves
 * every policy to its callers. Pure; slices borrow from the text or its parameters.
 *
 * Text that cannot be split into tokens is searched for words instead. */
#ifndef TANIST_CORE_SET_PARSE_H
#define TANIST_CORE_SET_PARSE_H

#include "sqllex.h"

struct msg_bind_rest;

enum { SETTING_NAME_MAX = 127 };

/* A constant has the highest of its casts. */
enum set_cast {
    SET_CAST_NONE = 0,
    SET_CAST_TEXT,
    /* varchar and boolean keep the meaning of a name or a scope. */
    SET_CAST_NEUTRAL,
    SET_CAST_BUILTIN,
    /* This one may run a user's code. */
    SET_CAST_OTHER
};

struct set_value {
    /* Its only token besides casts. The kind is LEX_END if it has none, or is computed. */
    struct lex_token token;
    enum set_cast cast;
    /* The token without its quotes, or the parameter's value. p is NULL if there is none. */
    struct slice text;
    /* The text is a parameter, or an ordinary string that needs no decoding. */
    bool verbatim;
    bool is_null;
    /* The number of its parameter, or 0. */
    unsigned parameter;
};

enum set_verb { SET_VERB_SET = 1, SET_VERB_RESET, SET_VERB_SHOW };

enum set_form {
    SET_FORM_NONE = 0,
    SET_FORM_BARE,
    /* A part of the name is quoted. */
    SET_FORM_QUOTED,
    /* TIME ZONE, NAMES, SCHEMA and ROLE stand for a name. */
    SET_FORM_KEYWORD,
    /* SESSION AUTHORIZATION, SESSION CHARACTERISTICS and XML OPTION */
    SET_FORM_CLAUSE,
    SET_FORM_TRANSACTION,
    SET_FORM_CONSTRAINTS,
    SET_FORM_ALL
};

struct set_command {
    enum set_form form;
    bool local;
    /* TO or = follows the name, or the form needs neither. */
    bool assigns;
    /* The setting returns to its default. */
    bool resets;
    /* The name in lower case. It is empty if it is incomplete, too long or has escapes. */
    char name[SETTING_NAME_MAX + 1];
    /* The same in any case, and outliving this struct. It is empty if the text has it in pieces. */
    struct slice borrowed;
    /* The name or its key words in the text. */
    struct slice written;
    struct set_value value;
};

/* Reads a command. lx stands behind its verb, and moves behind the name and its TO or =. */
void set_parse_command(struct lexer *lx, enum set_verb verb, struct set_command *out);

struct set_source {
    /* The parameters of the text; NULL if they are not known. */
    const struct msg_bind_rest *values;
    /* The text is written with each quote doubled. */
    bool doubled;
};

struct set_call {
    struct set_value name, value, scope;
    /* The scope is the key word TRUE. */
    bool local;
};

/* Reads the arguments of set_config() or current_setting(). lx stands behind the opening
 * parenthesis. Returns true, with lx behind the closing one, if there are three. Those that are
 * missing, or lie too far ahead, count as computed. */
bool set_parse_call(struct lexer *lx, struct set_source source, struct set_call *out);

/* Returns the value of one token. values may be NULL. */
struct set_value set_parse_token(const struct lex_token *t, const struct msg_bind_rest *values);

/* Moves *at, the last token of lx, past the casts that begin there. */
enum set_cast set_parse_casts(struct lexer *lx, struct lex_token *at);

#endif
