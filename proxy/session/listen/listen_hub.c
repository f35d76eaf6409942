/* The hub: what all workers' sessions listen to, and the notifications that arrive for them. Manager's thread. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "listen.h"
#include "listen_private.h"

/* The workers that wait for a database's earlier notifications. One query serves all that asked before it. */
struct meeting {
    UT_hash_handle hh;
    char key[LISTEN_KEY_MAX];
    bool under_way;
    uint64_t asked[PROXY_WORKERS_MAX], covered[PROXY_WORKERS_MAX], told[PROXY_WORKERS_MAX];
};

struct slice listen_key(char key[LISTEN_KEY_MAX], const struct channels_source *source,
                        const char *channel)
{
    /* The length tells where the database's name ends. */
    snprintf(key, LISTEN_KEY_MAX, "%d/%s/%zu/%s/%s", source->cluster, source->encoding,
             strlen(source->dbname), source->dbname, channel);
    return slice_of(key);
}

/* Returns false if one of the workers does not get the note, for lack of memory. */
static bool send_to(struct hub *h, uint64_t workers, note_fn *fn, const struct hub_msg *m)
{
    bool all = true;
    for (int i = 0; i < h->proxy->n_workers; i++)
        if (workers >> i & 1)
            all &= note_send(&h->proxy->workers[i]->loop, fn, m, m ? sizeof(*m) : 0);
    return all;
}

/* A worker has at most one note for all entries. Its tick reads them if that note is lost. */
static void append(struct hub *h, const struct backlog_entry *e, uint64_t workers)
{
    uv_mutex_lock(&h->lock);
    backlog_append(&h->backlog, e);
    const uint64_t asleep = workers & ~h->woken;
    h->woken |= workers;
    uv_mutex_unlock(&h->lock);
    if (asleep)
        send_to(h, asleep, feed_on_entries, NULL);
}

struct wish *hub_find(const struct hub *h, const struct channels_source *source,
                      const char *channel)
{
    char key[LISTEN_KEY_MAX];
    struct wish *wish = NULL;
    listen_key(key, source, channel);
    HASH_FIND_STR(h->all, key, wish);
    return wish;
}

static void on_listening(void *arg, const struct channels_source *source, const char *channel,
                         const struct err *e)
{
    struct hub *h = arg;
    struct wish *wish = hub_find(h, source, channel);
    struct hub_msg m = {.number = h->n_offers, .source = *source};
    /* A session that waits for a channel learns of the failure when its sync is done. */
    if (e->code)
        log_warning("listen.failed", "cannot listen in database %s: %s", source->dbname, e->text);
    if (e->code || !wish)
        return;
    wish->heard = true;
    str_copy(m.channel, sizeof(m.channel), channel);
    send_to(h, wish->workers, listen_on_heard, &m);
    hub_offer(h, wish);
}

static void on_notified(void *arg, const struct channels_source *source, const char *channel,
                        const char *payload, int pid)
{
    struct hub *h = arg;
    struct wish *wish = hub_find(h, source, channel);
    char key[LISTEN_KEY_MAX];
    uint64_t number;
    if (!wish)
        return;
    if (strcmp(channel, h->marker) != 0) {
        append(h,
               &(struct backlog_entry){.kind = BACKLOG_NOTIFICATION,
                                       .number = (uint32_t)pid,
                                       .key = slice_of(wish->key),
                                       .payload = slice_of(payload)},
               wish->workers);
    } else if (str_to_u64(payload, &number)) {
        wish->offered_at = 0;
        append(h,
               &(struct backlog_entry){.kind = BACKLOG_MARKER,
                                       .number = (uint32_t)number,
                                       .key = listen_key(key, source, "")},
               UINT64_MAX);
    }
}

static void on_gap(void *arg, const struct channels_source *source)
{
    char key[LISTEN_KEY_MAX];
    append(arg, &(struct backlog_entry){.kind = BACKLOG_GAP, .key = listen_key(key, source, "")},
           UINT64_MAX);
}

/* -- meetings --------------------------------------------------------------------------------------------------------- */

static struct meeting *meeting_of(const struct hub *h, const struct channels_source *source)
{
    char key[LISTEN_KEY_MAX];
    struct meeting *y = NULL;
    listen_key(key, source, "");
    HASH_FIND_STR(h->meetings, key, y);
    return y;
}

