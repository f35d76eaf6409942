#include "haproxy_backends.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "replication/base/str.h"
#include "draft.h"

static const char patroni_port[] = "8008", pooler_port[] = "6432";

/* ---- Frontends ---- */

static int find_backend(const struct haproxy_file *f, const char *name)
{
    for (int i = 0; i < f->n; i++)
        if (f->sections[i].kind >= HAPROXY_BACKEND && strcmp(f->sections[i].name, name) == 0)
            return i;
    return -1;
}

int haproxy_backends_target(const struct haproxy_file *f, const struct haproxy_section *frontend)
{
    const struct haproxy_line *chosen = haproxy_find(frontend, "default_backend"), *first = NULL;
    for (const struct haproxy_line *l = frontend->end - 1; l > frontend->lines; l--)
        if (haproxy_starts(l, "use_backend")) {
            chosen = l->n == 2 ? l : chosen;
            first = l;
        }
    if (!chosen && haproxy_find(frontend, "server"))
        return (int)(frontend - f->sections);
    return chosen || first ? find_backend(f, haproxy_word(chosen ? chosen : first, 1)) : -1;
}

static bool is_in_list(const char *word, const char *list)
{
    const size_t n = strlen(word);
    for (const char *p = list; n && (p = strstr(p, word)); p++)
        if ((p == list || p[-1] == ' ') && (!p[n] || p[n] == ' '))
            return true;
    return false;
}

/* ---- Roles ---- */

static const char *check_port(const struct haproxy_file *f, const struct haproxy_server *s)
{
    const struct haproxy_section *backend = &f->sections[s->backend];
    const char *port = haproxy_server_option(backend, s->line, "port");
    if (!port)
        port = haproxy_argument(haproxy_find(backend, "http-check connect"), "port");
    return port ? port : "";
}

/* Fills in the check and its URI. `option httpchk` alone asks for "/". */
static void read_check(struct haproxy_backend *b, const struct haproxy_section *s)
{
    const struct haproxy_line *send = haproxy_find(s, "http-check send");
    const char *uri = haproxy_argument(send, "uri");
    b->check = haproxy_find(s, "option httpchk");
    b->uri = "";
    if (b->check && uri) {
        b->check = send;
        b->uri = uri;
    } else if (b->check) {
        b->uri = b->check->n == 2 ? "/" : haproxy_word(b->check, b->check->n == 3 ? 2 : 3);
    }
}

static const struct path_role {
    const char *paths;
    enum haproxy_role role;
    const char *doubt;
} patroni_paths[] = {
    {"/ /primary /master /leader /read-write", BACKEND_PRIMARY, NULL},
    {"/replica /standby /slave", BACKEND_REPLICA, NULL},
    {"/read-only", BACKEND_REPLICA,
     "This check admits the primary, too; route = replica does not."},
    {"/async /asynchronous", BACKEND_REPLICA, "route = replica uses synchronous replicas, too."},
    {"/sync /synchronous /quorum /read-only-sync /read-only-quorum", BACKEND_SPECIAL,
     "No route selects the synchronous replicas. For reads that miss no commit, add a listener "
     "with route = replica and set consistency = global."},
    {"/standby-leader", BACKEND_SPECIAL, "tanist needs a cluster with a primary."},
};

/* Returns the row of a URI that asks for a role, or NULL. */
static const struct path_role *find_path(const char *uri)
{
    char path[32];
    (void)snprintf(path, sizeof(path), "%.*s", (int)strcspn(uri, "?"), uri);
    for (size_t i = 0; i < ARRAY_LEN(patroni_paths); i++)
        if (is_in_list(path, patroni_paths[i].paths))
            return &patroni_paths[i];
    return NULL;
}

/* Does the check pass on the status that Patroni uses for yes? */
static bool expects_success(const struct haproxy_section *s)
{
    const struct haproxy_line *expect = haproxy_find(s, "http-check expect");
    return !expect || haproxy_starts(expect, "http-check expect status 200");
}

