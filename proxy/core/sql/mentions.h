/* The names of relations and functions that SQL text mentions, and which of them it changes. Pure; allocates nothing.
 *
 * There is no grammar here, so every identifier is reported, columns included. The targets of INSERT, UPDATE, DELETE, MERGE,
 * COPY and REFRESH are recognised by the words in front of them. Statements and the bodies of functions use the same scanner. */
#ifndef TANIST_CORE_MENTIONS_H
#define TANIST_CORE_MENTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/str.h"

enum mentions_language { MENTIONS_SQL = 1, MENTIONS_PLPGSQL };

enum mention {
    /* An identifier, or a function that is called. */
    MENTION_USE = 1,
    /* A relation that is changed. It is reported as MENTION_USE too. */
    MENTION_TARGET
};

enum mentions_fact {
    /* The text may read or change relations that it does not name: DDL, DO, EXECUTE, or text that is not understood. */
    MENTIONS_OPAQUE = 1,
    /* It may change a role, a database or something else that all databases share. */
    MENTIONS_SHARED = 2,
    /* It can run for hours, and changes the catalog but no rows: VACUUM, CREATE INDEX. */
    MENTIONS_MAINTENANCE = 4,
    /* Its result may depend on a commit. Not so for SET, COMMIT or SELECT 1. */
    MENTIONS_SEES_DATA = 8,
};

struct mentions_sink {
    void (*on_name)(void *arg, uint64_t key, enum mention how);
    void *arg;
};

/* Returns the key of a name as the catalog stores it. The name of a function has a "(" behind it. Schemas are ignored, and so
 * are bytes outside of ASCII, which differ between encodings. */
uint64_t mentions_key(struct slice name);

/* Reports each name of the text to the sink; returns enum mentions_fact. backslash: standard_conforming_strings is off. */
unsigned mentions_scan(struct slice text, enum mentions_language language, bool backslash,
                       struct mentions_sink sink);

#endif
