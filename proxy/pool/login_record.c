#include "login_record.h"

#include <stdlib.h>

#include "replication/base/embed_sql.h"
#include "proxy/core/session/login_defaults.h"
#include "proxy/wire/decode.h"
#include "pool.h"
#include "server.h"

EMBED_SQL(login_record_sql_altered, SQL_FILE("altered_settings"));
EMBED_SQL(login_record_sql_values, SQL_FILE("login_values"));

/* GRANT SET ON PARAMETER came with this version. */
enum { FIRST_VERSION_WITH_GRANTS = 15 };

void login_record_ask_altered(struct server *s, struct strbuf *sql)
{
    login_record_free(s);
    s->own_defaults.reading = calloc(1, sizeof(*s->own_defaults.reading));
    strbuf_addf(sql, "SET LOCAL search_path=pg_catalog,pg_temp;%s;", login_record_sql_altered);
}

void login_record_ask_values(const struct server *s, struct strbuf *sql)
{
    const bool has_grants = s->major >= FIRST_VERSION_WITH_GRANTS;
    strbuf_addf(sql,
                "WITH settings AS (SELECT *, context = 'user' OR context = 'superuser' AND %s "
                "AS settable FROM pg_show_all_settings())\n%s;",
                has_grants ? "has_parameter_privilege(name, 'SET')"
                           : "current_setting('is_superuser')::bool",
                login_record_sql_values);
}

void login_record_row(struct server *s, struct reader values)
{
    struct slice row[LOGIN_COLUMNS];
    for (size_t i = 0; i < ARRAY_LEN(row); i++)
        if (!decode_value_next(&values, &row[i]))
            return;
    if (s->own_defaults.reading)
        login_defaults_take(s->own_defaults.reading, row, params_said(s->login_settings));
}

/* Without memory the record stays unknown, and the connection serves nobody for long. */
void login_record_end(struct server *s)
{
    struct login_reading *r = s->own_defaults.reading;
    if (r)
        login_defaults_end(r);
    struct params_ref *defaults = r ? pool_params(s->pool->group, &r->record) : NULL;
    login_record_free(s);
    s->close_after |= !defaults;
    if (defaults)
        s->own_defaults.login = (struct login_record){.defaults = defaults,
                                                      .key = login_defaults_key(&defaults->p),
                                                      .connected_at = s->connected_at};
}

void login_record_free(struct server *s)
{
    free(s->own_defaults.reading);
    s->own_defaults.reading = NULL;
    login_record_forget(&s->own_defaults.login);
}

void login_record_adopt(struct login_record *to, const struct login_record *from)
{
    if (!from->defaults || (to->defaults && from->connected_at < to->connected_at))
        return;
    params_become(&to->defaults, from->defaults);
    *to = *from;
}

void login_record_forget(struct login_record *r)
{
    params_unref(r->defaults);
    *r = (struct login_record){0};
}