/* Are clients balanced over several servers that are not reserves? */
static bool spreads_clients(const struct haproxy_section *s)
{
    int n = 0;
    for (const struct haproxy_line *l = s->lines; l < s->end; l++)
        n += haproxy_starts(l, "server") && !haproxy_server_option(s, l, "backup");
    return n > 1 && !haproxy_find(s, "option httpchk") &&
           !haproxy_find(s, "option external-check") && !haproxy_find(s, "tcp-check expect");
}

/* name is that of a frontend of the backend. */
static void find_role(struct haproxy_backend *b, const struct haproxy_section *s, const char *name,
                      bool asks_patroni_port)
{
    const struct path_role *row = find_path(b->uri);
    const bool is_root = b->uri[0] == '/' && strchr("?", b->uri[1]);
    if (row && expects_success(s) && (!is_root || asks_patroni_port)) {
        const bool has_tag = strstr(b->uri, "tag_");
        b->role = has_tag && row->role == BACKEND_REPLICA ? BACKEND_SPECIAL : row->role;
        b->doubt = b->role != row->role
                       ? "No route selects replicas by Patroni's tags. Use zone and allow_zones."
                       : row->doubt;
    } else if (nodes_suggests_replica(s->name) || nodes_suggests_replica(name)) {
        b->role = BACKEND_REPLICA;
        b->doubt = "No known health check says which servers this port is for. By its name it has "
                   "route = replica.";
    } else if (spreads_clients(s)) {
        b->role = BACKEND_ANY;
        b->doubt = "No known health check says which servers this port is for. It has route = "
                   "auto: writes go to the primary, reads to replicas.";
    } else {
        b->role = BACKEND_PRIMARY;
        b->doubt = "No known health check says which servers this port is for. It has route = "
                   "primary; change that if its clients must not write.";
    }
}

/* ---- Services ---- */

static bool suggests_postgres(const char *name)
{
    return strncasecmp(name, "pg", 2) == 0 || strcasestr(name, "_pg") || strcasestr(name, "-pg") ||
           strcasestr(name, "postgres") || strcasestr(name, "psql") || strcasestr(name, "patroni");
}

static bool speaks_another_protocol(const struct haproxy_section *s)
{
    static const char *const checks[] = {"option redis-check", "option mysql-check",
                                         "option smtpchk", "option ldap-check"};
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        if (haproxy_find(s, checks[i]))
            return true;
    return false;
}

static bool is_http(const struct haproxy_section *s)
{
    return strcmp(haproxy_word(haproxy_find(s, "mode"), 1), "http") == 0;
}

/* Returns SERVICE_OTHER_CLUSTER for PostgreSQL. first is the first server of the backend. */
static enum haproxy_service find_service(const struct haproxy_backend *b,
                                         const struct haproxy_file *f,
                                         const struct haproxy_server *first,
                                         const struct haproxy_section *frontend)
{
    /* The usual ports of what else runs behind HAProxy: mail, web, etcd, other databases, queues. */
    static const char other_ports[] = "22 25 80 443 1433 1521 1883 2181 2379 2380 3306 3389 5050 "
                                      "5672 6379 6443 8008 8080 8200 8443 8500 9000 9092 9187 9200 "
                                      "9898 11211 15672 26257 26379 27017";
    const struct haproxy_section *s = &f->sections[first->backend];
    if (is_http(s) || is_http(frontend) || speaks_another_protocol(s))
        return SERVICE_NOT_POSTGRES;
    if (haproxy_find(s, "option pgsql-check") || is_in_list(first->address.port, "5432 5433 6432"))
        return SERVICE_OTHER_CLUSTER;
    if (is_in_list(first->address.port, other_ports))
        return SERVICE_NOT_POSTGRES;
    if ((find_path(b->uri) && b->uri[1]) || strcmp(check_port(f, first), patroni_port) == 0 ||
        suggests_postgres(s->name) || suggests_postgres(frontend->name))
        return SERVICE_OTHER_CLUSTER;
    return SERVICE_UNKNOWN;
}

/* A server without a port gets that of the frontend; +N and -N are added to that. */
static void complete_port(struct nodes_server *address, const struct haproxy_section *frontend)
{
    struct nodes_server bound;
    const struct haproxy_line *bind = haproxy_find(frontend, "bind");
    if (!strchr("+-", address->port[0]))
        return;
    haproxy_split_address(bind ? haproxy_word(bind, 1) : haproxy_word(frontend->lines, 2), &bound);
    const int64_t port = (int16_t)strtol(address->port, NULL, 10);
    (void)snprintf(address->port, sizeof(address->port), "%d",
                   (int)((uint16_t)strtol(bound.port, NULL, 10) + port));
}

