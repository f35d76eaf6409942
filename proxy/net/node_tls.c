#include "node_tls.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "replication/pg/monitor_tls.h"
#include "tls.h"

static_assert((int)TLS_OFF == SSLMODE_DISABLE && (int)TLS_VERIFY_FULL == SSLMODE_VERIFY_FULL);

struct node_tls {
    _Atomic uint32_t refs;
    struct {
        enum tls_mode mode;
        struct tls_ctx *ctx;
    } clusters[REPL_CLUSTERS_MAX];
};

/* `own` is the context of [server_tls] alone. It serves unless `monitor` insists on TLS. */
static int add_cluster(struct node_tls *t, const struct config *conf, int i, struct tls_ctx *own,
                       struct err *e)
{
    const struct server_tls_conf *s = &conf->server_tls;
    struct monitor_tls floor;
    if (monitor_tls_read(conf->repl.clusters[i].monitor, &floor, e) != 0)
        return e->code;
    const bool binds = s->mode < TLS_REQUIRE && s->channel_binding == BINDING_REQUIRE;
    t->clusters[i].mode = binds ? TLS_REQUIRE : (enum tls_mode)s->mode;
    if (floor.mode < SSLMODE_REQUIRE) {
        tls_ctx_ref(own);
        t->clusters[i].ctx = own;
        return 0;
    }
    if ((enum tls_mode)floor.mode > t->clusters[i].mode)
        t->clusters[i].mode = (enum tls_mode)floor.mode;
    return tls_ctx_server_above(&conf->server_tls, &floor, &t->clusters[i].ctx, e);
}

int node_tls_new(const struct config *conf, struct node_tls **out, struct err *e)
{
    struct tls_ctx *own = NULL;
    struct node_tls *t = calloc(1, sizeof(*t));
    *out = NULL;
    if (!t)
        return err_set(e, ERR_NOMEM, "no memory for a TLS context");
    atomic_init(&t->refs, 1);
    int rc = tls_ctx_server(&conf->server_tls, &own, e) == 0 ? 0 : err_wrap(e, "[server_tls]");
    for (int i = 0; rc == 0 && i < conf->repl.n_clusters; i++)
        if (add_cluster(t, conf, i, own, e) != 0)
            rc = err_wrap(e, "monitor of [cluster %s]", conf->repl.clusters[i].name);
    tls_ctx_unref(own);
    if (rc == 0)
        *out = t;
    else
        node_tls_unref(t);
    return rc;
}

void node_tls_ref(struct node_tls *t)
{
    atomic_fetch_add_explicit(&t->refs, 1, memory_order_relaxed);
}

void node_tls_unref(struct node_tls *t)
{
    if (!t || atomic_fetch_sub_explicit(&t->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        tls_ctx_unref(t->clusters[i].ctx);
    free(t);
}

enum tls_mode node_tls_mode(const struct node_tls *t, int cluster, const char *host)
{
    return host[0] == '/' ? TLS_OFF : t->clusters[cluster].mode;
}

struct tls_ctx *node_tls_context(const struct node_tls *t, int cluster)
{
    return t->clusters[cluster].ctx;
}
