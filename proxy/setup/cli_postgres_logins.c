#include "cli_postgres_logins.h"

#include <netdb.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/table.h"
#include "replication/core/conninfo.h"
#include "proxy/core/hba/hba_change.h"
#include "proxy/cli/cli.h"
#include "cli_postgres.h"
#include "cli_postgres_rules.h"
#include "proxy/cli/cli_text.h"

enum { ROLES_MAX = 1024, ADDRESS_MAX = 64 };

EMBED_SQL(cli_sql_postgres_sessions, SQL_FILE("postgres_sessions"));
EMBED_SQL(cli_sql_postgres_roles, SQL_FILE("postgres_roles"));

struct needed_login {
    /* No database: physical replication. No address: a Unix socket. */
    const char *role, *database, *address;
    bool tls;
    /* The node that has such a session, or NULL. */
    const struct cli_postgres_node *seen_on;
    /* A node would stream with it after a failover. */
    bool streams;
};

struct logins_check {
    const struct cli_postgres *p;
    /* The new rules or NULL, and those of each open node, if tanist can parse them. */
    const struct hba *rules;
    struct cli_postgres_rules own[TOPO_NODES_MAX];
    /* The lines that were printed. */
    struct table *printed;
    /* Only a real login can show what some rule does. */
    bool undecided;
    int rc;
};

static void print_verdict(struct logins_check *k, const struct needed_login *l,
                          enum hba_change_verdict verdict, const char *owner)
{
    char login[512], line[TABLE_CELL_MAX];
    (void)snprintf(login, sizeof login, "%s from %s (%s%s, %s TLS)", l->role,
                   l->address ? l->address : "a Unix socket",
                   l->database ? "database " : "replication", l->database ? l->database : "",
                   l->tls ? "with" : "without");
    if (verdict == HBA_CHANGE_LOCKS_OUT || verdict == HBA_CHANGE_DEMANDS_MORE)
        k->rc = CLI_REFUSED;
    k->undecided |= verdict == HBA_CHANGE_UNDECIDED;
    if (verdict == HBA_CHANGE_LOCKS_OUT)
        (void)snprintf(line, sizeof line,
                       "tanist: pg_hba.conf of %s would lock out %s: admit that login there", owner,
                       login);
    else if (verdict == HBA_CHANGE_DEMANDS_MORE)
        (void)snprintf(line, sizeof line,
                       "tanist: pg_hba.conf of %s demands more than a password of %s: change that "
                       "rule by hand, one node at a time",
                       owner, login);
    else if (verdict == HBA_CHANGE_STILL_REFUSES && l->streams && k->rc == CLI_OK)
        (void)snprintf(line, sizeof line,
                       "warning: no rule admits %s, which that node may need after a failover",
                       login);
    else if (verdict == HBA_CHANGE_UNDECIDED && k->rules)
        (void)str_copy(line, sizeof line,
                       "warning: rules with host names, samehost or samenet are checked only by "
                       "real logins of this tanist and the replicas");
    else
        return;
    if (k->printed && table_find_row(k->printed, line) >= 0)
        return;
    fprintf(stderr, "%s\n", line);
    if (k->printed)
        table_cell(k->printed, line);
}

static void check_login(struct logins_check *k, const struct needed_login *l)
{
    const struct cli_postgres_node *nodes = k->p->nodes;
    const char *names[ROLES_MAX];
    struct hba_roles roles = {.names = names};
    struct hba_login login = {.user = l->role,
                              .database = l->database,
                              .tls = l->tls,
                              .physical_replication = !l->database,
                              .roles = &roles};
    struct table *t = NULL;
    struct err e = {0};
    if (!l->role || (l->address && !hba_address_parse(l->address, &login.address)))
        return;
    if (cli_postgres_node_query(nodes, cli_sql_postgres_roles, l->role, &t, &e) != 0) {
        k->rc = cli_postgres_refuse(nodes, &e);
        return;
    }
    for (; roles.n < table_n_rows(t) && roles.n < ROLES_MAX; roles.n++)
        names[roles.n] = table_get(t, roles.n, 0);
    for (int i = 0; i < k->p->n_open; i++) {
        const struct hba_change change = {.before = k->own[i].hba,
                                          .after = k->rules ? k->rules : k->own[i].hba};
        if (change.after)
            print_verdict(k, l, hba_change_judge(&change, &login, l->seen_on == &nodes[i]),
                          nodes[k->rules ? 0 : i].conf.name);
    }
    table_free(t);
}