static void add_backend(struct haproxy_backends *all, const struct haproxy_file *f, int index,
                        const struct haproxy_section *frontend, struct draft *d)
{
    if (index < 0 || all->of[index].service != SERVICE_NONE)
        return;
    const struct haproxy_section *s = &f->sections[index];
    struct haproxy_backend *b = &all->of[index];
    const int first = all->n_servers;
    for (const struct haproxy_line *l = s->lines; l < s->end; l++) {
        if (!haproxy_starts(l, "server"))
            continue;
        if (all->n_servers == HAPROXY_SERVERS_MAX) {
            draft_refuse(d, l->at, "there are more than %d servers", HAPROXY_SERVERS_MAX);
            break;
        }
        struct haproxy_server *server = &all->servers[all->n_servers];
        *server = (struct haproxy_server){{.at = l->at}, l, index, all->n_servers};
        haproxy_split_address(haproxy_word(l, 2), &server->address);
        complete_port(&server->address, frontend);
        all->n_servers++;
    }
    if (all->n_servers == first)
        return;
    b->group = index;
    read_check(b, s);
    find_role(b, s, frontend->name, strcmp(check_port(f, &all->servers[first]), patroni_port) == 0);
    b->service = find_service(b, f, &all->servers[first], frontend);
    if (b->service == SERVICE_NOT_POSTGRES)
        all->n_servers = first;
}

/* ---- Clusters ---- */

static bool backend_lists(const struct haproxy_backends *all, int backend,
                          const struct nodes_server *address)
{
    for (int i = 0; i < all->n_servers; i++)
        if (all->servers[i].backend == backend &&
            nodes_same_server(&all->servers[i].address, address))
            return true;
    return false;
}

/* Are these two ports of one host a PostgreSQL server and the pooler in front of it? One Patroni
 * answers for one server. Ports that stand together in a backend are different servers. */
static bool is_pooler_pair(const struct haproxy_backends *all, const struct haproxy_file *f,
                           const struct haproxy_server *a, const struct haproxy_server *b)
{
    const char *check_a = check_port(f, a), *check_b = check_port(f, b);
    const bool usual_ports =
        is_in_list(a->address.port, "5432 6432") && is_in_list(b->address.port, "5432 6432");
    if (strcasecmp(a->address.host, b->address.host) != 0 ||
        !(*check_a && *check_b ? strcmp(check_a, check_b) == 0 : usual_ports))
        return false;
    return !backend_lists(all, a->backend, &b->address) &&
           !backend_lists(all, b->backend, &a->address);
}

static void join_groups(struct haproxy_backends *all, int kept, int joined)
{
    for (int i = 0; i < HAPROXY_SECTIONS_MAX; i++)
        if (all->of[i].group == joined)
            all->of[i].group = kept;
}

static void find_same_servers(struct haproxy_backends *all, const struct haproxy_file *f)
{
    for (int i = 0; i < all->n_servers; i++) {
        struct haproxy_server *s = &all->servers[i];
        int k = 0;
        while (!nodes_same_server(&all->servers[k].address, &s->address))
            k++;
        for (int other = 0; k == i && other < i; other++)
            if (is_pooler_pair(all, f, &all->servers[other], s))
                k = other;
        s->same_as = all->servers[k].same_as;
        join_groups(all, all->of[all->servers[k].backend].group, all->of[s->backend].group);
    }
}

static bool may_be_postgres(const struct haproxy_backend *b)
{
    return b->service >= SERVICE_UNKNOWN;
}

static bool group_takes_writes(const struct haproxy_backends *all, int group)
{
    for (const struct haproxy_backend *b = all->of; b < all->of + HAPROXY_SECTIONS_MAX; b++)
        if (may_be_postgres(b) && b->group == group &&
            (b->role == BACKEND_PRIMARY || b->role == BACKEND_ANY))
            return true;
    return false;
}

/* Returns the backend whose group is imported, or -1: the first that is surely PostgreSQL, and of
 * those one with a port for writes. */
