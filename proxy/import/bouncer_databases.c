/* Sections [databases] and [users] of pgbouncer.ini. Servers that one database lists together are a
 * cluster. pgbouncer does not say which other servers replicate each other. */
#include "bouncer.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "draft.h"
#include "nodes.h"

enum { SECTION_MAX = 2 * BOUNCER_TEXT_MAX + 16 };

/* The next "key=value" of a connection string, in pgbouncer's quotes: '' within them is one. False at the end. */
static bool next_option(const char **p, char key[BOUNCER_TEXT_MAX], char value[BOUNCER_TEXT_MAX])
{
    size_t n = 0, v = 0;
    const char *at = *p + strspn(*p, " \t");
    for (; *at && *at != '=' && *at != ' ' && *at != '\t'; at++)
        if (n + 1 < BOUNCER_TEXT_MAX)
            key[n++] = *at;
    at += strspn(at, " \t");
    if (*at == '=')
        at += 1 + strspn(at + 1, " \t");
    const bool quoted = *at == '\'';
    for (at += quoted; *at && (quoted ? *at != '\'' || at[1] == '\'' : *at != ' ' && *at != '\t');
         at++) {
        at += quoted && *at == '\'';
        if (v + 1 < BOUNCER_TEXT_MAX)
            value[v++] = *at;
    }
    *p = at + (quoted && *at == '\'');
    key[n] = value[v] = '\0';
    return n > 0;
}

bool bouncer_option(const struct pair *entry, const char *key, char value[BOUNCER_TEXT_MAX])
{
    char k[BOUNCER_TEXT_MAX], v[BOUNCER_TEXT_MAX];
    value[0] = '\0';
    for (const char *p = entry->value; next_option(&p, k, v);)
        if (strcasecmp(k, key) == 0)
            (void)str_copy(value, BOUNCER_TEXT_MAX, v);
    return value[0] != '\0';
}

/* ---- Clusters ---- */

struct clusters {
    struct nodes_server servers[TOPO_NODES_MAX];
    /* The cluster of each server, as the index of the cluster's first server. */
    int first[TOPO_NODES_MAX];
    /* The name of each cluster, at the index of its first server. */
    char names[TOPO_NODES_MAX][TOPO_NAME_MAX];
    int n;
};

/* The i-th of a comma-separated list; the last one speaks for those behind it. */
static struct slice list_item(const char *list, int i)
{
    for (const char *comma; i > 0 && (comma = strchr(list, ',')); i--)
        list = comma + 1;
    return slice_trim((struct slice){list, strcspn(list, ",")});
}

/* Fills *s with the i-th server of a database. Returns false if it has fewer. */
static bool server_of(const struct pair *database, int i, struct nodes_server *s)
{
    char hosts[BOUNCER_TEXT_MAX], ports[BOUNCER_TEXT_MAX];
    (void)bouncer_option(database, "host", hosts);
    (void)bouncer_option(database, "port", ports);
    const struct slice host = list_item(hosts, i), port = list_item(ports, i);
    *s = (struct nodes_server){.host = "/var/run/postgresql", .at = database->at};
    if (host.n)
        (void)snprintf(s->host, sizeof(s->host), "%.*s", (int)host.n, host.p);
    if (!slice_eq(port, "5432"))
        (void)snprintf(s->port, sizeof(s->port), "%.*s", (int)port.n, port.p);
    for (const char *p = hosts; *p; p++)
        i -= *p == ',';
    return i <= 0;
}

static int find_server(const struct clusters *c, const struct nodes_server *s)
{
    for (int i = 0; i < c->n; i++)
        if (nodes_same_server(&c->servers[i], s))
            return i;
    return -1;
}

static int count_clusters(const struct clusters *c)
{
    int n = 0;
    for (int i = 0; i < c->n; i++)
        n += c->first[i] == i;
    return n;
}

static void join_clusters(struct clusters *c, int a, int b)
{
    const int kept = a < b ? a : b, joined = a < b ? b : a;
    for (int i = 0; i < c->n; i++)
        if (c->first[i] == joined)
            c->first[i] = kept;
}

