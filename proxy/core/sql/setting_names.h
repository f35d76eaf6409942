/* The names of the settings that a text sets. PostgreSQL lists custom settings nowhere, so only
 * those with a known name can follow a session to another connection. Pure; linear time. */
#ifndef TANIST_CORE_SETTING_NAMES_H
#define TANIST_CORE_SETTING_NAMES_H

#include <stdint.h>

#include "replication/base/str.h"
#include "lex_syntax.h"

struct msg_bind_rest;

enum setting_scope {
    SETTING_SESSION = 1,
    SETTING_LOCAL,
    /* The text only defines code that sets it for the session. */
    SETTING_DEFINED
};

enum setting_action { SETTING_FILLS = 1, SETTING_MAY_EMPTY, SETTING_RESETS, SETTING_ROLLS_BACK };

/* What one command or call does to the values of settings. */
struct setting_step {
    enum setting_action action;
    /* An empty name stands for all settings if the step is certain, and otherwise for any. */
    struct slice name;
    /* The constant to which the setting is set; empty if that is not known. */
    struct slice value;
    bool local;
    /* It takes place if its statement succeeds. That is not known of code. */
    bool certain;
};

struct setting_search {
    /* The session's standard_conforming_strings is off. */
    enum lex_syntax syntax;
    /* The text reaches code that may set any setting. */
    bool runs_code;
    /* The parameters of the text; NULL if they are not known. */
    const struct msg_bind_rest *values;
    /* Takes each name, lent for the call. An empty name is computed, too long or not ASCII. */
    void (*found)(void *arg, struct slice name, enum setting_scope scope);
    /* Takes each step in the order of the text. May be NULL. */
    void (*stepped)(void *arg, const struct setting_step *step);
    void *arg;
};

/* Finds SET and set_config() in statements, in the bodies of DO and CREATE, and in the strings of
 * a body that has EXECUTE. */
void setting_names_scan(const struct setting_search *search, struct slice sql);

/* The search in a Query that is too long to keep, and passes in pieces. It begins zeroed. */
struct setting_stream {
    uint8_t state;
    uint8_t word_n;
    char word[sizeof("set_config")];
};

/* Takes the next piece. Returns true if it ends words that may change the session in a way that
 * no query shows: set_config, setseed, LOAD, or SET of a custom setting. Strings count as code. */
bool setting_stream_feed(struct setting_stream *st, struct slice piece);

#endif
