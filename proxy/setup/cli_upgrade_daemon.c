/* What `tanist postgres upgrade` asks of the daemon on this machine. */
#include "cli_upgrade.h"

#include <string.h>
#include <uv.h>

#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/base/table.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_conn.h"
#include "proxy/cli/cli_find.h"

enum { RETRY_MS = 50 };

struct attempts {
    const struct cli_init *in;
    usec_t deadline;
    /* Why the last one has failed. */
    struct err e;
};

static struct attempts begin_attempts(const struct cli_init *in)
{
    BUG_ON(!in->conf);
    return (struct attempts){
        .in = in, .deadline = clock_now(clock_real()) + CLI_CHANGE_TIMEOUT_S * USEC_PER_SEC};
}

static bool may_try_again(const struct attempts *a)
{
    uv_sleep(RETRY_MS);
    return clock_now(clock_real()) < a->deadline ||
           cli_init_fail("%s. See tanist status",
                         a->e.code ? a->e.text : "the cluster is not ready");
}

/* `rows` may be NULL. */
static bool try_command(struct attempts *a, const char *sql, struct table **rows)
{
    struct cli_conn *conn = NULL;
    struct table *t = NULL;
    const bool done = cli_find_daemon(a->in->conf, CLI_SHOW_TIMEOUT_S, &conn, &a->e) == 0 &&
                      cli_conn_query(conn, sql, CLI_CHANGE_TIMEOUT_S, &t, &a->e) == 0;
    cli_conn_close(conn);
    if (rows)
        *rows = t;
    else
        table_free(t);
    return done;
}

/* Until its first answer from etcd, a daemon shows only what its journal has. One that has started during the hold may refuse
 * logins until the hold ends, so the upgrade must not wait for those. */
static bool read_cluster(const struct table *t, struct upgrade_request *r, struct err *e)
{
    const char *reason = table_text(t, 0, "write_reason");
    const bool held = init_facts_lists("hold hold-no-rules", reason);
    const bool serves = strcmp(table_text(t, 0, "accepts_logins"), "t") == 0 &&
                        !init_facts_lists("starting changing", reason);
    if (!(held || serves) || !str_to_u64(table_text(t, 0, "system_identifier"), &r->system_id)) {
        err_set(e, ERR_STATE, "the cluster is not ready: %s", table_text(t, 0, "write_because"));
        return false;
    }
    (void)str_copy(r->writer, sizeof r->writer, table_text(t, 0, "writer"));
    r->held = held;
    r->maintenance = strcmp(table_text(t, 0, "mode"), "maintenance") == 0;
    return true;
}

static bool try_asking(struct attempts *a, struct upgrade_request *r)
{
    struct table *t = NULL;
    const bool known = try_command(a, "SHOW CLUSTERS", &t) && t && table_n_rows(t) == 1 &&
                       read_cluster(t, r, &a->e);
    table_free(t);
    return known;
}

bool cli_upgrade_ask(const struct cli_init *in, struct upgrade_request *r)
{
    struct attempts a = begin_attempts(in);
    while (!try_asking(&a, r))
        if (!may_try_again(&a))
            return false;
    return true;
}

bool cli_upgrade_hold(const struct cli_init *in, bool on)
{
    struct attempts a = begin_attempts(in);
    struct upgrade_request shown;
    while (!try_command(&a, on ? "HOLD ON" : "HOLD OFF", NULL))
        if (!may_try_again(&a))
            return false;
    while (!on && !(try_asking(&a, &shown) && *shown.writer))
        if (!may_try_again(&a))
            return false;
    return true;
}

static bool shows_cluster(struct attempts *a, const struct init_host *h)
{
    struct upgrade_request shown;
    return try_asking(a, &shown) && shown.system_id == h->server.system_id;
}

/* ADOPT is answered before etcd has the record, but HOLD waits for that. */
bool cli_upgrade_adopt(const struct cli_init *in, const struct init_host *h)
{
    char sql[CLI_SQL_MAX];
    struct strbuf b;
    struct attempts a = begin_attempts(in);
    strbuf_init(&b, sql, sizeof sql);
    strbuf_adds(&b, "ADOPT ");
    strbuf_add_sql_ident(&b, h->node);
    while (!((shows_cluster(&a, h) || try_command(&a, sql, NULL)) &&
             try_command(&a, "HOLD ON", NULL) && shows_cluster(&a, h)))
        if (!may_try_again(&a))
            return false;
    return true;
}