static void meet(struct hub *h, struct meeting *y, const struct channels_source *source)
{
    y->under_way = true;
    memcpy(y->covered, y->asked, sizeof(y->covered));
    manager_channels_sync(h->proxy->manager, source);
}

static void on_synced(void *arg, const struct channels_source *source)
{
    struct hub *h = arg;
    struct meeting *y = meeting_of(h, source);
    if (!y || !y->under_way)
        return;
    y->under_way = false;
    bool more = false;
    for (int i = 0; i < h->proxy->n_workers; i++) {
        more |= y->asked[i] > y->covered[i];
        if (y->covered[i] == y->told[i])
            continue;
        const struct hub_msg m = {.number = y->covered[i], .source = *source};
        if (send_to(h, UINT64_C(1) << i, listen_on_synced, &m))
            y->told[i] = m.number;
    }
    if (more)
        meet(h, y, source);
}

void hub_on_sync(void *owner, const void *copy)
{
    const struct proxy *p = owner;
    const struct hub_msg *m = copy;
    struct hub *h = p->hub;
    if (p->stopping)
        return;
    struct meeting *y = meeting_of(h, &m->source);
    if (!y) {
        y = calloc(1, sizeof(*y));
        if (!y)
            return;
        listen_key(y->key, &m->source, "");
        HASH_ADD_STR(h->meetings, key, y);
    }
    y->asked[m->worker] = m->number;
    if (!y->under_way)
        meet(h, y, &m->source);
}

/* -- wishes ------------------------------------------------------------------------------------------------------------- */

struct wish *hub_want(struct hub *h, const struct channels_source *source, const char *channel,
                      uint64_t workers)
{
    struct wish *wish = hub_find(h, source, channel);
    struct err e = {0};
    if (wish && wish->heard && !workers) {
        wish->for_restart = true;
        return wish;
    }
    if (!wish) {
        wish = calloc(1, sizeof(*wish));
        if (!wish)
            return NULL;
        listen_key(wish->key, source, channel);
        wish->source = *source;
        str_copy(wish->channel, sizeof(wish->channel), channel);
        HASH_ADD_STR(h->all, key, wish);
    }
    wish->workers |= workers;
    wish->for_restart |= !workers;
    if (manager_listen(h->proxy->manager, source, channel, &e) == 0)
        return wish;
    on_listening(h, source, channel, &e);
    return NULL;
}

void hub_review(struct hub *h, struct wish *wish)
{
    if (wish->workers || wish->for_restart)
        return;
    manager_unlisten(h->proxy->manager, &wish->source, wish->channel);
    HASH_DEL(h->all, wish);
    free(wish);
}

void hub_on_want(void *owner, const void *copy)
{
    const struct proxy *p = owner;
    const struct hub_msg *m = copy;
    if (!p->stopping)
        (void)hub_want(p->hub, &m->source, m->channel, UINT64_C(1) << m->worker);
}

void hub_on_drop(void *owner, const void *copy)
{
    const struct proxy *p = owner;
    const struct hub_msg *m = copy;
    struct wish *wish = hub_find(p->hub, &m->source, m->channel);
    if (!wish || p->stopping)
        return;
    wish->workers &= ~(UINT64_C(1) << m->worker);
    hub_review(p->hub, wish);
}

/* -- life --------------------------------------------------------------------------------------------------------------- */

struct hub *hub_new(struct proxy *p, int64_t memory_limit)
{
    static const struct channels_ops ops = {
        .listening = on_listening, .notified = on_notified, .gap = on_gap, .synced = on_synced};
    struct hub *h = calloc(1, sizeof(*h));
    if (!h)
        return NULL;
    BUG_ON(uv_mutex_init(&h->lock) != 0);
    h->proxy = p;
    h->successor_fd = -1;
    h->kept_from = UINT64_MAX;
    h->backlog.bound = backlog_bound(memory_limit);
    h->backlog.allocate = malloc;
    h->backlog.release = free;
    manager_channels(p->manager, &ops, h);
    return h;
}

void hub_free(struct hub *h)
{
    struct wish *w, *tmp;
    struct meeting *y, *next;
    if (!h)
        return;
    HASH_ITER(hh, h->all, w, tmp)
    {
        HASH_DEL(h->all, w);
        free(w);
    }
    HASH_ITER(hh, h->meetings, y, next)
    {
        HASH_DEL(h->meetings, y);
        free(y);
    }
    backlog_clear(&h->backlog);
    uv_mutex_destroy(&h->lock);
    free(h);
}
