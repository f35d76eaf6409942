#include "metadata.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/core/hba/hba.h"
#include "last_commits.h"
#include "lookup_sources.h"
#include "peer_query.h"
#include "read_functions.h"

struct metadata *metadata_new(struct proxy *p, const struct metadata_ops *ops)
{
    struct metadata *m = calloc(1, sizeof(*m));
    if (!m)
        return NULL;
    m->last_commits = last_commits_new(catalogs_follow_stream);
    if (m->last_commits)
        m->host_threads = host_threads_new();
    if (!m->host_threads || !login_cache_start(&m->logins, p, login_sources, roles_terms)) {
        last_commits_free(m->last_commits);
        free(m);
        return NULL;
    }
    m->ops = ops;
    m->peer_sessions = peer_query_new(p);
    BUG_ON(!m->peer_sessions);
    for (int i = 0; i < WATCH_NR; i++)
        watch_set_start(&m->watches[i], p, &watch_table[i]);
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        roles_init(&m->roles[i], &m->watches[WATCH_ROLES].of_cluster[i]);
    watch_set_restart(&m->watches[WATCH_HBA], 0);
    return m;
}

void metadata_configure(struct proxy *p)
{
    verifiers_configure(p);
    wal_streams_configure(p);
    catalogs_configure(p);
    read_functions_check_all(p);
    watch_set_restart(metadata_watches(p, WATCH_HBA), 0);
}

void metadata_close(struct proxy *p)
{
    BUG_ON(!p->stopping);
    for (int i = 0; i < WATCH_NR; i++)
        watch_set_close(&p->metadata->watches[i]);
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        roles_close(&p->metadata->roles[i]);
    peer_query_close(p->metadata->peer_sessions);
    wal_streams_close(p);
    login_cache_close(&p->metadata->logins);
    host_threads_abandon(p->metadata->host_threads);
}

void metadata_free(struct metadata *m)
{
    catalogs_fini(&m->catalogs);
    last_commits_free(m->last_commits);
    free(m->peer_sessions);
    login_cache_fini(&m->logins);
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        roles_fini(&m->roles[i]);
        server_hba_reset(&m->hba[i]);
        for (int w = 0; w < PROXY_WORKERS_MAX; w++)
            hba_unref(m->copies[w][i].hba.rules);
    }
    free(m);
}
