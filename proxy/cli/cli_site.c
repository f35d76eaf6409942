/* `tanist site move` and `site rejoin`, which are made of a switchover and of rebuilds. */
#include "cli.h"

#include <stdio.h>
#include <string.h>
#include <uv.h>

#include "replication/base/str.h"
#include "replication/base/table.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_text.h"

enum { POLL_MS = 200, NAME_BYTES = 64 };

/* A row of SHOW SITES. */
struct site {
    char role[NAME_BYTES], relay[NAME_BYTES], candidate[NAME_BYTES], etcd[NAME_BYTES];
    char protected[TABLE_CELL_MAX];
};

/* ---- What the daemon shows ---- */

static int show(const struct cli *cli, const char *sql, struct table **out)
{
    struct cli_conn *conn;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, sql, CLI_SHOW_TIMEOUT_S, out);
    cli_conn_close(conn);
    return rc;
}

static int find_site(const struct cli *cli, const struct table *t, struct site *out)
{
    char names[TABLE_CELL_MAX];
    struct strbuf b;
    int found = 0;
    strbuf_init(&b, names, sizeof names);
    for (int row = 0; t && row < table_n_rows(t); row++) {
        if (cli->cluster && strcmp(table_text(t, row, "cluster"), cli->cluster) != 0)
            continue;
        strbuf_addf(&b, "%s%s", b.n ? ", " : "the sites are ", table_text(t, row, "site"));
        if (strcmp(table_text(t, row, "site"), cli->args[0]) != 0)
            continue;
        found++;
        (void)str_copy(out->role, sizeof out->role, table_text(t, row, "role"));
        (void)str_copy(out->relay, sizeof out->relay, table_text(t, row, "relay"));
        (void)str_copy(out->candidate, sizeof out->candidate, table_text(t, row, "candidate"));
        (void)str_copy(out->etcd, sizeof out->etcd, table_text(t, row, "etcd"));
        (void)str_copy(out->protected, sizeof out->protected, table_text(t, row, "protected"));
    }
    if (found > 1)
        fputs("tanist: several clusters have this site: name one with --cluster\n", stderr);
    else if (found == 0)
        cli_text_printf(stderr, "tanist: there is no site %s: %s\n", cli->args[0],
                        b.n ? names : "set standby_zones of [failover]");
    return found == 1 ? CLI_OK : CLI_USAGE;
}

static int read_site(const struct cli *cli, struct site *out)
{
    struct table *t = NULL;
    *out = (struct site){0};
    int rc = show(cli, "SHOW SITES", &t);
    if (rc == CLI_OK)
        rc = find_site(cli, t, out);
    table_free(t);
    return rc;
}

static int await_site(const struct cli *cli, bool (*is_done)(const struct site *s),
                      const char *what)
{
    const int64_t timeout_s = cli->timeout_s ? cli->timeout_s : CLI_CHANGE_TIMEOUT_S;
    struct site s;
    (void)fflush(stdout);
    for (int64_t waited_ms = 0; waited_ms < timeout_s * 1000; waited_ms += POLL_MS) {
        const int rc = read_site(cli, &s);
        if (rc != CLI_OK)
            return rc;
        if (is_done(&s)) {
            cli_text_printf(stdout, "site %s is %s\n", cli->args[0], what);
            return CLI_OK;
        }
        uv_sleep(POLL_MS);
    }
    cli_text_printf(stderr, "tanist: site %s is not %s yet: see tanist status\n", cli->args[0],
                    what);
    return CLI_TIMED_OUT;
}

static int refuse(const struct cli *cli, const char *why)
{
    cli_text_printf(stderr, "tanist: site %s %s\n", cli->args[0], why);
    return CLI_REFUSED;
}

/* ---- site move ---- */

static bool is_active(const struct site *s)
{
    return strcmp(s->role, "active") == 0 && strcmp(s->etcd, "ready") != 0 &&
           strcmp(s->etcd, "down") != 0;
}

int cli_site_move(const struct cli *cli)
{
    struct site s;
    int rc = read_site(cli, &s);
    if (rc != CLI_OK)
        return rc;
    if (strcmp(s.role, "active") == 0)
        return refuse(cli, "is the active one already");
    if (!*s.candidate)
        return refuse(cli, "has no replica that could be promoted: see tanist status");
    struct cli switchover = *cli;
    switchover.to = s.candidate;
    rc = cli_switchover(&switchover);
    return rc != CLI_OK || cli->dry_run ? rc : await_site(cli, is_active, "the active one");
}

/* ---- site rejoin ---- */

static bool is_standby(const struct site *s)
{
    return *s->relay && !*s->protected;
}

static bool is_protected(const struct site *s, const char *node)
{
    return str_list_index(s->protected, node) >= 0;
}

static bool print_rebuilds(const struct site *s, const struct table *nodes)
{
    for (int row = 0; row < table_n_rows(nodes); row++)
        if (is_protected(s, table_text(nodes, row, "node")))
            cli_text_printf(stdout, "%s %s\n", table_text(nodes, row, "node"),
                            table_text(nodes, row, "repair_note"));
    if (*s->protected)
        cli_text_printf(stdout, "Plan: replace the data of %s by new copies of the primary.\n",
                        s->protected);
    return *s->protected;
}

/* A node may have rejoined by itself meanwhile. One that fails does not hold up the others. */
static int rebuild_nodes(const struct cli *cli, const struct site *planned,
                         const struct table *nodes)
{
    int worst = CLI_OK;
    for (int row = 0; row < table_n_rows(nodes); row++) {
        const char *node = table_text(nodes, row, "node");
        struct site s;
        if (!is_protected(planned, node))
            continue;
        int rc = read_site(cli, &s);
        if (rc == CLI_OK && is_protected(&s, node))
            rc = cli_rebuild_node(cli, node, "");
        worst = rc != CLI_OK ? rc : worst;
    }
    return worst;
}

int cli_site_rejoin(const struct cli *cli)
{
    struct site s;
    struct table *nodes = NULL;
    int rc = read_site(cli, &s);
    if (rc != CLI_OK)
        return rc;
    if (strcmp(s.role, "standby") != 0)
        return refuse(cli, "is the active one, as far as this tanist knows: see tanist status");
    rc = show(cli, "SHOW NODES", &nodes);
    if (rc == CLI_OK && print_rebuilds(&s, nodes) && !cli->dry_run)
        rc = cli_ask_user(cli, "site rejoin", "Discard the commits that only they have?")
                 ? rebuild_nodes(cli, &s, nodes)
                 : CLI_REFUSED;
    table_free(nodes);
    return rc != CLI_OK || cli->dry_run ? rc : await_site(cli, is_standby, "a standby site");
}
