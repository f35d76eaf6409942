/* The watches of the etcd client, one for each cluster. */
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "etcd_private.h"
#include "etcd_text.h"

enum { WATCH_PAUSE_MIN_MS = 100, WATCH_PAUSE_MAX_MS = 5000 };

struct watch {
    struct list_node node;
    struct etcd *etcd;
    struct etcd_call *call; /* NULL: closed until open_at */
    char cluster[TOPO_NAME_MAX];
    int endpoint;
    uint64_t open_at; /* ms of the loop */
    uint64_t pause;
    kv_watch_cb on_change;
    void *arg;
};

static void on_reopen(uv_timer_t *t);

/* One timer for the watch that is due first. */
static void schedule_watches(struct etcd *s)
{
    const uint64_t now = uv_now(s->reopen.loop);
    uint64_t first = UINT64_MAX;
    LIST_FOR_EACH (at, &s->watches) {
        const struct watch *b = LIST_ENTRY(at, struct watch, node);
        if (!b->call && b->open_at < first)
            first = b->open_at;
    }
    if (first == UINT64_MAX)
        uv_timer_stop(&s->reopen);
    else
        uv_timer_start(&s->reopen, on_reopen, first > now ? first - now : 0, 0);
}

static void watch_close(struct watch *b, uint64_t pause)
{
    if (b->call)
        etcd_http_cancel(b->call);
    b->call = NULL;
    b->open_at = uv_now(b->etcd->reopen.loop) + pause;
    schedule_watches(b->etcd);
}

/* The reason is left to the next transaction, whose error says more. */
static void watch_failed(struct watch *b)
{
    const uint64_t pause = b->pause;
    b->pause = pause * 2 < WATCH_PAUSE_MAX_MS ? pause * 2 : WATCH_PAUSE_MAX_MS;
    watch_close(b, pause);
    etcd_leave_endpoint(b->etcd, b->endpoint);
}

static void on_watch_line(void *arg, const char *line, size_t n)
{
    struct watch *b = arg;
    struct etcd_failure f;
    if (etcd_text_watched(line, n, &f)) {
        b->pause = WATCH_PAUSE_MIN_MS;
        struct kv_answer written;
        char *memory = etcd_text_written(line, n, b->etcd->conf.prefix, b->cluster, &written);
        b->on_change(b->arg, memory ? &written : NULL);
        free(memory);
    } else {
        watch_failed(b);
    }
}

static void on_watch_end(void *arg, const struct etcd_http_end *end)
{
    struct watch *b = arg;
    (void)end;
    b->call = NULL;
    watch_failed(b);
}

static void watch_open(struct watch *b)
{
    struct etcd *s = b->etcd;
    if (s->login == LOGIN_WANTED) { /* transactions see to it */
        watch_close(b, WATCH_PAUSE_MIN_MS);
        return;
    }
    b->endpoint = s->at;
    struct etcd_post p = {.body = etcd_text_watch(s->conf.prefix, b->cluster),
                          .on_line = on_watch_line,
                          .on_end = on_watch_end,
                          .arg = b};
    b->call = etcd_send(s, s->at, "/v3/watch", &p);
}

static void on_reopen(uv_timer_t *t)
{
    struct etcd *s = t->data;
    const uint64_t now = uv_now(t->loop);
    LIST_FOR_EACH (at, &s->watches) {
        struct watch *b = LIST_ENTRY(at, struct watch, node);
        if (!b->call && b->open_at <= now)
            watch_open(b);
    }
    schedule_watches(s);
}

void etcd_watch(struct etcd *s, const char *cluster, kv_watch_cb on_change, void *arg)
{
    BUG_ON(s->closing);
    struct watch *b = calloc(1, sizeof(*b));
    BUG_ON(!b || !str_copy(b->cluster, sizeof(b->cluster), cluster));
    b->etcd = s;
    b->pause = WATCH_PAUSE_MIN_MS;
    b->on_change = on_change;
    b->arg = arg;
    list_push_back(&s->watches, &b->node);
    watch_close(b, 0);
}

void etcd_watch_move_all(struct etcd *s)
{
    LIST_FOR_EACH (at, &s->watches) {
        struct watch *b = LIST_ENTRY(at, struct watch, node);
        if (b->call && b->endpoint != s->at)
            watch_close(b, 0);
    }
}

void etcd_watch_reopen_all(struct etcd *s)
{
    LIST_FOR_EACH (at, &s->watches) {
        watch_close(LIST_ENTRY(at, struct watch, node), 0);
    }
}

void etcd_watch_free_all(struct etcd *s)
{
    LIST_FOR_EACH (at, &s->watches) {
        free(LIST_ENTRY(at, struct watch, node));
    }
    list_init(&s->watches);
}