static int choose_cluster(const struct haproxy_backends *all, int n)
{
    int best = -1, best_rank = 0;
    for (int i = 0; i < n; i++) {
        if (!may_be_postgres(&all->of[i]))
            continue;
        const int rank = 1 + 2 * (all->of[i].service == SERVICE_OTHER_CLUSTER) +
                         group_takes_writes(all, all->of[i].group);
        if (rank > best_rank) {
            best = i;
            best_rank = rank;
        }
    }
    return best;
}

/* Backends that list only replicas belong to the one cluster that has a primary, if there is one. */
static void join_replicas(struct haproxy_backends *all, const struct haproxy_file *f, int chosen,
                          struct draft *d)
{
    const struct haproxy_backend *cluster = &all->of[chosen];
    for (int i = 0; i < f->n; i++)
        if (all->of[i].service == cluster->service && all->of[i].group != cluster->group &&
            group_takes_writes(all, all->of[i].group))
            return;
    for (int i = 0; i < f->n; i++) {
        if (all->of[i].service != cluster->service || all->of[i].group == cluster->group)
            continue;
        draft_note(d, f->sections[i].lines->at, false,
                   "Its servers are taken to be replicas of those of \"%.60s\". `tanist check "
                   "--live` shows whether they are.",
                   f->sections[chosen].name);
        join_groups(all, cluster->group, all->of[i].group);
    }
}

void haproxy_backends_find(struct haproxy_backends *b, const struct haproxy_file *f,
                           struct draft *d)
{
    for (const struct haproxy_section *s = f->sections; s < f->sections + f->n; s++) {
        if ((s->kind != HAPROXY_FRONTEND && s->kind != HAPROXY_LISTEN) ||
            haproxy_find(s, "disabled"))
            continue;
        add_backend(b, f, haproxy_backends_target(f, s), s, d);
        for (const struct haproxy_line *l = s->lines; l < s->end; l++)
            if (haproxy_starts(l, "use_backend"))
                add_backend(b, f, find_backend(f, haproxy_word(l, 1)), s, d);
    }
    find_same_servers(b, f);
    const int chosen = choose_cluster(b, f->n);
    if (chosen < 0)
        return;
    if (b->of[chosen].service == SERVICE_UNKNOWN)
        draft_note(d, f->sections[chosen].lines->at, false,
                   "Nothing shows that these servers are PostgreSQL; they are taken to be.");
    join_replicas(b, f, chosen, d);
    for (int i = 0; i < f->n; i++)
        if (may_be_postgres(&b->of[i]) && b->of[i].group == b->of[chosen].group)
            b->of[i].service = SERVICE_IMPORTED;
}

/* ---- Nodes ---- */

/* Of the entries for one server, returns the one that most likely bypasses a pooler. */
static const struct haproxy_server *direct_entry(const struct haproxy_backends *all, int first)
{
    const struct haproxy_server *best = &all->servers[first];
    for (const struct haproxy_server *s = best; s < all->servers + all->n_servers; s++)
        if (s->same_as == first && strcmp(s->address.port, best->address.port) != 0 &&
            (strcmp(s->address.port, "5432") == 0 || strcmp(best->address.port, pooler_port) == 0))
            best = s;
    return best;
}

static void take_server_file(const struct haproxy_file *f, const struct haproxy_server *s,
                             const char *option, const char *setting, struct draft *d)
{
    const char *path = haproxy_server_option(&f->sections[s->backend], s->line, option);
    if (path && *path != '@')
        haproxy_set_file(f, (struct haproxy_tls_file){"server_tls", setting, path, s->line}, d);
}

