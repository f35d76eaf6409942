#include "listen.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proxy/core/takeover/carried.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/crypto.h"
#include "proxy/context/worker.h"
#include "listen_private.h"
#include "proxy/session/state/session_state.h"

enum { SUBS_MAX = 16384 };

/* The interval at which a session of a restart asks for a marker. */
static const usec_t MARKER_AGAIN = 50 * USEC_PER_MS;

static bool ask_for(struct worker *w, note_fn *fn, const struct topic *t)
{
    struct hub_msg m = {.worker = w->id, .source = t->source};
    str_copy(m.channel, sizeof(m.channel), t->channel);
    return note_send(&w->proxy->loop, fn, &m, sizeof(m));
}

static struct topic *topic_find(const struct worker *w, const struct channels_source *source,
                                const char *channel)
{
    char key[LISTEN_KEY_MAX];
    struct topic *t = NULL;
    listen_key(key, source, channel);
    HASH_FIND_STR(w->listen.topics, key, t);
    return t;
}

static struct topic *topic_get(struct worker *w, const struct channels_source *source,
                               const char *channel)
{
    struct topic *t = topic_find(w, source, channel);
    if (t)
        return t;
    if (!w->listen.chunk)
        w->listen.chunk = malloc(BACKLOG_ENTRY_MAX);
    t = w->listen.chunk ? calloc(1, sizeof(*t)) : NULL;
    if (!t)
        return NULL;
    listen_key(t->key, source, channel);
    str_copy(t->channel, sizeof(t->channel), channel);
    t->source = *source;
    list_init(&t->subs);
    if (!ask_for(w, hub_on_want, t)) {
        free(t);
        return NULL;
    }
    HASH_ADD_STR(w->listen.topics, key, t);
    return t;
}

/* While a session's state is read, its server knows of a change that the client does not yet. */
static const char *encoding_of(const struct session *ss, const char *setting)
{
    const struct params_ref *r = ss->server && ss->reads_state ? ss->server->reports : ss->reported;
    const char *name = params_get(params_said(r), setting);
    return name ? name : "UTF8";
}

const char *listen_encoding(const struct session *ss)
{
    return encoding_of(ss, "client_encoding");
}

/* Source: pg_server_to_any in mbutils.c. */
bool listen_takes_payload(const struct session *ss)
{
    const char *own = listen_encoding(ss);
    return strcmp(own, encoding_of(ss, "server_encoding")) == 0 || strcmp(own, "SQL_ASCII") == 0;
}

bool listen_takes_name(const struct session *ss)
{
    return listen_takes_payload(ss) || strcmp(encoding_of(ss, "server_encoding"), "SQL_ASCII") == 0;
}

static struct listen_reader *reader_get(struct session *ss)
{
    if (ss->reader)
        return ss->reader;
    struct listen_reader *r = calloc(1, sizeof(*r));
    if (!r)
        return NULL;
    r->session = ss;
    r->source.cluster = ss->group->cluster;
    str_copy(r->source.dbname, sizeof(r->source.dbname), ss->group->dbname);
    str_copy(r->source.encoding, sizeof(r->source.encoding), encoding_of(ss, "server_encoding"));
    ss->reader = r;
    return r;
}

static void reader_review(struct session *ss)
{
    if (!ss->reader || listen_any(ss))
        return;
    feed_forget(ss->reader);
    free(ss->reader);
    ss->reader = NULL;
}

static void sub_free(struct sub *s)
{
    struct topic *t = s->topic;
    struct worker *w = s->session->w;
    if (s->session->reader->marker == s)
        s->session->reader->marker = NULL;
    HASH_DEL(t->by_session, s);
    list_remove(&t->subs, &s->of_topic);
    list_remove(&s->session->subs, &s->of_session);
    reader_review(s->session);
    free(s);
    if (!list_empty(&t->subs))
        return;
    (void)ask_for(w, hub_on_drop, t);
    HASH_DEL(w->listen.topics, t);
    free(t);
}

static struct sub *find(const struct session *ss, struct slice channel)
{
    char name[CHANNELS_NAME_MAX];
    struct sub *s = NULL;
    if (!ss->reader || !slice_copy(name, sizeof(name), channel))
        return NULL;
    const struct topic *t = topic_find(ss->w, &ss->reader->source, name);
    if (t)
        HASH_FIND_PTR(t->by_session, &ss, s);
    return s;
}

bool listen_any(const struct session *ss)
{
    return !list_empty(&ss->subs);
}

bool listen_has(const struct session *ss, struct slice channel)
{
    return find(ss, channel) != NULL;
}

