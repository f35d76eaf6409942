#include "cli_links.h"

#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/networks.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_discover.h"
#include "replication/pg/monitor_tls.h"
#include "replication/pg/resolver.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/net/node_tls.h"
#include "cli_conn.h"
#include "cli_print.h"
#include "cli_text.h"

EMBED_SQL(cli_sql_links, SQL_FILE("links"));
enum { COL_ENCRYPTED, COL_OFFERS_TLS, COL_IN_RECOVERY, COL_SOURCE, COL_STREAM_TLS };

/* Whether one end knows who the other is. A link within the host needs no proof. */
enum verdict { VERDICT_NO, VERDICT_UNKNOWN, VERDICT_YES, VERDICT_BY_CLIENT, VERDICT_LOCAL };

static const char *const VERDICTS[] = {[VERDICT_NO] = "no",
                                       [VERDICT_UNKNOWN] = "unknown",
                                       [VERDICT_YES] = "yes",
                                       [VERDICT_BY_CLIENT] = "by the client",
                                       [VERDICT_LOCAL] = "local"};

struct guard {
    const char *text;
    enum verdict verdict;
};

static const struct guard NO_TLS = {"no TLS", VERDICT_NO};
static const struct guard VERIFIED_TLS = {"TLS, authority and name", VERDICT_YES};

static const struct guard LISTENERS[] = {
    [TLS_OFF] = {"no TLS", VERDICT_NO},
    [TLS_ALLOW] = {"TLS if the client asks", VERDICT_BY_CLIENT},
    [TLS_PREFER] = {"TLS if the client asks", VERDICT_BY_CLIENT},
    [TLS_REQUIRE] = {"TLS", VERDICT_BY_CLIENT},
    [TLS_VERIFY_CA] = {"TLS, client certificates", VERDICT_YES},
    [TLS_VERIFY_FULL] = {"TLS, client certificates", VERDICT_YES}};

static const struct guard SSLMODES[] = {
    [0] = {"not visible", VERDICT_UNKNOWN},
    [SSLMODE_DISABLE] = {"no TLS", VERDICT_NO},
    [SSLMODE_ALLOW] = {"TLS if the node insists (allow)", VERDICT_NO},
    [SSLMODE_PREFER] = {"TLS if offered (prefer)", VERDICT_NO},
    [SSLMODE_REQUIRE] = {"TLS (require)", VERDICT_NO},
    [SSLMODE_VERIFY_CA] = {"TLS, authority (verify-ca)", VERDICT_YES},
    [SSLMODE_VERIFY_FULL] = {"TLS, authority and name (verify-full)", VERDICT_YES}};

/* The words are those that node_command reports. */
static const struct {
    const char *word;
    struct guard guard;
} COMMAND_LINKS[] = {{"ssh", {"ssh, known host key", VERDICT_YES}},
                     {"ssh-unchecked", {"ssh, accepts unknown host keys", VERDICT_NO}},
                     {"local", {"runs on this host", VERDICT_LOCAL}}};

static bool is_local(struct slice host)
{
    return slice_starts(host, "/") || slice_eq(host, "localhost") || networks_is_loopback(host);
}

/* Returns the host of HOST:PORT, with or without a scheme, brackets or a path. */
static struct slice host_of(const char *place)
{
    const char *scheme = strstr(place, "://"), *p = scheme ? scheme + strlen("://") : place;
    const char *login = memrchr(p, '@', strcspn(p, "/, "));
    p = login ? login + 1 : p;
    return *p == '[' ? (struct slice){p + 1, strcspn(p + 1, "]")}
                     : (struct slice){p, strcspn(p, ":/, ")};
}

static void add_link(struct table *t, const char *kind, const char *name, struct slice host,
                     struct guard guard)
{
    char text[TABLE_CELL_MAX];
    snprintf(text, sizeof(text), "%s%s%s", kind, *name ? " " : "", name);
    table_cell(t, text);
    snprintf(text, sizeof(text), "%.*s", (int)host.n, host.n ? host.p : "");
    table_cell(t, text);
    table_cell(t, guard.text);
    table_cell(
        t, VERDICTS[guard.verdict < VERDICT_YES && is_local(host) ? VERDICT_LOCAL : guard.verdict]);
}

static struct guard listener_guard(int mode, const char *cert_file)
{
    static const struct guard own = {"at most TLS with a self-signed certificate", VERDICT_NO};
    return mode == TLS_OFF || mode >= TLS_VERIFY_CA || *cert_file ? LISTENERS[mode] : own;
}

static void add_listeners(struct table *t, const struct config *c)
{
    for (int i = 0; i < c->n_listens; i++)
        add_link(t, "clients of", c->listens[i].name, slice_of(c->listens[i].address),
                 listener_guard(c->listens[i].tls, c->listens[i].tls_cert_file));
    if (c->http.port)
        add_link(t, "HTTP", "", slice_of(c->http.address),
                 listener_guard(c->http.tls ? TLS_REQUIRE : TLS_OFF, c->http.tls_cert_file));
}

static bool says(const struct table *facts, int column, const char *value)
{
    return facts && slice_eq(slice_of(table_get(facts, 0, column)), value);
}

static void add_stream(struct table *t, const struct node_conf *n, const struct table *facts,
                       const char *monitor)
{
    const struct protection has = sslmode_protection(table_get(facts, 0, COL_STREAM_TLS));
    const struct protection floor = sslmode_protection(monitor);
    const struct slice source = slice_of(table_get(facts, 0, COL_SOURCE));
    const bool by_socket = slice_starts(source, "/");
    add_link(t, "stream of", n->name, source, by_socket ? NO_TLS : SSLMODES[has.mode]);
    if (has.mode && !by_socket && floor.mode >= SSLMODE_REQUIRE && sslmode_is_weaker(has, floor))
        cli_text_printf(stderr,
                        "warning: node %s streams with less protection than monitor has: give its "
                        "primary_conninfo the same sslmode and files\n",
                        n->name);
}

