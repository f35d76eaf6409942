#include "name_watch.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf_discover.h"

static const usec_t LOOKUP_INTERVAL = USEC_PER_SEC;
/* A silent name server must not keep a configured primary from serving. */
static const usec_t FIRST_LOOKUP_MAX = 3 * USEC_PER_SEC;

static void on_name_answer(void *arg, const struct resolver_answer *answer)
{
    struct name_watch *w = arg;
    const char *addrs[RESOLVER_ADDRS_MAX];
    if (answer->error && !w->failure_logged)
        LOG_AT(LOG_WARNING, "node.unresolved",
               LOG_KV({"cluster", w->conf.cluster}, {"node", w->conf.name}),
               "cannot resolve host name \"%s\", keeping the nodes that answer: %s", w->conf.host,
               answer->error);
    w->failure_logged = answer->error != NULL;
    w->awaited_until = 0;
    for (int i = 0; i < answer->n; i++)
        addrs[i] = answer->addrs[i];
    if (!answer->error)
        discovery_answer(&w->discovery, addrs, answer->n, clock_now(w->clock));
    w->events.on_lookup(w->events.arg);
}

bool name_watch_tick(struct name_watch *w)
{
    const usec_t now = clock_now(w->clock);
    const bool due = !w->lookup_started_at || now - w->lookup_started_at >= LOOKUP_INTERVAL;
    if (due && !resolver_busy(&w->resolver)) {
        w->lookup_started_at = now;
        resolver_start(&w->resolver, w->conf.host);
    }
    return now < w->awaited_until;
}

bool name_watch_node_conf(const struct name_watch *w, const char *node, struct node_conf *out)
{
    const char *addr = discovery_address(w->conf.name, node);
    if (addr)
        repl_conf_found_node(&w->conf, addr, out);
    return addr != NULL;
}

void name_watch_drained(struct name_watch *w, const char *node)
{
    struct found *e = discovery_recall(&w->discovery, node, clock_now(w->clock));
    if (e)
        e->drained = true;
}

void name_watch_configure(struct name_watch *w, const struct node_conf *conf)
{
    BUG_ON(!conf->discover || strcmp(conf->name, w->discovery.section) != 0);
    if (strcmp(conf->host, w->conf.host) != 0) {
        resolver_cancel(&w->resolver);
        w->lookup_started_at = 0;
        w->discovery.answered = w->failure_logged = false;
    }
    w->conf = *conf;
    w->discovery.port = (uint16_t)conf->port;
}

struct name_watch *name_watch_new(uv_loop_t *loop, const struct clock *clock,
                                  const struct node_conf *conf,
                                  const struct name_watch_events *events)
{
    struct name_watch *w = calloc(1, sizeof(*w));
    BUG_ON(!w);
    w->clock = clock;
    w->events = *events;
    w->awaited_until = clock_now(clock) + FIRST_LOOKUP_MAX;
    str_copy(w->discovery.section, sizeof(w->discovery.section), conf->name);
    resolver_init(&w->resolver, loop, on_name_answer, w);
    name_watch_configure(w, conf);
    return w;
}

static void on_watch_closed(void *arg)
{
    struct name_watch *w = arg;
    const struct name_watch_events events = w->events;
    free(w);
    events.on_closed(events.arg);
}

void name_watch_close(struct name_watch *w)
{
    resolver_close(&w->resolver, on_watch_closed);
}
