#include "tls_renewal.h"

#include <stdio.h>

#include "replication/base/log.h"
#include "replication/base/str.h"
#include "proxy/context/proxy.h"
#include "proxy/http/http.h"
#include "proxy/net/certificates.h"
#include "proxy/net/node_tls.h"
#include "proxy/net/tls.h"
#include "listener.h"
#include "node_certificates.h"

static void log_renewal(int rc, const char *section, const struct err *e)
{
    if (rc > 0)
        LOG_AT(LOG_NOTICE, "tls.renewed", LOG_KV({"section", section}),
               "TLS files have changed; new connections use them");
    if (rc < 0)
        LOG_AT(
            LOG_ERROR, "tls.failed", LOG_KV({"section", section}),
            "%s; the old files stay in service until the new ones are complete and belong together",
            e->text);
}

static void renew_section(struct tls_ctx *ctx, const char *section)
{
    struct err e = {0};
    log_renewal(ctx ? tls_ctx_renew(ctx, &e) : 0, section, &e);
}

/* Clusters may share a context, which must be checked only once in a tick. */
static void renew_node_contexts(const struct proxy *p)
{
    for (int i = 0; i < p->conf->repl.n_clusters; i++) {
        struct tls_ctx *ctx = node_tls_context(p->node_tls, i);
        int first = 0;
        while (node_tls_context(p->node_tls, first) != ctx)
            first++;
        if (first == i)
            renew_section(ctx, "server_tls");
    }
}

/* One line a day for each file. */
static void warn_of_end(struct certificate *c, usec_t wall)
{
    static const usec_t AGAIN = 86400 * USEC_PER_SEC;
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    if (wall - c->warned_at < AGAIN || !certificates_warn(c, wall, &b))
        return;
    c->warned_at = wall;
    LOG_AT(LOG_WARNING, "tls.expiring", LOG_KV({"section", c->section}, {"setting", c->setting}),
           "%s", text);
}

void tls_renewal_tick(struct proxy *p)
{
    struct certificate_contexts contexts = {.nodes = p->node_tls,
                                            .server = node_tls_context(p->node_tls, 0)};
    const usec_t wall = clock_wall();
    for (int i = 0; i < p->conf->n_listens; i++) {
        char section[sizeof("listen ") + CONF_NAME_MAX];
        snprintf(section, sizeof(section), "listen %s", p->conf->listens[i].name);
        renew_section(listeners_tls(p->listeners, i), section);
        contexts.listeners[i] = listeners_tls(p->listeners, i);
    }
    renew_node_contexts(p);
    struct err e = {};
    log_renewal(http_renew_tls(p->http, &e), "http", &e);
    contexts.https_is_behind = !http_tls_is_current(p->http);
    certificates_update(p->certificates, p->conf, &contexts, wall);
    node_certificates_tick(p);
    for (int i = 0; i < p->certificates->n; i++)
        warn_of_end(&p->certificates->files[i], wall);
}