static void add_node(struct table *t, const struct config *c, const struct node_tls *pools,
                     const struct node_conf *n, int timeout_s)
{
    const int cluster = repl_conf_cluster_index(&c->repl, n->cluster);
    const char *monitor = c->repl.clusters[cluster].monitor;
    struct cli_conn *conn = NULL;
    struct table *facts = NULL;
    struct monitor_tls probes = {0};
    struct err e = {0};
    /* The check of the node has reported a failure. The settings still tell most. */
    if (monitor_tls_read(monitor, &probes, &e) != 0 ||
        cli_conn_open_node(&c->repl, n, timeout_s, &conn, &e) != 0 ||
        cli_conn_query(conn, cli_sql_links, timeout_s, &facts, &e) != 0 ||
        table_n_rows(facts) != 1) {
        table_free(facts);
        facts = NULL;
    }
    const int mode = pools ? (int)node_tls_mode(pools, cluster, n->host) : 0;
    /* Behind a proxy that ends TLS, the node sees none. */
    const bool plain_probes =
        n->host[0] == '/' || (probes.mode < SSLMODE_REQUIRE && says(facts, COL_ENCRYPTED, "f"));
    const bool plain_pools = mode < TLS_REQUIRE && says(facts, COL_OFFERS_TLS, "f");
    add_link(t, "pools to", n->name, slice_of(n->host), plain_pools ? NO_TLS : SSLMODES[mode]);
    add_link(t, "probes of", n->name, slice_of(n->host),
             plain_probes ? NO_TLS : SSLMODES[probes.mode]);
    if (says(facts, COL_IN_RECOVERY, "t"))
        add_stream(t, n, facts, monitor);
    table_free(facts);
    cli_conn_close(conn);
}

static void add_section(struct table *t, const struct config *c, const struct node_tls *pools,
                        const struct node_conf *section, int timeout_s)
{
    struct resolver_answer answer = {0};
    if (section->discover)
        resolver_lookup(section->host, &answer);
    for (int i = 0; i < answer.n; i++) {
        struct node_conf found;
        repl_conf_found_node(section, answer.addrs[i], &found);
        add_node(t, c, pools, &found, timeout_s);
    }
    if (answer.n == 0)
        add_node(t, c, pools, section, timeout_s);
}

static void add_command(struct table *t, const struct node_conf *n, const char *word)
{
    struct guard guard = {"not reported", VERDICT_UNKNOWN};
    for (size_t i = 0; i < ARRAY_LEN(COMMAND_LINKS); i++)
        if (strcmp(word, COMMAND_LINKS[i].word) == 0)
            guard = COMMAND_LINKS[i].guard;
    add_link(t, "node_command on", n->name, slice_of(n->host), guard);
}

static void add_url(struct table *t, const char *kind, const char *name, const char *url)
{
    add_link(t, kind, name, host_of(url),
             slice_starts(slice_of(url), "https://") ? VERIFIED_TLS : NO_TLS);
}

static void add_etcd(struct table *t, const char *site, const char *urls)
{
    for (const char *p = urls; *(p += strspn(p, ", ")); p += strcspn(p, ", "))
        add_url(t, *site ? "etcd of" : "etcd", site, p);
}

static void add_coordination(struct table *t, const struct repl_conf *repl)
{
    static const struct guard MEMBERS = {"no TLS; signals are signed, and work once", VERDICT_NO};
    if (!repl->coordination.etcd[0])
        return;
    add_etcd(t, "", repl->coordination.etcd);
    for (int i = 0; i < repl->n_sites; i++)
        add_etcd(t, repl->sites[i].name, repl->sites[i].etcd);
    add_link(t, "cancel requests of other members", "", host_of(repl->coordination.address),
             MEMBERS);
}

static void name_unverified(const struct table *t)
{
    const char *last = "";
    for (int row = 0; row < table_n_rows(t); row++) {
        const char *link = table_value(t, row, "link"), *verdict = table_value(t, row, "verified");
        if (strcmp(link, last) == 0 || !slice_eq_any(slice_of(verdict), VERDICTS, VERDICT_YES))
            continue;
        cli_text_printf(stderr, "%s%s",
                        *last ? ", " : "note: these links are not verified: ", link);
        last = link;
    }
    if (*last)
        fprintf(stderr, ". doc/tls.md has the settings\n");
}

void cli_links_check(const struct config *c, const struct node_reach *reach, int timeout_s)
{
    static const char *const columns[] = {"link", "host", "protection", "verified"};
    struct node_tls *pools = NULL;
    struct err e = {0};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    if (!t)
        return;
    /* The check of the TLS files has reported a failure. */
    if (node_tls_new(c, &pools, &e) != 0)
        pools = NULL;
    add_listeners(t, c);
    for (int i = 0; i < c->repl.n_nodes; i++) {
        const struct node_conf *n = &c->repl.nodes[i];
        add_section(t, c, pools, n, timeout_s);
        if (reach->checked[i])
            add_command(t, n, reach->link[i]);
        if (n->patroni[0])
            add_url(t, "Patroni of", n->name, n->patroni);
    }
    add_coordination(t, &c->repl);
    cli_print_rows(t, NULL, CLI_TABLE, stderr);
    name_unverified(t);
    node_tls_unref(pools);
    table_free(t);
}
