#include "configs.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/conf/proxy_conf.h"
#include "fake_node.h"

enum { SETS_MAX = 64, TEXT_MAX = 2048 };

/* Settings as for --set, with semicolons between them. */
#define COMMON                                                                           \
    "tanist.workers=1;tanist.state_dir=/nonexistent;tanist.log_level=debug;"             \
    "server_tls.mode=off;auth.method=trust;cluster main.monitor=dbname=postgres;"        \
    "node pg0.host=/nonexistent;node pg0.port=1;node pg1.host=/nonexistent;"             \
    "node pg1.port=2;node pg2.host=/nonexistent;node pg2.port=3;node pg2.group=reports;" \
    "database *.cluster=main;routing.wal_stream=off;"

static const struct {
    const char *name, *sets;
} variants[] = {
    {"default", ""},
    {"small", "tanist.workers=2;tanist.max_db_connections=2;tanist.max_user_client_connections=4;"
              "tanist.max_prepared_memory=1MB;pool *.pool_size=1;pool *.reserve_pool_size=1;"
              "pool *.max_prepared_statements=2"},
    {"timeouts", "tanist.log_routes=on;tanist.log_connections=on;pool *.query_timeout=2s;"
                 "pool *.transaction_timeout=8s;pool *.idle_transaction_timeout=4s;"
                 "pool *.client_idle_timeout=20s;pool *.server_lifetime=30s;pool *.min_pool_size=1;"
                 "pool *.server_idle_timeout=10s;pool *.log_slower_than=1ms;pool *.log_values=on"},
    {"session", "pool *.pool_mode=session;pool *.pool_size=2;routing.balance_by=session"},
    {"statement", "pool *.pool_mode=statement;pool *.server_reset_query_always=on;"
                  "routing.consistency=global;routing.when_no_replica=wait"},
    {"home", "pool *.backend_pid=server;pool *.pool_size=2;database *.dbname=db;"
             "database *.user=owner;database *.password=" FAKE_PASSWORD},
    {"replay", "failover.transaction_replay=on;failover.synchronous=quorum;"
               "routing.consistency=session"},
    {"shared", "pool *.pool_size=1;routing.consistency=eventual"},
    {"rules", "rule slow.user=slow;rule slow.groups=reports;rule slow.max_in_flight=1;"
              "rule slow.query_timeout=1s;rule slow.max_in_flight_wait=2s;"
              "rule barred.application_name=barred;rule barred.refuse=no"},
    {"capped", "tanist.workers=2;node pg1.max_in_flight=1;node pg2.max_in_flight=1;"
               "routing.when_no_replica=wait"},
    {"full", "tanist.max_client_conn=2"},
    {"hba", "auth.method=scram-sha-256;auth.auth_hba=server"},
    {"server", "tanist.workers=2;auth.method=server"},
    {"scram", "auth.method=scram-sha-256"},
    {"md5", "auth.method=md5"},
    {"password", "auth.method=password"},
};

static struct config *load_variant(const char *own)
{
    static struct conf_diags diags;
    char text[TEXT_MAX];
    const char *sets[SETS_MAX];
    struct conf_source source = {.sets = sets};
    struct config *c = NULL;
    BUG_ON((size_t)snprintf(text, sizeof(text), COMMON "%s", own) >= sizeof(text));
    for (char *rest = text; rest && *rest && source.n_sets < SETS_MAX;)
        sets[source.n_sets++] = strsep(&rest, ";");
    diags = (struct conf_diags){0};
    const int rc = config_load(&source, NULL, &c, &diags);
    for (int i = 0; rc != 0 && i < diags.n; i++)
        fprintf(stderr, "%s\n", diags.d[i].text);
    BUG_ON(rc != 0);
    return c;
}

struct config *configs_find(struct slice name)
{
    static struct config *loaded[ARRAY_LEN(variants)];
    size_t found = 0;
    for (size_t i = 0; i < ARRAY_LEN(variants); i++)
        if (slice_eq(name, variants[i].name))
            found = i;
    if (!loaded[found])
        loaded[found] = load_variant(variants[found].sets);
    return loaded[found];
}
