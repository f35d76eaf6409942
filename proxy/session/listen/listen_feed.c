/* A worker reads the backlog twice. The first pass only extends the cursors of the sessions that an
 * entry concerns. Those sessions then take turns at the second pass, as far as their clients have room. */
#include <stdlib.h>
#include <string.h>

#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "proxy/core/takeover/carried.h"
#include "listen.h"
#include "listen_convert.h"
#include "listen_private.h"
#include "proxy/session/state/session_state.h"

/* The number of chunks that are delivered before the loop polls its sockets again. */
enum { TURN_CHUNKS = 32 };

static size_t read_chunk(struct worker *w, uint64_t from, uint64_t to)
{
    struct hub *h = w->proxy->hub;
    uv_mutex_lock(&h->lock);
    const size_t n = backlog_read(&h->backlog, from, to, w->listen.chunk);
    uv_mutex_unlock(&h->lock);
    return n;
}

static struct topic *topic_of(const struct worker *w, struct slice key)
{
    struct topic *t = nullptr;
    HASH_FIND(hh, w->listen.topics, key.p, (unsigned)key.n, t);
    return t;
}

static bool is_source(const struct channels_source *source, struct slice key)
{
    char own[LISTEN_KEY_MAX];
    listen_key(own, source, "");
    return slice_eq(key, own);
}

static void enqueue(struct listen_reader *r, struct list *queue)
{
    if (r->queue)
        list_remove(r->queue, &r->node);
    r->queue = queue;
    if (queue)
        list_push_back(queue, &r->node);
}

void feed_forget(struct listen_reader *r)
{
    enqueue(r, nullptr);
}

/* -- the first pass -- */

static void extend_subscribers(struct worker *w, struct topic *t, uint64_t from, uint64_t to)
{
    if (t->extended_to == to)
        return;
    t->extended_to = to;
    LIST_FOR_EACH (n, &t->subs) {
        const struct sub *s = LIST_ENTRY(n, struct sub, of_topic);
        struct listen_reader *r = s->session->reader;
        if (!s->live || r->has_missed)
            continue;
        backlog_extend(&r->cursor, from, to);
        if (!r->queue)
            enqueue(r, &w->listen.due);
    }
}

/* The hub supplies the session's new channels from its marker on. */
static void pass_marker(const struct topic *t, uint64_t at)
{
    LIST_FOR_EACH (n, &t->subs) {
        const struct sub *s = LIST_ENTRY(n, struct sub, of_topic);
        if (s == s->session->reader->marker)
            listen_live_from(s->session, at);
    }
}

static void note_entry(struct worker *w, const struct backlog_entry *e, uint64_t at, uint64_t head)
{
    if (e->kind == BACKLOG_NOTIFICATION) {
        struct topic *t = topic_of(w, e->key);
        if (t) {
            t->since_marker++;
            if (t->is_marker)
                pass_marker(t, at);
            extend_subscribers(w, t, at, head);
        }
        return;
    }
    for (struct topic *t = w->listen.topics; t; t = t->hh.next) {
        if (!is_source(&t->source, e->key))
            continue;
        extend_subscribers(w, t, at, head);
        const bool offered = e->kind == BACKLOG_MARKER && w->life.successor_fd >= 0 && t->heard &&
                             t->offers_before < e->number;
        t->marker = offered ? e->number : 0;
        t->since_marker = 0;
    }
}

void feed_catch_up(struct worker *w)
{
    struct hub *h = w->proxy->hub;
    struct backlog_entry e;
    uv_mutex_lock(&h->lock);
    const uint64_t head = h->backlog.head;
    w->listen.tail = h->backlog.tail;
    h->woken &= ~(UINT64_C(1) << w->id);
    uv_mutex_unlock(&h->lock);
    for (uint64_t at = w->listen.head; w->listen.topics && at < head;) {
        const size_t n = read_chunk(w, at, head);
        if (n == 0) {
            /* The worker itself is too far behind. Each second pass meets the loss too. */
            for (struct topic *t = w->listen.topics; t; t = t->hh.next) {
                extend_subscribers(w, t, at, head);
                t->marker = 0;
            }
            break;
        }
        struct reader copy = reader_of(w->listen.chunk, n);
        for (const uint64_t end = at + n; backlog_next(&copy, &e); at = end - reader_left(&copy))
            note_entry(w, &e, at, head);
    }
    w->listen.head = head;
}

/* -- the second pass -- */

static void miss(struct listen_reader *r, enum listen_loss why)
{
    r->has_missed = true;
    r->cursor.at = r->cursor.end;
    r->session->ops->missed(r->session, why);
}

void listen_miss(struct session *ss, enum listen_loss why)
{
    if (ss->reader)
        miss(ss->reader, why);
    else
        ss->ops->missed(ss, why);
}

static void overflow(struct listen_reader *r)
{
    log_error("listen.dropped",
              "a session that listens in database %s is closed, because it is more than %zu MB "
              "of notifications behind",
              r->source.dbname, r->session->w->proxy->hub->backlog.bound >> 20);
    miss(r, LISTEN_OVERFLOW);
}

