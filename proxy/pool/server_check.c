/* The invariant that sharing rests on, checked: a server that is free has in its session what its label says and nothing
 * else. Only in tanist-test, with TANIST_CHECK_LABELS in the environment (test_switches.h), because it costs a query for
 * each transaction; tests of random sessions run with it. */
#include <stdio.h>
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/session/look.h"
#include "pool.h"
#include "proxy/context/proxy.h"
#include "server.h"
#include "proxy/context/worker.h"

enum { CHECK_OBJECTS = TOUCH_ANY & ~TOUCH_SETTINGS, CHECK_SQL_MAX = 16 * 1024 };

/* What the label says, in the server's words: set for the transaction of the query, it must make no difference. */
static void add_label(struct strbuf *b, const struct params *p)
{
    uint32_t at = 0;
    const char *n, *v;
    while (params_next(p, &at, &n, &v)) {
        /* Only the session knows the encoding of a value beyond ASCII. */
        if (params_left_behind(n, v) || !slice_is_ascii(slice_of(v)))
            continue;
        strbuf_adds(b, " UNION ALL SELECT '?is '||n,CASE WHEN c OPERATOR(pg_catalog.<>) "
                       "pg_catalog.set_config(n,v,true) THEN c END FROM (SELECT "
                       "pg_catalog.current_setting(n) c,n,v FROM (VALUES(");
        strbuf_add_sql_literal(b, n);
        strbuf_addc(b, ',');
        strbuf_add_sql_literal(b, v);
        strbuf_adds(b, ")) t(n,v) OFFSET 0) u");
    }
}

static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    char buf[NAMED_LEN_MAX + 1];
    struct slice name, value, of;
    if (!look_read_row(s->look, body, n, &name, &value))
        return;
    if (look_named(name, LOOK_STATEMENT, &of)) {
        snprintf(buf, sizeof(buf), "%.*s", (int)of.n, of.p);
        const struct sqlname *e = sqlname_find(&s->sqlnames, buf);
        if (!e) {
            log_error("session.label", "statement %s is not tracked", buf);
            s->look->found |= TOUCH_PREPARED;
        }
        if (e && e->id != SQLNAME_DOUBTFUL)
            s->names_checked++;
        return;
    }
    if (!look_named(name, "?is ", &of)) {
        look_row(s->look, name, value, s->pool->group->user);
    } else if (value.p) {
        log_error("session.label", "%.*s is '%.*s'", (int)of.n, of.p, (int)value.n, value.p);
        s->look->found |= LOOK_STATE;
    }
}

static NOINLINE bool ask(struct server *s)
{
    static const struct internal check = {.at_once = true, .answer.row = on_row};
    char sql[CHECK_SQL_MAX];
    struct strbuf b;
    const struct look_ask ask = {.objects = CHECK_OBJECTS,
                                 .all = true,
                                 /* What is not known to be forgotten is no part of the label. */
                                 .custom = s->unsure ? NULL : &s->pool->group->custom,
                                 .known = params_said(s->params)};
    strbuf_init(&b, sql, sizeof(sql));
    BUG_ON(s->look != NULL);
    s->look = look_sql(&ask, &b) ? malloc(sizeof(*s->look)) : NULL;
    if (s->set_config == SET_CONFIG_PUBLIC)
        add_label(&b, params_said(s->params));
    if (!s->look || b.truncated || !internal_send(s, &check, sql)) {
        free(s->look);
        s->look = NULL;
        return false;
    }
    look_begin(s->look, &ask, NULL);
    s->clean = CLEAN_CHECK;
    s->names_checked = 0;
    return true;
}

bool server_check_begin(struct server *s)
{
    return UNLIKELY(s->w->proxy->check_labels) && !s->home_of && ask(s);
}

/* Is everything that was set in the server's session known? */
static bool is_known(const struct server *s, const struct params *set)
{
    uint32_t at = 0;
    const char *n, *v;
    while (params_next(set, &at, &n, &v))
        if (!params_get(params_said(s->params), n) &&
            !params_get(params_said(s->login_settings), n) && !params_left_behind(n, v))
            return false;
    return true;
}

static unsigned certain_names(const struct sqlname_set *set)
{
    unsigned n = 0;
    for (unsigned i = 0; i < set->n; i++)
        n += set->e[i].id != SQLNAME_DOUBTFUL;
    return n;
}

void server_check_end(struct server *s)
{
    struct look_seen *seen = s->look;
    const struct params *p = params_said(s->params);
    uint32_t at = 0;
    const char *n, *v;
    s->look = NULL;
    if (seen->found == 0 && s->names_checked == certain_names(&s->sqlnames) &&
        is_known(s, &seen->settings)) {
        free(seen);
        return;
    }
    log_error("session.label", "server of %s to node %s: found %x, %u names of %u",
              s->pool->group->key, s->pool->name, seen->found, s->names_checked, s->sqlnames.n);
    while (params_next(p, &at, &n, &v))
        log_error("session.label", "tanist tracks %s = '%s'", n, v);
    for (at = 0; params_next(&seen->settings, &at, &n, &v);)
        log_error("session.label", "the server has %s = '%s'", n, v);
    BUG("a server connection differs from its tracked state");
}
