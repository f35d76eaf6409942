#include "known.h"

#include <stdlib.h>
#include <string.h>

#include "replication/publish/publish.h"
#include "replication/service/query.h"
#include "proxy/pool/limits.h"
#include "proxy/context/proxy.h"

static const usec_t TIMEOUT = 2 * USEC_PER_SEC;

struct known {
    known_cb cb;
    void *arg;
};

static void on_answer(void *arg, const struct query_result *r, const struct err *e)
{
    struct known *k = arg;
    k->cb(k->arg, e->code == 0 && query_n_rows(r) == 0);
    free(k);
}

static bool has_primary(const struct proxy *p, int cluster)
{
    const struct topology *t = publish_current(p->publish, cluster);
    return t && t->writer >= 0 && t->nodes[t->writer].unreadable != READ_DOWN;
}

void known_database(struct proxy *p, const char *database, known_cb cb, void *arg)
{
    const struct database_conf *d = config_database(p->conf, database);
    const int cluster = d ? config_database_cluster(p->conf, d) : -1;
    struct err e = {0};
    const bool console = strcmp(database, "tanist") == 0 || strcmp(database, "pgbouncer") == 0;
    /* What is not configured either is refused by the command itself; and where servers are there is a database. */
    struct known *k =
        d && !console && has_primary(p, cluster) && limits_servers(p->limits, database) == 0
            ? malloc(sizeof(*k))
            : NULL;
    if (!k) {
        cb(arg, false);
        return;
    }
    *k = (struct known){cb, arg};
    const struct query_spec spec = {
        .cluster = cluster,
        .sql = "SELECT FROM pg_catalog.pg_database WHERE datname = $1",
        .params = {d->dbname[0] ? d->dbname : database},
        .n_params = 1,
        .timeout = TIMEOUT,
    };
    if (manager_query(p->manager, &spec, on_answer, k, &e) == 0)
        return;
    free(k);
    cb(arg, false);
}