/* Returns the session's subscription for a notification at that position, or NULL. `last` is an
 * earlier result, which mostly fits again. */
static const struct sub *sub_for(const struct listen_reader *r, const struct backlog_entry *e,
                                 uint64_t at, const struct sub *last)
{
    if (!(r->key_bits & e->key_bit))
        return nullptr;
    const struct sub *s = last;
    if (!last || !slice_eq(e->key, last->topic->key)) {
        const struct topic *t = topic_of(r->session->w, e->key);
        struct sub *found = nullptr;
        if (t)
            HASH_FIND_PTR(t->by_session, &r->session, found);
        s = found;
    }
    return s && s->live && s->live_from <= at ? s : nullptr;
}

/* Makes the reader wait for the conversion of its payloads in the rest of the chunk, which begins
 * at its cursor. If another query is under way, the reader asks after that one. */
static void await_conversion(struct listen_reader *r, struct reader rest)
{
    struct worker *w = r->session->w;
    const uint64_t end = r->cursor.at + reader_left(&rest);
    const struct sub *s = nullptr;
    struct backlog_entry e;
    if (convert_begin(w, &r->source, listen_encoding(r->session))) {
        for (uint64_t at = r->cursor.at; backlog_next(&rest, &e); at = end - reader_left(&rest)) {
            s = e.kind == BACKLOG_NOTIFICATION ? sub_for(r, &e, at, s) : nullptr;
            if (s && !slice_is_ascii(e.payload) && !convert_add(w, at, e.payload))
                break;
        }
        convert_send(w);
    }
    if (w->listen.conversion)
        enqueue(r, &w->listen.converting);
    else
        miss(r, LISTEN_ENCODING);
}

/* Gives the notification at that position the session's encoding. */
static enum convert_result recode(const struct session *ss, uint64_t at,
                                  struct listen_notification *m)
{
    const bool is_plain_name = slice_is_ascii(m->channel), is_plain = slice_is_ascii(m->payload);
    if (is_plain_name && is_plain)
        return CONVERT_DONE;
    m->encoding = listen_encoding(ss);
    if (!is_plain_name && !listen_takes_name(ss))
        return CONVERT_IMPOSSIBLE;
    return is_plain || listen_takes_payload(ss) ? CONVERT_DONE
                                                : convert_find(ss->w, at, m->encoding, &m->payload);
}

static void stage_chunk(struct listen_reader *r, size_t n)
{
    struct session *ss = r->session;
    struct reader copy = reader_of(ss->w->listen.chunk, n);
    const uint64_t end = r->cursor.at + n;
    struct backlog_entry e;
    const struct sub *s = nullptr;
    for (struct reader rest = copy; !r->has_missed && backlog_next(&copy, &e); rest = copy) {
        const uint64_t at = r->cursor.at;
        s = e.kind == BACKLOG_NOTIFICATION ? sub_for(r, &e, at, s) : nullptr;
        struct listen_notification m = {.channel = slice_of(s ? s->topic->channel : ""),
                                        .payload = e.payload,
                                        .pid = e.number,
                                        .after_claim = at >= r->claimed_at};
        const enum convert_result recoded = s ? recode(ss, at, &m) : CONVERT_DONE;
        if (recoded == CONVERT_UNKNOWN) {
            await_conversion(r, rest);
            return;
        }
        r->cursor.at = end - reader_left(&copy);
        const bool is_own = s || (e.kind != BACKLOG_NOTIFICATION && is_source(&r->source, e.key));
        const enum backlog_verdict verdict = backlog_judge(&r->cursor, &e, is_own);
        if (verdict == BACKLOG_MISSED)
            miss(r, LISTEN_GAP);
        if (verdict != BACKLOG_DELIVER || !s)
            continue;
        if (recoded == CONVERT_IMPOSSIBLE)
            miss(r, LISTEN_ENCODING);
        else if (!ss->ops->notified(ss, &m))
            miss(r, LISTEN_OVERFLOW);
    }
}

/* Gives the session its next unread notifications, if it has room. That closes no session. */
static void stage(struct session *ss)
{
    struct listen_reader *r = ss->reader;
    if (!r || !backlog_has_unread(&r->cursor))
        return;
    if (r->cursor.at >= ss->w->listen.tail && !ss->ops->has_room(ss))
        return;
    const size_t n = read_chunk(ss->w, r->cursor.at, r->cursor.end);
    if (n > 0)
        stage_chunk(r, n);
    else
        overflow(r);
}

static void on_turn(struct loop_msg *m, struct loop *on)
{
    struct worker *w = on->data;
    m->run = nullptr;
    feed_turn(w);
}

/* A message runs after the next poll, which a task that queues itself would put off. */
static void post_turn(struct worker *w)
{
    if (w->listen.turn.run || list_empty(&w->listen.due))
        return;
    w->listen.turn.run = on_turn;
    loop_post(&w->loop, &w->listen.turn);
}

