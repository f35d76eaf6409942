/* What a session has left in its server, asked of the server itself. Pure.
 *
 * After a statement that may have changed the session (classify.h, touches) one query is run on the same server, before
 * the client hears that the statement is over. Its rows are (name, value): a setting of the session, or, with a name that
 * begins with "?", something that binds the session to this server. Nothing is concluded from the client's SQL, so
 * rollbacks, savepoints, functions and canonical spellings are PostgreSQL's own. */
#ifndef TANIST_CORE_LOOK_H
#define TANIST_CORE_LOOK_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "params.h"
#include "proxy/core/sql/lex_syntax.h"

/* Why a session keeps its server. */
enum pin {
    PIN_NONE = 0,
    PIN_TEMP,
    PIN_ADVISORY,
    PIN_CURSOR_HOLD,
    PIN_LISTEN,
    PIN_PREPARE,
    PIN_LOAD,
    PIN_SEED,
    PIN_FUNCTION,
    PIN_SEQUENCE,
    PIN_STATE,   /* its state could not be read, or is too much to carry */
    PIN_ROLE,    /* its role is not the one that its settings name */
    PIN_SETTING, /* it may have a custom setting whose name is not known */
    /* It has a setting that the role of its login may not set. */
    PIN_PRIVILEGE,
    /* It may have run code that only the next catalog describes. */
    PIN_NEW_CODE,
    PIN_NR
};

const char *pin_name(enum pin p); /* short token: "temporary-object" */
/* The reason to name for bits of enum classify_touch that were found; these besides. */
enum {
    LOOK_STATE = 1 << 30,
    LOOK_ROLE = 1 << 29,
    LOOK_SETTING = 1 << 28,
    LOOK_PRIVILEGE = 1 << 27,
    LOOK_NEW_CODE = 1 << 24
};
enum pin look_pin(unsigned found);

/* Names that can be done without are added only to a list of fewer bytes than this. */
enum { LOOK_NAMES_OPTIONAL = 900 };

/* Names of settings, each once, in lower case, NUL-terminated one after another. */
struct look_names {
    uint16_t len;
    bool full;    /* one did not fit */
    bool unnamed; /* one was set whose name is not known */
    char text[4092];
};

enum look_name {
    LOOK_NAME_PLAIN = 1, /* every session may set it, on any server: its value is enough */
    LOOK_NAME_OTHER,     /* ask where its value comes from: it may not be the session's at all */
    LOOK_NAME_NEVER      /* of the transaction, or not to be set again */
};
enum look_name look_name_kind(struct slice name);
/* Words with dots between them: it may be the name of a custom setting. */
bool look_name_is_custom(struct slice name);
void look_name_add(struct look_names *l, struct slice name);
bool look_names_have(const struct look_names *l, const char *name); /* l may be NULL */
bool look_name_next(const struct look_names *l, uint16_t *at, const char **name);

#define LOOK_STATEMENT \
    "?text " /* a row of the answer with a prepared statement: its name is behind that */

/* A row with this prefix names a custom setting that the backend has, without a value. */
#define LOOK_EMPTY "?empty "

/* The name in the name of a row that begins with `what`. False: it is another row. */
bool look_named(struct slice row, const char *what, struct slice *name);

struct look_ask {
    unsigned
        objects; /* of enum classify_touch: which of temporary objects, locks, cursors, channels, statements */
    bool all;                       /* every setting, not only those named */
    const struct look_names *names; /* those that may have changed; may be NULL */
    const struct look_names
        *custom; /* with all: custom settings of others, which no view shows; may be NULL */
    const struct params *base;  /* start-up parameters, with reset those of resets.h; may be NULL */
    bool reset;                 /* with all: there was a RESET, maybe of one of them */
    bool reset_role;            /* maybe of the role or the session's authorization */
    const struct params *known; /* with all: more names to ask for; may be NULL */
    /* The server has GRANT SET ON PARAMETER. */
    bool has_grants;
};

/* The query, empty if nothing is asked. False if it did not fit. */
bool look_sql(const struct look_ask *ask, struct strbuf *out) MUST_CHECK;

/* The channels that the server listens to, NUL-terminated one after another, spelled as they are. */
struct look_channels {
    uint32_t len, cap;
    bool full;  /* one did not fit */
    char *text; /* cap bytes, lent by who begins the look */
};

bool look_channel_next(const struct look_channels *l, uint32_t *at, const char **name);

struct look_seen {
    unsigned found; /* of enum classify_touch */
    bool all, reset, reset_role;
    const struct params *base; /* borrowed */
    struct params settings;
    /* These are behind LOOK_PRIVILEGE, and are left out of `settings`. */
    struct look_names privileged;
    struct look_channels channels;
};

/* Its room for channels is to be set behind it. before: what was known of the session, which stays where the query did not ask. */
void look_begin(struct look_seen *seen, const struct look_ask *ask, const struct params *before);
/* A DataRow of the answer, its body as it came. False: it is none, so that nothing is sure. */
bool look_read_row(struct look_seen *seen, const uint8_t *body, size_t n, struct slice *name,
                   struct slice *value) MUST_CHECK;
/* What it tells; value.p NULL: not set. user: whom the session logged in as. */
void look_row(struct look_seen *seen, struct slice name, struct slice value, const char *user);

/* The PREPARE of that name within the text that it came with. False: it is not there. */
bool look_prepare_text(struct slice text, struct slice name, enum lex_syntax syntax,
                       struct slice *out) MUST_CHECK;

/* The session's own start-up parameters come back where a RESET took a setting away. */
void look_restore_base(struct look_seen *seen, const struct params *base);

#endif
