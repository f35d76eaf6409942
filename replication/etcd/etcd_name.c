#include "etcd_name.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* The time between two lookups: while requests fail, and while they succeed. */
enum { LOOKUP_GAP_MIN_MS = 1000, LOOKUP_GAP_MAX_MS = 60000 };

static void on_name_answer(void *arg, const struct resolver_answer *answer)
{
    struct etcd_name *n = arg;
    struct strbuf b;
    n->answered_at = uv_now(n->resolver.wake.loop);
    n->suspect = false;
    if (answer->error) {
        n->error = answer->error;
        return;
    }
    strbuf_init(&b, n->addresses, sizeof(n->addresses));
    for (int i = 0; i < answer->n; i++) {
        const bool ipv6 = strchr(answer->addrs[i], ':') != NULL;
        strbuf_addf(&b, "%s%s%s%s", i ? "," : "", ipv6 ? "[" : "", answer->addrs[i],
                    ipv6 ? "]" : "");
    }
    BUG_ON(b.truncated);
    n->on_known(n->arg);
}

void etcd_name_init(struct etcd_name *n, uv_loop_t *loop, const char *host,
                    void (*on_known)(void *arg), void *arg)
{
    *n = (struct etcd_name){
        .error = "the name server has not answered yet", .on_known = on_known, .arg = arg};
    BUG_ON(!str_copy(n->host, sizeof(n->host), host));
    resolver_init(&n->resolver, loop, on_name_answer, n);
}

void etcd_name_refresh(struct etcd_name *n)
{
    const uint64_t gap = n->suspect || !n->addresses[0] ? LOOKUP_GAP_MIN_MS : LOOKUP_GAP_MAX_MS;
    const bool due = !n->answered_at || uv_now(n->resolver.wake.loop) - n->answered_at >= gap;
    if (due && !resolver_busy(&n->resolver))
        resolver_start(&n->resolver, n->host);
}

static void on_resolver_closed(void *arg)
{
    const struct etcd_name *n = arg;
    n->on_closed(n->arg);
}

void etcd_name_close(struct etcd_name *n, void (*on_closed)(void *arg))
{
    n->on_closed = on_closed;
    resolver_close(&n->resolver, on_resolver_closed);
}