static void check_sessions(struct logins_check *k, const struct cli_postgres_node *n)
{
    struct table *t = NULL;
    struct err e = {0};
    if (cli_postgres_node_query(n, cli_sql_postgres_sessions, NULL, &t, &e) != 0)
        k->rc = cli_postgres_refuse(n, &e);
    for (int row = 0; t && row < table_n_rows(t); row++) {
        const struct needed_login l = {.role = table_value(t, row, "role"),
                                       .database = table_value(t, row, "database"),
                                       .address = table_value(t, row, "address"),
                                       .tls = slice_eq(slice_of(table_value(t, row, "tls")), "t"),
                                       .seen_on = n};
        check_login(k, &l);
    }
    table_free(t);
}

/* A tanist logs in as the monitor, and so does a node for a rewind or a rebuild. */
static void check_address(struct logins_check *k, const char *address, bool of_node)
{
    const struct cli_postgres_node *nodes = k->p->nodes;
    char role[CONNINFO_TEXT_MAX];
    struct needed_login l = {.role = cli_postgres_node_fact(nodes, "role"),
                             .address = address,
                             .tls = cli_postgres_node_is(nodes, "tls")};
    check_login(k, &l);
    l.database = cli_postgres_node_fact(nodes, "database");
    check_login(k, &l);
    l = (struct needed_login){.role = role, .address = address, .tls = l.tls, .streams = true};
    for (int i = 1; of_node && i < k->p->n_open; i++)
        if (conninfo_value(cli_postgres_node_fact(&nodes[i], "primary_conninfo"), "user", role))
            check_login(k, &l);
}

static void check_host(struct logins_check *k, const char *host, bool of_node)
{
    char address[ADDRESS_MAX];
    struct addrinfo *all = NULL;
    if (!*host || *host == '/' ||
        getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all) != 0)
        return;
    /* Debian resolves a host's own name to 127.0.1.1, from which no login comes. */
    for (const struct addrinfo *a = all; a; a = a->ai_next)
        if (getnameinfo(a->ai_addr, a->ai_addrlen, address, sizeof address, NULL, 0,
                        NI_NUMERICHOST) == 0 &&
            strcmp(address, "127.0.1.1") != 0)
            check_address(k, address, of_node);
    freeaddrinfo(all);
}

/* A member that is away has no session that would show its address. */
static void check_members(struct logins_check *k)
{
    const struct table *t = k->p->members;
    for (int row = 0; row < table_n_rows(t); row++) {
        char host[TOPO_HOST_MAX];
        const char *address = table_value(t, row, "address");
        if (!address || strcmp(table_value(t, row, "cluster"), k->p->cluster) != 0)
            continue;
        const bool bracketed = *address == '[';
        address += bracketed;
        if (slice_copy(host, sizeof host,
                       (struct slice){address, strcspn(address, bracketed ? "]" : ":")}))
            check_host(k, host, false);
    }
}

/* A real login proves nothing after the change unless it works before. */
static void check_real_logins(struct logins_check *k)
{
    const struct cli_postgres_node *nodes = k->p->nodes;
    struct err e = {0};
    for (int i = 1; i < k->p->n_open; i++) {
        if (!cli_postgres_node_is(&nodes[i], "streams") ||
            cli_postgres_node_try_stream(&nodes[i], &nodes->conf, &e) == 0)
            continue;
        fprintf(stderr, "%s: %s streams, but a new login with its primary_conninfo fails: %s\n",
                k->undecided ? "tanist" : "warning", nodes[i].conf.name, e.text);
        if (k->undecided) {
            fputs("Make that login work, or write addresses into the rules.\n", stderr);
            k->rc = CLI_REFUSED;
        }
    }
}

int cli_postgres_logins_check(const struct cli_postgres *p, const struct hba *rules)
{
    static const char *const column = "line";
    struct logins_check k = {.p = p, .rules = rules, .printed = table_new(&column, 1)};
    struct err e = {0};
    BUG_ON(p->n_open < 1);
    for (int i = 0; i < p->n_open; i++)
        if (cli_postgres_rules_read(&p->nodes[i], &k.own[i], &e) != 0)
            fprintf(stderr, "warning: %s: %s\n", p->nodes[i].conf.name, e.text);
    for (int i = 0; i < p->n_open; i++)
        check_sessions(&k, &p->nodes[i]);
    if (rules) {
        for (int i = 0; i < p->n_nodes; i++)
            check_host(&k,
                       i < p->n_open ? cli_postgres_node_fact(&p->nodes[i], "address")
                                     : p->nodes[i].conf.host,
                       true);
        check_members(&k);
        check_real_logins(&k);
    }
    for (int i = 0; i < p->n_open; i++)
        cli_postgres_rules_fini(&k.own[i]);
    table_free(k.printed);
    return k.rc;
}
