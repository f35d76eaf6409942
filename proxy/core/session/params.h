/* A session's settings; params_sql.h makes a server's equal to them. Pure; storage is the caller's.
 *
 * A set is name\0value\0 pairs, sorted by name (ASCII, case folded to lower), later duplicates win. Servers log in
 * mostly without any (session/login_settings.h), so RESET leads back to the defaults of role and database. */
#ifndef TANIST_CORE_PARAMS_H
#define TANIST_CORE_PARAMS_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"
#include "replication/base/str.h"

/* All that a start-up packet has room for (10000 bytes), and a few more that the session sets. */
enum { PARAMS_MAX = 512, PARAMS_BYTES_MAX = 12 * 1024 };

struct params {
    uint64_t hash; /* of kv; 0 for the empty set */
    uint32_t n, len;
    char kv[PARAMS_BYTES_MAX];
};

void params_init(struct params *p);
void params_copy(struct params *to,
                 const struct params *from); /* from may be allocated only as far as its len */
void params_remove(struct params *p, const char *name);
/* Replaces an equal name. ERR_LIMIT when full; then nothing has changed. */
int params_set(struct params *p, const char *name, const char *value, struct err *e) MUST_CHECK;
/* The start-up parameter "options": -c name=value and --name=value, backslash escapes as in PostgreSQL. */
int params_set_options(struct params *p, const char *options, struct err *e) MUST_CHECK;
const char *params_get(const struct params *p, const char *name); /* NULL if not there */
bool params_next(const struct params *p, uint32_t *at, const char **name, const char **value);

static inline bool params_equal(const struct params *a, const struct params *b)
{
    return a->hash == b->hash && a->len == b->len;
}

/* A number for the settings of p that may change what a text means when it is analysed, or how its constants are read:
 * statements that were analysed under different ones are not the same. search_path is not among them, and neither are
 * role and row_security: PostgreSQL itself analyses a prepared statement again when these have changed. */
uint64_t params_analysis_key(const struct params *p);

/* Returns true if a cached plan may depend on this setting without PostgreSQL noticing a change. */
bool params_shapes_plans(struct slice name);
/* Returns a hash, never 0, of those settings. What a server has reported counts before what is
 * set, so that a default equals the same value by SET. */
uint64_t params_plan_key(const struct params *set, const struct params *reported);

/* A RESET leaves this of a setting that no extension has defined; where one has, it may not be a value at all. RESET says
 * the same there, and makes it known to a server that has not heard of it. */
bool params_left_behind(const char *name, const char *value);

bool params_plain_ascii(const struct params *p);

/* May a server refuse one of the values, although a server accepted it before? Roles and tablespaces can be dropped. */
bool params_fragile(const struct params *want);

#endif