static void continue_session(struct session *ss)
{
    void (*synced)(struct session *) = ss->synced;
    ss->synced = nullptr;
    if (synced)
        synced(ss);
}

static void feed(struct session *ss)
{
    struct worker_listen *l = &ss->w->listen;
    stage(ss);
    ss->ops->deliver(ss);
    /* The delivery may have closed the session, whose memory stays until the loop waits. */
    struct listen_reader *r = ss->reader;
    if (!r)
        return;
    const bool unread = backlog_has_unread(&r->cursor);
    if (!unread)
        enqueue(r, nullptr);
    else if (r->queue != &l->converting)
        enqueue(r, ss->ops->has_room(ss) ? &l->due : &l->blocked);
    if (!r->flush_to || (unread && r->cursor.at < r->flush_to))
        return;
    r->flush_to = 0;
    continue_session(ss);
}

void feed_turn(struct worker *w)
{
    struct list_node *n;
    for (int i = 0; i < TURN_CHUNKS && (n = list_first(&w->listen.due)) != nullptr; i++)
        feed(LIST_ENTRY(n, struct listen_reader, node)->session);
    post_turn(w);
}

void feed_on_entries(void *owner, const void *)
{
    feed_catch_up(owner);
    feed_turn(owner);
}

void feed_on_converted(struct worker *w)
{
    struct list_node *n;
    while ((n = list_first(&w->listen.converting)) != nullptr)
        enqueue(LIST_ENTRY(n, struct listen_reader, node), &w->listen.due);
    feed_turn(w);
}

void listen_resume(struct session *ss)
{
    if (!ss->reader || ss->reader->queue != &ss->w->listen.blocked)
        return;
    enqueue(ss->reader, &ss->w->listen.due);
    post_turn(ss->w);
}

void feed_end_sync(struct session *ss)
{
    struct listen_reader *r = ss->reader;
    stage(ss);
    if (r && r->claims) {
        r->claimed_at = ss->w->listen.head;
    } else if (r && backlog_has_unread(&r->cursor) && ss->server && ss->server->tx == TX_IDLE) {
        r->flush_to = r->cursor.end;
        listen_resume(ss);
        return;
    }
    continue_session(ss);
}

bool listen_flushes(const struct session *ss)
{
    return ss->reader && ss->reader->flush_to;
}

/* -- the worker -- */

static uint64_t oldest_in(const struct list *queue, uint64_t oldest)
{
    LIST_FOR_EACH (n, queue) {
        const uint64_t at = LIST_ENTRY(n, struct listen_reader, node)->cursor.at;
        oldest = at < oldest ? at : oldest;
    }
    return oldest;
}

void listen_tick(struct worker *w)
{
    struct hub *h = w->proxy->hub;
    struct worker_listen *l = &w->listen;
    feed_catch_up(w);
    LIST_FOR_EACH (n, &l->blocked) {
        struct listen_reader *r = LIST_ENTRY(n, struct listen_reader, node);
        if (r->cursor.at < l->tail)
            enqueue(r, &l->due);
    }
    post_turn(w);
    convert_tick(w, worker_now());
    uint64_t oldest = oldest_in(&l->due, oldest_in(&l->blocked, l->head));
    oldest = oldest_in(&l->converting, oldest);
    uv_mutex_lock(&h->lock);
    h->needed[w->id] = oldest;
    for (int i = 0; i < w->proxy->n_workers; i++)
        oldest = h->needed[i] < oldest ? h->needed[i] : oldest;
    backlog_trim(&h->backlog, h->kept_from < oldest ? h->kept_from : oldest);
    uv_mutex_unlock(&h->lock);
}

void listen_arrive(struct session *ss, const struct carried_place *place)
{
    struct worker *w = ss->w;
    struct hub *h = w->proxy->hub;
    struct listen_reader *r = ss->reader;
    feed_catch_up(w);
    listen_live(ss);
    uv_mutex_lock(&h->lock);
    const uint64_t from = h->kept_from;
    if (from < h->needed[w->id])
        h->needed[w->id] = from;
    uv_mutex_unlock(&h->lock);
    if (place->marker == 0 || from == UINT64_MAX) {
        miss(r, LISTEN_GAP);
        return;
    }
    LIST_FOR_EACH (n, &ss->subs)
        LIST_ENTRY(n, struct sub, of_session)->live_from = from;
    r->cursor = (struct backlog_cursor){
        .at = from, .end = w->listen.head, .marker = place->marker, .skip = place->skip};
    enqueue(r, &w->listen.due);
    post_turn(w);
}

void listen_worker_init(struct worker *w)
{
    list_init(&w->listen.syncing);
    list_init(&w->listen.synced);
    list_init(&w->listen.due);
    list_init(&w->listen.blocked);
    list_init(&w->listen.converting);
}

void listen_worker_fini(struct worker *w)
{
    convert_fini(w);
    free(w->listen.chunk);
}