static void add_servers(struct bouncer *b, struct clusters *c, const struct pair *database)
{
    struct nodes_server s;
    int previous = -1;
    for (int i = 0; server_of(database, i, &s); i++) {
        int at = find_server(c, &s);
        if (at < 0 && i == 0 && count_clusters(c) == REPL_CLUSTERS_MAX)
            return;
        if (at < 0 && c->n == TOPO_NODES_MAX) {
            draft_refuse(b->d, s.at, "these are more than %d servers", TOPO_NODES_MAX);
            return;
        }
        if (at < 0) {
            at = c->n++;
            c->servers[at] = s;
            c->first[at] = at;
        } else if (strcasecmp(c->servers[at].host, s.host) != 0) {
            draft_note(b->d, s.at, false, "%.60s is taken to be the same server as %.60s.", s.host,
                       c->servers[at].host);
        }
        if (previous >= 0)
            join_clusters(c, c->first[previous], c->first[at]);
        previous = at;
    }
}

/* The first auth_user; tanist looks passwords up as the role in `monitor`. */
static void find_monitor_user(const struct bouncer *b, char user[BOUNCER_TEXT_MAX])
{
    (void)str_copy(user, BOUNCER_TEXT_MAX, pairs_value(&b->settings, "auth_user"));
    for (int i = 0; !*user && i < b->databases.n; i++)
        (void)bouncer_option(&b->databases.all[i], "auth_user", user);
}

static void write_clusters(struct bouncer *b, struct clusters *c)
{
    char user[BOUNCER_TEXT_MAX], section[NODES_SECTION_MAX];
    const int n = count_clusters(c);
    find_monitor_user(b, user);
    for (int i = 0; i < c->n; i++) {
        if (c->first[i] == i) {
            if (n == 1)
                (void)str_copy(c->names[i], sizeof(c->names[i]), "main");
            else
                nodes_name_cluster(b->d, &c->servers[i], c->names[i]);
            nodes_monitor(b->d, c->names[i], user, pairs_value(&b->settings, "auth_dbname"));
        }
        nodes_write_node(b->d, &c->servers[i], c->names[c->first[i]], NULL, section);
    }
    nodes_explain_monitor(b->d, c->names[0]);
    (void)snprintf(section, sizeof(section), "cluster %s", c->names[0]);
    draft_comment(b->d, section,
                  "Add a section [node NAME] for each replica: tanist sends reads there.");
    if (n > 1)
        draft_note(b->d, NULL, false,
                   "The databases are on %d servers or groups of servers, and each became a "
                   "cluster. A cluster needs its primary: if one is a replica of another, put "
                   "their nodes into one cluster. `tanist check --live` shows the roles.",
                   n);
}

/* Names what is uncertain about the servers of a database. cluster is the index of the first. */
static void note_servers(struct bouncer *b, const struct clusters *c, int cluster,
                         const struct pair *database)
{
    struct nodes_server s;
    int listed = 0, in_cluster = 0;
    while (server_of(database, listed, &s))
        listed++;
    for (int i = 0; i < c->n; i++)
        in_cluster += c->first[i] == cluster;
    (void)server_of(database, 0, &s);
    /* A name like app_ro says nothing about a server that all other databases are on, too. */
    const bool name_counts = count_clusters(c) > 1 || b->databases.n == 1;
    const bool on_replica =
        (name_counts && nodes_suggests_replica(database->name)) || nodes_suggests_replica(s.host);
    if (listed < in_cluster)
        draft_restrict(b->d, database->at,
                       "This database names only some servers of its cluster. tanist uses all of "
                       "them, and sends writes to the primary.");
    else if (on_replica)
        draft_note(
            b->d, database->at, false,
            "This database seems to be on a replica. tanist cannot serve a cluster without "
            "its primary. Put the replica's node and this database into the primary's "
            "cluster, and give clients that must not write a listener with route = replica.");
    else if (listed > 1)
        draft_note(b->d, database->at, false,
                   "These hosts are taken to be one primary and its replicas. `tanist check "
                   "--live` shows whether they are.");
}

/* ---- Options ---- */

/* Of a database or a user, into its pool section. */
static const struct {
    const char *name, *setting;
} pool_options[] = {
    {"pool_size", "pool_size"},
    {"min_pool_size", "min_pool_size"},
    {"reserve_pool", "reserve_pool_size"},
    {"reserve_pool_size", "reserve_pool_size"},
    {"pool_mode", "pool_mode"},
    {"server_lifetime", "server_lifetime"},
    {"query_timeout", "query_timeout"},
    {"query_wait_timeout", "query_wait_timeout"},
    {"transaction_timeout", "transaction_timeout"},
    {"idle_transaction_timeout", "idle_transaction_timeout"},
    {"client_idle_timeout", "client_idle_timeout"},
};

