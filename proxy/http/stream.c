#include "stream.h"

#include <inttypes.h>
#include <stdlib.h>

#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/service/status.h"
#include "http_private.h"

enum { TICK_MS = 200, HEARTBEAT_TICKS = 75 };

struct stream {
    struct list_node node;
    struct streams *of;
    struct httpd_request *r;
    int64_t seen; /* id of the last event sent */
};

static int64_t stream_id(const struct table *t, int row)
{
    return table_number(t, row, table_n_cols(t) - 1);
}

/* t: events, oldest first; with their ids in the last column. */
static void stream_send(struct stream *s, const struct table *t)
{
    struct outbuf b = {0};
    for (int row = 0; row < table_n_rows(t); row++) {
        const int64_t id = stream_id(t, row);
        if (id <= s->seen)
            continue;
        s->seen = id;
        outbuf_addf(&b, "id: %" PRId64 "\ndata: ", id);
        reply_row(&b, t, row);
        outbuf_adds(&b, "\n\n");
    }
    if (b.n && !b.failed)
        httpd_send(s->r, b.p, b.n);
    outbuf_fini(&b);
}

static void streams_send(struct streams *all)
{
    int64_t oldest = INT64_MAX;
    LIST_FOR_EACH (n, &all->all) {
        const struct stream *s = LIST_ENTRY(n, struct stream, node);
        oldest = s->seen < oldest ? s->seen : oldest;
    }
    if (status_last_event(all->manager) <= oldest)
        return;
    struct table *t = status_events_after(all->manager, oldest);
    LIST_FOR_EACH (n, &all->all)
        if (t)
            stream_send(LIST_ENTRY(n, struct stream, node), t);
    table_free(t);
}

/* A client that has gone is found out by sending something. */
static void streams_heartbeat(struct streams *all)
{
    static const char comment[] = ":\n\n";
    if (++all->idle_ticks < HEARTBEAT_TICKS)
        return;
    all->idle_ticks = 0;
    LIST_FOR_EACH (n, &all->all)
        httpd_send(LIST_ENTRY(n, struct stream, node)->r, comment, sizeof comment - 1);
}

static void streams_on_tick(uv_timer_t *t)
{
    struct streams *all = CONTAINER_OF(t, struct streams, tick);
    streams_send(all);
    streams_heartbeat(all);
}

static void stream_on_closed(void *arg)
{
    struct stream *s = arg;
    list_remove(&s->of->all, &s->node);
    if (list_empty(&s->of->all))
        uv_timer_stop(&s->of->tick);
    free(s);
}

void streams_init(struct streams *s, uv_loop_t *loop, struct manager *m)
{
    s->manager = m;
    list_init(&s->all);
    uv_timer_init(loop, &s->tick);
}

/* A browser names the last event it has seen when it comes back; the argument is for the first time. */
static int64_t stream_begin(const struct streams *all, const struct httpd_request *r)
{
    const char *last = httpd_header(r, "Last-Event-ID");
    const char *after = last ? last : httpd_argument(r, "after");
    int64_t id;
    return after && str_to_i64(after, &id) && id >= 0 ? id : status_last_event(all->manager);
}

void streams_open(struct streams *all, const struct exchange *x)
{
    static const char hello[] = "retry: 2000\n\n";
    struct stream *s = all->all.count < STREAMS_MAX ? calloc(1, sizeof *s) : NULL;
    if (!s) {
        reply_error(x->r, &(struct reply_error){.status = 503,
                                                .error = "too many clients follow the events",
                                                .hint = "Close one, or ask /api/v1/events."});
        return;
    }
    *s = (struct stream){.of = all, .r = x->r, .seen = stream_begin(all, x->r)};
    list_push_back(&all->all, &s->node);
    httpd_stream(x->r, "text/event-stream", stream_on_closed, s);
    httpd_send(x->r, hello, sizeof hello - 1);
    if (!uv_is_active((uv_handle_t *)&all->tick))
        uv_timer_start(&all->tick, streams_on_tick, 0, TICK_MS);
}

void streams_cut(struct streams *all)
{
    LIST_FOR_EACH (n, &all->all)
        httpd_cut(LIST_ENTRY(n, struct stream, node)->r);
}