static struct sub *subscribe(struct session *ss, const char *channel)
{
    struct listen_reader *r = reader_get(ss);
    struct sub *s = r ? calloc(1, sizeof(*s)) : NULL;
    struct topic *t = s ? topic_get(ss->w, &r->source, channel) : NULL;
    if (!t) {
        free(s);
        reader_review(ss);
        return NULL;
    }
    r->key_bits |= backlog_key_bit(slice_of(t->key));
    s->topic = t;
    s->session = ss;
    s->on_backend = ss->listen_answered;
    HASH_ADD_PTR(t->by_session, session, s);
    list_push_back(&t->subs, &s->of_topic);
    list_push_back(&ss->subs, &s->of_session);
    return s;
}

static bool add_marker(struct session *ss)
{
    char channel[CHANNELS_NAME_MAX];
    uint64_t name;
    if (ss->reader && ss->reader->marker)
        return true;
    if (crypto_random(&name, sizeof(name)) < 0)
        return false;
    snprintf(channel, sizeof(channel), "tanist_%llx", (unsigned long long)name);
    struct sub *s = subscribe(ss, channel);
    if (!s)
        return false;
    s->topic->is_marker = true;
    ss->reader->marker = s;
    ss->reader->sent_marker = false;
    return true;
}

bool listen_add(struct session *ss, const char *channel)
{
    struct sub *had = find(ss, slice_of(channel));
    if (had) {
        had->put = false;
        return true;
    }
    if (ss->subs.count >= SUBS_MAX || strlen(channel) >= CHANNELS_NAME_MAX ||
        (!slice_is_ascii(slice_of(channel)) && !listen_takes_name(ss)))
        return false;
    return (!ss->listen_answered || add_marker(ss)) && subscribe(ss, channel);
}

/* The last one if it is new, or the new one in front of n; else NULL. */
static struct sub *new_before(const struct session *ss, const struct sub *s)
{
    const struct list *l = &ss->subs;
    struct list_node *n = s ? s->of_session.prev : list_last(l);
    if (!n || n == &l->head)
        return NULL;
    struct sub *x = LIST_ENTRY(n, struct sub, of_session);
    return x->live ? NULL : x;
}

static bool hub_listens(const struct session *ss)
{
    for (const struct sub *s = new_before(ss, NULL); s; s = new_before(ss, s))
        if (!s->topic->heard)
            return false;
    return true;
}

bool listen_ready(const struct session *ss)
{
    return !(ss->reader && ss->reader->marker) && hub_listens(ss);
}

void listen_live(struct session *ss)
{
    listen_live_from(ss, ss->w->listen.head);
}

void listen_live_from(struct session *ss, uint64_t at)
{
    struct sub *s;
    while ((s = new_before(ss, NULL)) != NULL) {
        s->live = true;
        s->live_from = s == ss->reader->marker ? UINT64_MAX : at;
        list_remove(&ss->subs, &s->of_session);
        list_push_front(&ss->subs, &s->of_session);
    }
}

bool listen_put(struct session *ss, struct slice channel)
{
    struct sub *s = find(ss, channel);
    if (s)
        s->put = true;
    return s != NULL;
}

const char *listen_next(const struct session *ss, struct list_node **at)
{
    *at = *at ? list_next(&ss->subs, *at) : list_first(&ss->subs);
    return *at ? LIST_ENTRY(*at, struct sub, of_session)->topic->channel : NULL;
}

const char *listen_put_next(struct session *ss, struct list_node **at)
{
    const char *channel = listen_next(ss, at);
    if (channel)
        LIST_ENTRY(*at, struct sub, of_session)->put = true;
    return channel;
}

void listen_put_none(struct session *ss)
{
    LIST_FOR_EACH (n, &ss->subs)
        LIST_ENTRY(n, struct sub, of_session)->put = false;
}

void listen_drop_put(struct session *ss)
{
    LIST_FOR_EACH (n, &ss->subs) {
        struct sub *s = LIST_ENTRY(n, struct sub, of_session);
        if (s->put)
            sub_free(s);
    }
}

void listen_drop_new(struct session *ss)
{
    struct sub *s;
    while ((s = new_before(ss, NULL)) != NULL)
        sub_free(s);
}

void listen_drop(struct session *ss)
{
    LIST_FOR_EACH (n, &ss->subs)
        sub_free(LIST_ENTRY(n, struct sub, of_session));
}

/* -- from the backend to the hub -------------------------------------------------------------------------------------- */

bool listen_is_on_backend(const struct session *ss)
{
    const struct batch *b = ss->batch;
    const bool commits_amid = (b->facts & (BATCH_PARTIAL | BATCH_CHAINS)) ||
                              ((b->bits & CLASS_TX_COMMIT) && b->n_statements > 1);
    return ss->listen_answered || (ss->pinned & TOUCH_LISTEN) ||
           ((ss->touches & TOUCH_LISTEN) && commits_amid);
}