static const char *pool_option(const char *key)
{
    for (size_t i = 0; i < ARRAY_LEN(pool_options); i++)
        if (strcasecmp(pool_options[i].name, key) == 0)
            return pool_options[i].setting;
    return NULL;
}

static bool has_pool_options(const struct pair *entry)
{
    char key[BOUNCER_TEXT_MAX], value[BOUNCER_TEXT_MAX];
    for (const char *p = entry->value; next_option(&p, key, value);)
        if (pool_option(key))
            return true;
    return false;
}

static void take_pool_option(struct bouncer *b, const char *section, const char *key,
                             const char *value, const struct source_line *at)
{
    const struct foreign_name f = {.section = "pool", .setting = pool_option(key)};
    draft_take(b->d, &f, section, value, at);
}

static void note_option(struct bouncer *b, const char *key, const char *value,
                        const struct source_line *at)
{
    static const struct {
        const char *name, *advice;
    } known[] = {
        {"connect_query", "run it as ALTER DATABASE ... SET or ALTER ROLE ... SET instead."},
        {"client_encoding", "use ALTER DATABASE ... SET client_encoding."},
        {"datestyle", "use ALTER DATABASE ... SET datestyle."},
        {"timezone", "use ALTER DATABASE ... SET timezone."},
        {"auth_query", "there is one for all databases, in section [auth]."},
        {"auth_dbname", "auth_query runs in the database that `monitor` names."},
    };
    const struct foreign_name *f = foreign_find(foreign_bouncer, foreign_n_bouncer, key);
    const char *advice = f && f->advice ? f->advice : "this option is not known.";
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (strcasecmp(known[i].name, key) == 0)
            advice = known[i].advice;
    const bool lowers_rights = strcasecmp(key, "connect_query") == 0 &&
                               (strcasestr(value, "role") || strcasestr(value, "authorization") ||
                                strcasestr(value, "only") || strcasestr(value, "set_user"));
    if (*key == ';' || *key == '#')
        draft_refuse(b->d, at, "pgbouncer allows no comment behind a value: remove it");
    else if (lowers_rights || strcasecmp(key, "auth_query") == 0)
        draft_restrict(b->d, at, "%s: %s", key, advice);
    else if (strcasecmp(key, "load_balance_hosts") != 0)
        draft_note(b->d, at, f && f->harmless, "%.40s: %s", key, advice);
}

/* ---- Databases and users ---- */

/* Returns the setting of [database] that an option becomes, or NULL. */
static const char *database_option(const char *key)
{
    static const char *const same[] = {"dbname", "user", "password", "max_db_connections",
                                       "max_db_client_connections"};
    for (size_t i = 0; i < ARRAY_LEN(same); i++)
        if (strcasecmp(same[i], key) == 0)
            return same[i];
    return NULL;
}

static void take_database_options(struct bouncer *b, const struct pair *database,
                                  const char *section, const char *pool)
{
    char key[BOUNCER_TEXT_MAX], value[BOUNCER_TEXT_MAX];
    for (const char *p = database->value; next_option(&p, key, value);) {
        if (strcasecmp(key, "host") == 0 || strcasecmp(key, "port") == 0 ||
            strcasecmp(key, "auth_user") == 0 ||
            (strcasecmp(key, "dbname") == 0 && strcmp(value, database->name) == 0))
            continue;
        if (database_option(key))
            (void)draft_set(b->d, section, database_option(key), value, database->at);
        else if (pool_option(key))
            take_pool_option(b, pool, key, value, database->at);
        else
            note_option(b, key, value, database->at);
    }
}

/* Returns false if the database is left out. own_pool: it gets a pool section in any case. */
static bool take_database(struct bouncer *b, const struct clusters *c, const struct pair *database,
                          bool own_pool)
{
    char section[SECTION_MAX], pool[SECTION_MAX] = "pool *", user[BOUNCER_TEXT_MAX];
    const char *why_not = NULL;
    struct nodes_server s;
    (void)server_of(database, 0, &s);
    const int server = find_server(c, &s);
    (void)snprintf(section, sizeof(section), "database %s", database->name);
    if (strcmp(database->name, "pgbouncer") == 0 || strcmp(database->name, "tanist") == 0)
        why_not = "This name belongs to the console: use another one.";
    else if (server < 0)
        why_not = "These are too many clusters for one tanist. Run a second one for this database.";
    else if (pairs_is(&b->settings, "auth_type", "any") && !bouncer_option(database, "user", user))
        why_not =
            "With auth_type = any pgbouncer refuses a database without user=. It is left out.";
    if (why_not)
        draft_note(b->d, database->at, false, "%s", why_not);
    if (why_not || !draft_can_name(b->d, section, database->at))
        return false;
    (void)draft_set(b->d, section, "cluster", c->names[c->first[server]], database->at);
    note_servers(b, c, c->first[server], database);
    /* A pool section applies as a whole, so it begins as a copy of the common one. */
    if (strcmp(database->name, "*") != 0 && (own_pool || has_pool_options(database))) {
        (void)snprintf(pool, sizeof(pool), "pool %s.*", database->name);
        draft_copy(b->d, "pool *", pool);
    }
    take_database_options(b, database, section, pool);
    return true;
}

