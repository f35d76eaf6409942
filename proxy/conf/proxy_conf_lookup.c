/* Which settings count for a database and its user. */
#include "proxy_conf.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/map.h"

const struct database_conf *config_database(const struct config *c, const char *database)
{
    int i = map_get(c->database_names, database, strlen(database));
    if (i < 0)
        i = map_get(c->database_names, "*", 1);
    return i < 0 ? NULL : &c->databases[i];
}

const struct database_conf *config_login_database(const struct config *c, const char *database,
                                                  bool physical_replication)
{
    const struct database_conf *db = config_database(c, database);
    return !db && physical_replication && c->n_databases > 0 ? &c->databases[0] : db;
}

int config_database_cluster(const struct config *c, const struct database_conf *d)
{
    int i = repl_conf_cluster_index(&c->repl, d->cluster);
    BUG_ON(i < 0); /* config_check made sure */
    return i;
}

/* The index of [pool DATABASE.USER]. Whole names are compared, so a dot inside one needs no quoting. */
static int config_pool_rule(const struct config *c, const char *database, const char *user)
{
    char name[2 * CONF_NAME_MAX];
    const int n = snprintf(name, sizeof name, "%s.%s", database, user);
    return n < (int)sizeof name ? map_get(c->pool_names, name, (size_t)n) : MAP_ABSENT;
}

const struct pool_conf *config_pool(const struct config *c, const char *database, const char *user)
{
    int i = config_pool_rule(c, database, user);
    if (i < 0)
        i = config_pool_rule(c, database, "*");
    if (i < 0)
        i = config_pool_rule(c, "*", user);
    if (i < 0)
        i = map_get(c->pool_names, "*", 1);
    BUG_ON(i < 0); /* [pool *] always exists */
    return &c->pools[i];
}

const struct conf_setting *config_setting(struct slice kind, const char *name,
                                          const struct conf_section **section)
{
    int n;
    const struct conf_section *s = config_sections(&n);
    for (const struct conf_section *end = s + n; s < end; s++)
        for (int i = 0; slice_eq(kind, s->kind) && i < s->n_settings; i++)
            if (strcmp(s->settings[i].name, name) == 0) {
                if (section)
                    *section = s;
                return &s->settings[i];
            }
    return NULL;
}

static int config_limit(int64_t own, int64_t common)
{
    return (int)(own >= 0 ? own : common);
}

int config_max_db_connections(const struct config *c, const char *database)
{
    const struct database_conf *d = config_database(c, database);
    return config_limit(d ? d->max_db_connections : -1, c->tanist.max_db_connections);
}

int config_max_user_connections(const struct config *c, const char *user)
{
    const int i = map_get(c->user_names, user, strlen(user));
    return config_limit(i < 0 ? -1 : c->users[i].max_user_connections,
                        c->tanist.max_user_connections);
}

int config_max_db_clients(const struct config *c, const char *database)
{
    const struct database_conf *d = config_database(c, database);
    return config_limit(d ? d->max_db_client_connections : -1, c->tanist.max_db_client_connections);
}

int config_max_user_clients(const struct config *c, const char *user)
{
    const int i = map_get(c->user_names, user, strlen(user));
    return config_limit(i < 0 ? -1 : c->users[i].max_user_client_connections,
                        c->tanist.max_user_client_connections);
}

bool config_list_has(const char *list, const char *name)
{
    return str_list_index(list, name) >= 0 || str_list_index(list, "*") >= 0;
}

void config_control_dir(const struct config *c, char *out, size_t cap)
{
    (void)str_copy(out, cap, c->tanist.state_dir);
}

static void config_read_apply(struct read_rules *r, const struct read_conf *own)
{
    if (own->consistency > 1)
        r->level = (enum consistency)(own->consistency - 1);
    if (own->transaction_reads > 1)
        r->transaction_reads = (enum transaction_reads)(own->transaction_reads - 1);
    if (own->freshness_wait >= 0)
        r->freshness_wait = own->freshness_wait;
    if (own->max_lag >= 0)
        r->max_lag = own->max_lag;
    if (own->max_lag_bytes != UINT64_MAX)
        r->max_lag_bytes = own->max_lag_bytes;
}

/* A node without a zone is in none. */
bool config_allows_zone(const struct read_rules *r, const char *zone)
{
    for (size_t i = 0; i < ARRAY_LEN(r->allow_zones); i++)
        if (r->allow_zones[i][0] && !(zone[0] && config_list_has(r->allow_zones[i], zone)))
            return false;
    return true;
}

struct read_rules config_read_rules(const struct config *c, const char *database, const char *user)
{
    const struct lag_conf *lag = &c->repl.lag;
    struct read_rules r = {.level = (enum consistency)c->routing.consistency,
                           .transaction_reads =
                               (enum transaction_reads)c->routing.transaction_reads,
                           .freshness_wait = c->routing.freshness_wait,
                           .max_lag = lag->max_lag,
                           .max_lag_bytes = lag->max_lag_bytes,
                           .lag_resume = (int)lag->lag_resume,
                           .allow_zones = {c->routing.allow_zones, "", ""}};
    const struct database_conf *d = config_database(c, database);
    if (d) {
        config_read_apply(&r, &d->read);
        r.allow_zones[1] = d->read.allow_zones;
    }
    const struct read_conf *own = &config_pool(c, database, user)->read;
    config_read_apply(&r, own);
    r.allow_zones[2] = own->allow_zones;
    r.own_lag = r.max_lag != lag->max_lag || r.max_lag_bytes != lag->max_lag_bytes;
    return r;
}