bool listen_comes_from_hub(struct session *ss, struct slice channel)
{
    const struct sub *s = find(ss, channel);
    if (s && s == ss->reader->marker)
        LIST_FOR_EACH (n, &ss->subs)
            LIST_ENTRY(n, struct sub, of_session)->on_backend = false;
    return s && !s->on_backend;
}

bool listen_send_marker(struct session *ss, const struct internal *last)
{
    struct listen_reader *r = ss->reader;
    char notify[sizeof(CHANNELS_BEFORE_NOTIFY) + 3 * (size_t)CHANNELS_NAME_MAX];
    char unlisten[2 * CHANNELS_NAME_MAX];
    if (!r || !r->marker || r->sent_marker || !hub_listens(ss))
        return false;
    const char *channel = r->marker->topic->channel;
    snprintf(notify, sizeof(notify), CHANNELS_BEFORE_NOTIFY "LISTEN %s; NOTIFY %s", channel,
             channel);
    snprintf(unlisten, sizeof(unlisten), "UNLISTEN %s", channel);
    /* The pipeline is empty, and has room for two entries. */
    r->sent_marker = internal_send(ss->server, &internal_query, notify) &&
                     internal_send(ss->server, last, unlisten);
    BUG_ON(!r->sent_marker);
    return true;
}

bool listen_end_marker(struct session *ss)
{
    struct sub *marker = ss->reader ? ss->reader->marker : NULL;
    if (!marker)
        return true;
    const bool backend_passed = !marker->on_backend;
    if (backend_passed != marker->live)
        listen_miss(ss, LISTEN_GAP);
    sub_free(marker);
    return backend_passed;
}

/* -- being up to date ------------------------------------------------------------------------------------------------- */

static void sync_move(struct session *ss, struct list *to)
{
    if (ss->sync_in)
        list_remove(ss->sync_in, &ss->of_sync);
    ss->sync_in = to;
    if (to)
        list_push_back(to, &ss->of_sync);
}

static bool begin_sync(struct session *ss, bool claims)
{
    struct worker *w = ss->w;
    BUG_ON(!ss->reader);
    const struct hub_msg m = {
        .worker = w->id, .number = w->listen.sync_asked + 1, .source = ss->reader->source};
    if (!note_send(&w->proxy->loop, hub_on_sync, &m, sizeof(m)))
        return false;
    ss->reader->claims = claims;
    ss->sync_no = ++w->listen.sync_asked;
    sync_move(ss, &w->listen.syncing);
    return true;
}

bool listen_sync(struct session *ss)
{
    return begin_sync(ss, false);
}

bool listen_claim(struct session *ss)
{
    return begin_sync(ss, true);
}

void listen_sync_end(struct session *ss)
{
    sync_move(ss, NULL);
    if (ss->reader)
        ss->reader->flush_to = 0;
}

/* Going on may close any client, so those that are due are set apart first. */
void listen_on_synced(void *owner, const void *copy)
{
    struct worker *w = owner;
    const struct hub_msg *m = copy;
    struct list_node *n;
    feed_catch_up(w);
    LIST_FOR_EACH (at, &w->listen.syncing) {
        struct session *ss = CONTAINER_OF(at, struct session, of_sync);
        if (ss->sync_no <= m->number &&
            (!ss->reader || channels_source_eq(&ss->reader->source, &m->source)))
            sync_move(ss, &w->listen.synced);
    }
    while ((n = list_first(&w->listen.synced)) != NULL) {
        struct session *ss = CONTAINER_OF(n, struct session, of_sync);
        sync_move(ss, NULL);
        feed_end_sync(ss);
    }
    feed_turn(w);
}

void listen_on_heard(void *owner, const void *copy)
{
    const struct hub_msg *m = copy;
    struct topic *t = topic_find(owner, &m->source, m->channel);
    if (t) {
        t->heard = true;
        t->offers_before = (uint32_t)m->number;
        if (t->marker <= t->offers_before)
            t->marker = 0;
    }
    /* The hub has not woken this worker for the channel so far, and a session of the old process may be waiting. */
    feed_on_entries(owner, NULL);
}

/* -- a restart ---------------------------------------------------------------------------------------------------------- */

bool listen_place(const struct session *ss, struct carried_place *out)
{
    const struct listen_reader *r = ss->reader;
    *out = (struct carried_place){0};
    if (!r)
        return true;
    LIST_FOR_EACH (n, &ss->subs) {
        struct topic *t = LIST_ENTRY(n, struct sub, of_session)->topic;
        if (t->marker && (!out->marker || t->marker == out->marker)) {
            out->marker = t->marker;
            out->skip += t->since_marker;
            continue;
        }
        if (worker_now() - t->asked_at >= MARKER_AGAIN && ask_for(ss->w, hub_on_marker_wanted, t))
            t->asked_at = worker_now();
        return false;
    }
    return !r->has_missed && !backlog_has_unread(&r->cursor) && !r->cursor.marker &&
           !r->cursor.skip;
}
