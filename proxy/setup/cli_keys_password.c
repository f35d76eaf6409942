/* Changes the password of the role tanist, by that role's own login. */
#include "cli_keys.h"

#include <limits.h>
#include <string.h>
#include <uv.h>

#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/base/table.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_conn.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/wire/scram.h"

enum { REPLAY_WAIT_S = 60, RETRY_MS = 250 };

static void read_passwords(const struct cli_init *in, struct passfile_passwords *out)
{
    char path[CONNINFO_TEXT_MAX];
    passfile_find(in->conf->repl.clusters[0].monitor, path);
    passfile_read(path, &(struct passfile_login){"*", "*", "*", "tanist"}, out);
}

bool cli_keys_password_is_own(const struct cli_init *in)
{
    const struct cluster_conf *c = &in->conf->repl.clusters[0];
    char value[CONNINFO_TEXT_MAX], own[PATH_MAX];
    (void)snprintf(own, sizeof own, "%s/pgpass", in->facts.folder);
    const bool is_own = !*c->password_file && !conninfo_value(c->monitor, "password", value) &&
                        conninfo_value(c->monitor, "user", value) && strcmp(value, "tanist") == 0 &&
                        conninfo_value(c->monitor, "passfile", value) && strcmp(value, own) == 0;
    crypto_wipe(value, sizeof value);
    return is_own;
}

/* Returns the connection (owned), or NULL with e set. */
static struct cli_conn *log_in(const struct cli_init *in, const struct init_host *h,
                               const char *password, struct err *e)
{
    const struct cli_conn_login login = {.conninfo = in->conf->repl.clusters[0].monitor,
                                         .host = h->host,
                                         .port = h->port,
                                         .password = password};
    struct cli_conn *conn = NULL;
    err_clear(e);
    return cli_conn_open_login(&login, CLI_INIT_LOGIN_TIMEOUT_S, &conn, e) == 0 ? conn : NULL;
}

/* Returns the connection (owned), or NULL. Then e has the last error, if there was one. */
static struct cli_conn *log_in_to_primary(const struct cli_init *in, const char *password,
                                          struct err *e)
{
    const struct init_facts *f = &in->facts;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++) {
        struct table *t = NULL;
        struct err failure = {0};
        struct cli_conn *conn = h->protected ? NULL : log_in(in, h, password, &failure);
        const bool is_primary = conn &&
                                cli_conn_query(conn, "SELECT pg_is_in_recovery() AS recovers",
                                               CLI_SHOW_TIMEOUT_S, &t, &failure) == 0 &&
                                strcmp(table_text(t, 0, "recovers"), "f") == 0;
        table_free(t);
        if (is_primary)
            return conn;
        cli_conn_close(conn);
        if (failure.code)
            *e = failure;
    }
    return NULL;
}

static bool refuse_without_primary(const struct err *e)
{
    return cli_init_fail("the role tanist can log in to no primary%s%s. See tanist status",
                         e->code ? ": " : "", e->text);
}

bool cli_keys_password_make(struct cli_init *in, char present[PASSFILE_PASSWORD_MAX])
{
    struct passfile_passwords known;
    struct cli_conn *conn = NULL;
    struct err e = {0};
    read_passwords(in, &known);
    const bool has_password = known.n > 0;
    for (int i = 0; i < known.n && !conn; i++) {
        conn = log_in_to_primary(in, known.at[i], &e);
        memcpy(present, known.at[i], PASSFILE_PASSWORD_MAX);
    }
    const bool found = conn != NULL;
    cli_conn_close(conn);
    crypto_wipe(&known, sizeof known);
    if (!has_password)
        return cli_init_fail("%s/pgpass has no line *:*:*:tanist:PASSWORD. Write it",
                             in->facts.folder);
    return found ? cli_init_make_password(in) : refuse_without_primary(&e);
}

bool cli_keys_password_alter(const struct cli_init *in, const char *present)
{
    char verifier[SCRAM_VERIFIER_TEXT_MAX], sql[CLI_SQL_MAX];
    struct table *none = NULL;
    struct err e = {0};
    if (!cli_init_make_verifier(in, verifier))
        return false;
    (void)snprintf(sql, sizeof sql, "ALTER ROLE tanist PASSWORD '%s'", verifier);
    struct cli_conn *conn = log_in_to_primary(in, present, &e);
    if (!conn)
        return refuse_without_primary(&e);
    const int rc = cli_conn_query(conn, sql, CLI_CHANGE_TIMEOUT_S, &none, &e);
    table_free(none);
    cli_conn_close(conn);
    return rc == 0 || cli_init_fail("the primary keeps the password of tanist: %s", e.text);
}

bool cli_keys_password_await(const struct cli_init *in)
{
    const struct init_facts *f = &in->facts;
    const usec_t deadline = clock_now(clock_real()) + REPLAY_WAIT_S * USEC_PER_SEC;
    bool accepted = true;
    BUG_ON(!*in->password);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++) {
        struct err e = {0};
        struct cli_conn *conn;
        while (!(conn = log_in(in, h, in->password, &e)) && clock_now(clock_real()) < deadline)
            uv_sleep(RETRY_MS);
        if (!conn)
            accepted = cli_init_fail("%s does not accept the new password yet: %s. The old one "
                                     "opens that node until it has replayed the change, and stays "
                                     "in pgpass until the next renewal",
                                     h->node, e.text);
        cli_conn_close(conn);
    }
    return accepted;
}