/* In pgbouncer an option of a user wins over that of a database. In tanist [pool DB.*] wins over
 * [pool *.USER], so each database with a pool section needs [pool DB.USER]. */
static void write_user_pools(struct bouncer *b, const struct pair *user, const char *user_pool)
{
    char database_pool[SECTION_MAX], pool[SECTION_MAX], value[BOUNCER_TEXT_MAX];
    for (const struct pair *db = b->databases.all; db < b->databases.all + b->databases.n; db++) {
        (void)snprintf(database_pool, sizeof(database_pool), "pool %s.*", db->name);
        (void)snprintf(pool, sizeof(pool), "pool %s.%s", db->name, user->name);
        if (!draft_get(b->d, database_pool, "pool_mode") ||
            (bouncer_option(db, "user", value) && strcmp(value, user->name) != 0) ||
            !draft_can_name(b->d, pool, user->at))
            continue;
        draft_copy(b->d, database_pool, pool);
        for (size_t i = 0; i < ARRAY_LEN(pool_options); i++) {
            const char *taken = draft_get(b->d, user_pool, pool_options[i].setting);
            if (taken && bouncer_option(user, pool_options[i].name, value))
                (void)draft_set(b->d, pool, pool_options[i].setting, taken, user->at);
        }
    }
}

static void take_user(struct bouncer *b, const struct pair *user)
{
    char section[SECTION_MAX], pool[SECTION_MAX], key[BOUNCER_TEXT_MAX], value[BOUNCER_TEXT_MAX];
    (void)snprintf(section, sizeof(section), "user %s", user->name);
    (void)snprintf(pool, sizeof(pool), "pool *.%s", user->name);
    if (!draft_can_name(b->d, pool, user->at))
        return;
    if (has_pool_options(user))
        draft_copy(b->d, "pool *", pool);
    for (const char *p = user->value; next_option(&p, key, value);) {
        if (strncmp(key, "max_", 4) == 0 && draft_knows(section, key))
            (void)draft_set(b->d, section, key, value, user->at);
        else if (pool_option(key))
            take_pool_option(b, pool, key, value, user->at);
        else
            note_option(b, key, value, user->at);
    }
    if (has_pool_options(user))
        write_user_pools(b, user, pool);
}

static void take_users(struct bouncer *b, int n_database_pools)
{
    int64_t n_pools = 0;
    for (int i = 0; i < b->users.n; i++) {
        n_pools += has_pool_options(&b->users.all[i]) ? n_database_pools + 1 : 0;
        if (n_pools > CONF_POOLS_MAX) {
            draft_refuse(b->d, b->users.all[i].at,
                         "the options of users and databases need more than %d pool sections",
                         CONF_POOLS_MAX);
            return;
        }
        take_user(b, &b->users.all[i]);
    }
}

void bouncer_take_databases(struct bouncer *b)
{
    const struct pair *fallback = pairs_find(&b->databases, "*");
    /* The options of the fallback become those of [pool *]; the listed databases must not get them. */
    const bool own_pools = fallback && has_pool_options(fallback);
    struct clusters c = {0};
    int n_taken = 0, n_pools = 0;
    for (int i = 0; i < b->databases.n; i++)
        add_servers(b, &c, &b->databases.all[i]);
    write_clusters(b, &c);
    nodes_failover(b->d, "manual");
    for (int i = 0; i < b->databases.n; i++) {
        const struct pair *database = &b->databases.all[i];
        if (database == fallback || !take_database(b, &c, database, own_pools))
            continue;
        n_taken++;
        n_pools += own_pools || has_pool_options(database);
    }
    if (fallback)
        n_taken += take_database(b, &c, fallback, false);
    /* Without a section [database] tanist would offer every database. */
    if (n_taken == 0)
        draft_refuse(b->d, NULL, "section [databases] has no database that tanist can serve");
    take_users(b, n_pools);
}
