#include "settings_sql.h"

#include "replication/base/bug.h"
#include "proxy/core/session/params_sql.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "session.h"

static struct params_change change_of(const struct session *ss, const struct params *have)
{
    const struct server *s = ss->server;
    BUG_ON(!s);
    return (struct params_change){.have = have,
                                  .want = &ss->params->p,
                                  .base = &ss->base->p,
                                  .has_flags = reports_has_setting_flags(s),
                                  .lacks_set_config = s->set_config == SET_CONFIG_DENIED,
                                  .syntax = params_syntax(ss->reported),
                                  .modules = ss->group->catalog ? ss->group->catalog->modules.names
                                                                : NULL};
}

bool settings_sql_add_difference(const struct session *ss, const struct params *have,
                                 struct strbuf *sql, struct bound_values *values)
{
    const struct params_change change = change_of(ss, have);
    return params_diff_sql(&change, sql, values);
}

bool settings_sql_add_restore(const struct session *ss, struct strbuf *sql,
                              struct bound_values *values)
{
    const struct params_change change = change_of(ss, NULL);
    /* The statement begins with the role of the last session, which may be any. */
    return ss->server->set_config == SET_CONFIG_PUBLIC &&
           params_restore_calls(&change, params_said(ss->server->login_settings), sql, values);
}

bool settings_sql_add_refill(const struct session *ss, const struct params *base, bool role,
                             struct strbuf *sql)
{
    const struct server *s = ss->server;
    struct params rest;
    const char *name, *value;
    BUG_ON(!s);
    params_copy(&rest, base);
    for (uint32_t at = 0; params_next(params_said(s->login_settings), &at, &name, &value);)
        params_remove(&rest, name);
    /* This runs with the session's present role, which may be any. */
    const struct params_refill refill = {.base = &rest,
                                         .local = ss->refill == REFILL_LOCAL,
                                         .role = role,
                                         .lacks_set_config = s->set_config != SET_CONFIG_PUBLIC};
    return rest.n == 0 || params_refill_sql(&refill, sql);
}
