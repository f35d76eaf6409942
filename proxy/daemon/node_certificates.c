#include "node_certificates.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/proxy.h"
#include "proxy/net/certificates.h"
#include "proxy/net/node_tls.h"
#include "proxy/net/oneshot.h"

enum { TIMEOUT_MS = 5000 };

struct node_look {
    struct oneshot oneshot;
    struct certificates *list;
    /* A reload may change the list and the configuration meanwhile. */
    struct certificate asked;
    char host[sizeof((struct node_conf){0}.host)];
    struct node_tls *tls;
};

/* After a failure, the entry keeps the certificate that was seen last. */
static void on_end(struct oneshot *o, const struct err *why)
{
    const struct node_look *look = CONTAINER_OF(o, struct node_look, oneshot);
    (void)why;
    look->list->look = NULL;
    for (struct certificate *c = look->list->files; c < look->list->files + look->list->n; c++) {
        if (!o->presented.ends_at || strcmp(c->section, look->asked.section) != 0 ||
            strcmp(c->path, look->asked.path) != 0)
            continue;
        if (c->expiry.ends_at != o->presented.ends_at)
            c->warned_at = 0;
        c->expiry = o->presented;
    }
}

static void on_closed(struct oneshot *o)
{
    struct node_look *look = CONTAINER_OF(o, struct node_look, oneshot);
    node_tls_unref(look->tls);
    free(look);
}

static void begin_look(struct proxy *p, const struct certificate *c)
{
    const struct node_conf *node = &p->conf->repl.nodes[c->node];
    struct node_look *look = calloc(1, sizeof(*look));
    struct err ignored = {0};
    char port[16];
    if (!look)
        return;
    *look = (struct node_look){.list = p->certificates, .asked = *c, .tls = p->node_tls};
    node_tls_ref(look->tls);
    memcpy(look->host, node->host, sizeof(look->host));
    (void)snprintf(port, sizeof(port), "%d", (int)node->port);
    look->oneshot = (struct oneshot){
        .timeout_ms = TIMEOUT_MS,
        .tls = node_tls_context(look->tls, repl_conf_cluster_index(&p->conf->repl, node->cluster)),
        .tls_host = look->host,
        .on_end = on_end,
        .on_closed = on_closed};
    if (oneshot_start_by_name(&look->oneshot, &p->loop, look->host, port, &ignored) == 0)
        p->certificates->look = &look->oneshot;
    else
        on_closed(&look->oneshot);
}

void node_certificates_tick(struct proxy *p)
{
    struct certificates *list = p->certificates;
    struct certificate *oldest = NULL;
    const usec_t wall = clock_wall();
    if (list->look || p->stopping)
        return;
    for (struct certificate *c = list->files; c < list->files + list->n; c++)
        if (certificates_needs_look(c, wall) && (!oldest || c->read_at < oldest->read_at))
            oldest = c;
    if (!oldest)
        return;
    oldest->read_at = wall;
    begin_look(p, oldest);
}

void node_certificates_close(struct proxy *p)
{
    if (p->certificates && p->certificates->look)
        oneshot_end(p->certificates->look);
}
