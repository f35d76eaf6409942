#include "overwrite.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/batch.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/wire/encode.h"
#include "custom_settings.h"
#include "own_messages.h"
#include "session.h"
#include "setup.h"

enum {
    /* This bounds the messages, which are built on the stack. */
    OVERWRITTEN_MAX = 8,
    /* The messages take at most this many bytes besides the names and values. */
    OVERWRITE_FRAMING = 512 * OVERWRITTEN_MAX
};

static const char SET_SQL[] = "SELECT pg_catalog.set_config($1,$2,false)";
/* A setting that a module defines on this server may not take an empty value, and is reset. */
static const char EMPTY_SQL[] =
    "SELECT pg_catalog.set_config($1,CASE WHEN 'NO_SHOW_ALL' OPERATOR(pg_catalog.=) "
    "ANY(pg_catalog.pg_settings_get_flags($1)) THEN $2::pg_catalog.text END,false)";

bool overwrite_suffices(const struct session *ss)
{
    BUG_ON(!ss->server);
    const struct params *have = params_said(ss->server->params), *want = &ss->params->p;
    const char *name, *value, *old_name, *old_value;
    unsigned n = 0;
    if (have->n != want->n || ss->setup_failures > 0)
        return false;
    for (uint32_t at = 0, old = 0; params_next(want, &at, &name, &value);) {
        if (!params_next(have, &old, &old_name, &old_value) || strcmp(name, old_name) != 0)
            return false;
        if (setting_is_custom(name) ? !*value && !reports_has_setting_flags(ss->server)
                                    : strcmp(value, old_value) != 0)
            return false;
        n += setting_is_custom(name);
    }
    return n > 0 && n <= OVERWRITTEN_MAX && params_plain_ascii(want) && !params_fragile(want);
}

/* Local settings leave their names behind, empty. A transaction that begins by setting custom ones
 * again needs nothing on a connection that has only these same names. */
static bool overwrites_by_itself(const struct session *ss)
{
    const struct batch *b = ss->batch;
    const char *name, *value;
    for (uint32_t at = 0; params_next(&ss->params->p, &at, &name, &value);)
        if (setting_is_custom(name) && *value)
            return false;
    return ss->server->params == ss->params && b->n_custom_sets > 0 &&
           b->n_custom_sets == b->n_statements;
}

bool overwrite_send(struct session *ss)
{
    char messages[PARAMS_BYTES_MAX + OVERWRITE_FRAMING];
    struct writer w = writer_of(messages, sizeof(messages));
    const char *name, *value;
    BUG_ON(!ss->server);
    if (overwrites_by_itself(ss))
        return true;
    /* Without a transaction of their own, a failure of the request would bring the old values back. */
    own_messages_add(ss, &w, SID_BEGIN, "BEGIN", NULL, 0);
    for (uint32_t at = 0; params_next(&ss->params->p, &at, &name, &value);) {
        if (!setting_is_custom(name))
            continue;
        const char *const values[] = {name, value};
        own_messages_add(ss, &w, *value ? SID_SET : SID_EMPTY, *value ? SET_SQL : EMPTY_SQL, values,
                         ARRAY_LEN(values));
    }
    own_messages_add(ss, &w, SID_COMMIT, "COMMIT", NULL, 0);
    BUG_ON(w.bad);
    return internal_send_with(ss->server, &setup_messages, (struct slice){messages, w.n}, NULL);
}