/* [server_tls] holds for all nodes, so the strictest server decides. */
static void take_server_tls(const struct haproxy_file *f, const struct haproxy_server *s,
                            struct draft *d)
{
    static const char *const modes[] = {"require", "verify-ca", "verify-full"};
    const struct haproxy_section *backend = &f->sections[s->backend];
    const char *verify = haproxy_server_option(backend, s->line, "verify");
    const char *before = draft_get(d, "server_tls", "mode");
    if (!haproxy_server_option(backend, s->line, "ssl"))
        return;
    if (!verify)
        verify = haproxy_word(haproxy_find_global(f, "ssl-server-verify"), 1);
    const bool checks_name = haproxy_server_option(backend, s->line, "verifyhost") ||
                             haproxy_server_option(backend, s->line, "sni");
    const size_t level = strcmp(verify, "none") == 0 ? 0 : 1 + (size_t)checks_name;
    if (level > 0)
        take_server_file(f, s, "crl-file", "crl_file", d);
    for (size_t i = level; before && i < ARRAY_LEN(modes); i++)
        if (strcmp(before, modes[i]) == 0)
            return;
    (void)draft_set(d, "server_tls", "mode", modes[level], s->line->at);
    if (level > 0)
        take_server_file(f, s, "ca-file", "ca_file", d);
    take_server_file(f, s, "crt", "cert_file", d);
    take_server_file(f, s, "crt", "key_file", d);
    draft_note(d, s->line->at, false,
               "tanist asks all nodes for TLS in PostgreSQL's protocol, as section [server_tls] "
               "says. It does not use a TLS tunnel.");
}

static void take_server_options(const struct haproxy_backends *all, const struct haproxy_file *f,
                                const struct haproxy_server *s, const char *section,
                                struct draft *d)
{
    const struct haproxy_section *backend = &f->sections[s->backend];
    const char *weight = haproxy_server_option(backend, s->line, "weight");
    /* Weights count only for reads. A backup server gets reads when no other one can, like weight 0. */
    if (all->of[s->backend].role == BACKEND_REPLICA &&
        haproxy_server_option(backend, s->line, "backup"))
        weight = "0";
    if (weight && all->of[s->backend].role != BACKEND_PRIMARY)
        (void)draft_set(d, section, "weight", weight, s->line->at);
    if (haproxy_server_option(backend, s->line, "disabled"))
        draft_note(d, s->line->at, false,
                   "tanist uses this server. Remove section [%s], or run `tanist drain`.", section);
    if (haproxy_server_option(backend, s->line, "send-proxy") ||
        haproxy_server_option(backend, s->line, "send-proxy-v2"))
        draft_note(d, s->line->at, false,
                   "PostgreSQL does not read the PROXY protocol, so this is another proxy. Name "
                   "PostgreSQL itself in section [%s].",
                   section);
    take_server_tls(f, s, d);
}

static void write_node(const struct haproxy_backends *all, const struct haproxy_file *f, int first,
                       struct draft *d)
{
    char section[NODES_SECTION_MAX];
    const struct haproxy_server *direct = direct_entry(all, first), *pooler = NULL;
    nodes_write_node(d, &direct->address, "main", haproxy_word(direct->line, 1), section);
    for (const struct haproxy_server *s = all->servers; s < all->servers + all->n_servers; s++) {
        if (s->same_as != first)
            continue;
        if (!pooler && !nodes_same_server(&s->address, &direct->address))
            pooler = s;
        take_server_options(all, f, s, section, d);
    }
    if (pooler)
        draft_note(d, pooler->line->at, false,
                   "Port %s is taken to be a pooler in front of port %s, which [%s] names. tanist "
                   "replaces the pooler: import its configuration, too, for its users and rules.",
                   pooler->address.port, direct->address.port, section);
    else if (strcmp(direct->address.port, pooler_port) == 0)
        draft_note(d, direct->line->at, false,
                   "Port 6432 is usually a pooler, which tanist replaces. Write the port of "
                   "PostgreSQL itself into section [%s].",
                   section);
}

void haproxy_backends_write(const struct haproxy_backends *b, const struct haproxy_file *f,
                            struct draft *d)
{
    bool has_manager = false;
    for (int i = 0; i < b->n_servers; i++) {
        const struct haproxy_server *s = &b->servers[i];
        if (b->of[s->backend].service != SERVICE_IMPORTED)
            continue;
        if (s->same_as == i)
            write_node(b, f, i, d);
        has_manager = has_manager || find_path(b->of[s->backend].uri) ||
                      strcmp(check_port(f, s), patroni_port) == 0;
    }
    nodes_monitor(d, "main", "", "");
    nodes_explain_monitor(d, "main");
    nodes_failover(d, has_manager ? "follow" : "manual");
}
