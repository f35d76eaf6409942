#include "cancel.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "replication/base/log.h"
#include "lease.h"
#include "pool.h"
#include "server.h"
#include "proxy/net/oneshot.h"
#include "proxy/wire/startup.h"
#include "proxy/context/worker.h"

enum { CANCEL_TIMEOUT_MS = 10000 };

/* The postmaster closes the connection once the signal is sent. */
struct cancel {
    struct oneshot oneshot;
    struct list_node node; /* in the worker's list */
    struct worker *w;
    struct server *s; /* its cancels count holds it back; NULL once it was closed */
};

static void on_closed(struct oneshot *c)
{
    free(CONTAINER_OF(c, struct cancel, oneshot));
}

static void on_end(struct oneshot *c, const struct err *why)
{
    struct cancel *k = CONTAINER_OF(c, struct cancel, oneshot);
    struct server *s = k->s;
    (void)why;
    list_remove(&k->w->pools.cancels, &k->node);
    if (!s || --s->cancels > 0)
        return;
    if (s->state == SERVER_CANCELING)
        pool_release(s->pool, s);
    else if (s->state == SERVER_CLEANING)
        server_clean_step(s);
    else if (s->lease)
        s->lease->ops->writable(s->lease, s); /* its next batch was held back */
}

void cancel_forget(struct server *s)
{
    if (s->cancels == 0)
        return;
    LIST_FOR_EACH (n, &s->w->pools.cancels) {
        struct cancel *k = LIST_ENTRY(n, struct cancel, node);
        if (k->s == s)
            k->s = NULL;
    }
    s->cancels = 0;
}

void cancel_end_all(struct worker *w)
{
    while (!list_empty(&w->pools.cancels)) {
        struct cancel *k = LIST_ENTRY(list_first(&w->pools.cancels), struct cancel, node);
        k->s = NULL;
        oneshot_end(&k->oneshot);
    }
}

void cancel_server(struct server *s)
{
    struct sockaddr_storage addr;
    struct err e;
    const socklen_t n = server_address(s->pool, &addr);
    struct cancel *k = n ? calloc(1, sizeof(*k)) : NULL;
    s->cancel_sent_at = worker_now();
    if (!k || s->key_len == 0) {
        free(k);
        return;
    }
    *k = (struct cancel){.w = s->w, .s = s};
    k->oneshot.timeout_ms = CANCEL_TIMEOUT_MS;
    k->oneshot.on_end = on_end;
    k->oneshot.on_closed = on_closed;
    k->oneshot.message = writer_of(k->oneshot.bytes, sizeof(k->oneshot.bytes));
    startup_write_cancel(&k->oneshot.message, s->pid, s->key, s->key_len);
    if (oneshot_start(&k->oneshot, &s->w->loop, (const struct sockaddr *)&addr, n, &e) < 0) {
        log_warning("cancel.failed", "cannot reach node %s: %s", s->pool->name, e.text);
        free(k);
        return;
    }
    s->cancels++;
    list_push_back(&s->w->pools.cancels, &k->node);
}
