/* The types and tables that the variables of PL/pgSQL functions are declared with. A backend keeps
 * what it has found for them (core/session/backend_marks.h). Pure; allocates nothing. */
#ifndef TANIST_CORE_DECLARED_TYPES_H
#define TANIST_CORE_DECLARED_TYPES_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

enum { DECLARED_NAMES_BYTES = 8192, DECLARED_SQL_MAX = 2 * DECLARED_NAMES_BYTES + 2048 };

/* Each name is followed by a comma. */
struct declared_names {
    uint16_t len;
    /* A name has found no room, or needs quoting, so the list stands for all types. */
    bool all;
    char text[DECLARED_NAMES_BYTES];
};

/* A zeroed one is empty. */
struct declared_types {
    /* A hash of the names, whatever their order, or 0 if there are none. */
    uint64_t id;
    /* The second list has those that the caller's search_path resolves. */
    struct declared_names names, by_path;
};

enum declared_trait {
    /* The function sets its own search_path. */
    DECLARED_WITH_PATH = 1,
    /* It belongs to an extension, whose own types change only with its functions. So only %TYPE and
     * %ROWTYPE count. */
    DECLARED_BY_EXTENSION = 2
};

/* Adds the declarations of a body, except those of common built-in types. traits: enum
 * declared_trait. Returns true if the body has any. */
bool declared_types_scan(struct declared_types *d, struct slice body, unsigned traits);

/* Returns true if the text may create a temporary object with one of the names. Strings count as
 * code, and search_path can make any new object temporary. */
bool declared_types_may_hide(const struct declared_types *d, struct slice text);

/* Writes a Query for any role. Its one row has a text that changes with the definitions of the
 * types, and whether each name of by_path has one meaning. Returns false if it does not fit. */
bool declared_types_sql(const struct declared_types *d, struct strbuf *sql) MUST_CHECK;

#endif
