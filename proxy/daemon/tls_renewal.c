#include "tls_renewal.h"

#include <stdio.h>

#include "replication/base/log.h"
#include "proxy/context/proxy.h"
#include "proxy/net/tls.h"
#include "listener.h"

static void renew_section(struct tls_ctx *ctx, const char *section)
{
    struct err e = {0};
    const int rc = ctx ? tls_ctx_renew(ctx, &e) : 0;
    if (rc > 0)
        LOG_AT(LOG_NOTICE, "tls.renewed", LOG_KV({"section", section}),
               "TLS files have changed; new connections use them");
    if (rc < 0)
        LOG_AT(
            LOG_ERROR, "tls.failed", LOG_KV({"section", section}),
            "%s; the old files stay in service until the new ones are complete and belong together",
            e.text);
}

void tls_renewal_tick(struct proxy *p)
{
    for (int i = 0; i < p->conf->n_listens; i++) {
        char section[sizeof("listen ") + CONF_NAME_MAX];
        snprintf(section, sizeof(section), "listen %s", p->conf->listens[i].name);
        renew_section(listeners_tls(p->listeners, i), section);
    }
    renew_section(p->server_tls, "server_tls");
}
