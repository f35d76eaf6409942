#include "listen.h"

#include <stdlib.h>
#include <uthash.h>

#include "proxy/pool/pool.h"
#include "proxy/context/worker.h"
#include "listen_private.h"
#include "proxy/session/state/session_state.h"

enum { SUBS_MAX = 16384 };

/* A channel that sessions of this worker want. */
struct topic {
    UT_hash_handle hh;
    char key[LISTEN_KEY_MAX]; /* cluster/database/channel */
    int cluster;
    char dbname[CONF_NAME_MAX], channel[CHANNELS_NAME_MAX];
    bool heard;
    struct list subs;
    struct sub *by_session; /* the same */
};

struct sub {
    UT_hash_handle hh;
    struct list_node of_topic, of_session; /* of the client's, those that are live come first */
    struct topic *topic;
    struct session *session;
    bool live; /* the client hears it; before, its LISTEN has not been answered */
    bool put;  /* listen_put */
    /* The list of listen_on_gap, while its session is still to be notified; else NULL. */
    struct list *gap;
    struct list_node of_gap;
};

static bool ask_for(struct worker *w, note_fn *fn, const struct topic *t)
{
    struct hub_msg m = listen_msg(t->cluster, t->dbname, t->channel);
    m.worker = w->id;
    return note_send(&w->proxy->loop, fn, &m, sizeof(m));
}

static struct topic *topic_find(const struct worker *w, int cluster, const char *dbname,
                                const char *channel)
{
    char key[LISTEN_KEY_MAX];
    struct topic *t = NULL;
    listen_key(key, cluster, dbname, channel);
    HASH_FIND_STR(w->listen.topics, key, t);
    return t;
}

static struct topic *topic_get(struct worker *w, const struct pool_group *g, const char *channel)
{
    struct topic *t = topic_find(w, g->cluster, g->dbname, channel);
    if (t)
        return t;
    t = calloc(1, sizeof(*t));
    if (!t)
        return NULL;
    listen_key(t->key, g->cluster, g->dbname, channel);
    str_copy(t->dbname, sizeof(t->dbname), g->dbname);
    str_copy(t->channel, sizeof(t->channel), channel);
    t->cluster = g->cluster;
    list_init(&t->subs);
    if (!ask_for(w, hub_on_want, t)) {
        free(t);
        return NULL;
    }
    HASH_ADD_STR(w->listen.topics, key, t);
    return t;
}

static void sub_free(struct sub *s)
{
    struct topic *t = s->topic;
    struct worker *w = s->session->w;
    if (s->gap)
        list_remove(s->gap, &s->of_gap);
    HASH_DEL(t->by_session, s);
    list_remove(&t->subs, &s->of_topic);
    list_remove(&s->session->subs, &s->of_session);
    free(s);
    if (!list_empty(&t->subs))
        return;
    (void)ask_for(w, hub_on_drop, t);
    w->listen.topics_ended++;
    HASH_DEL(w->listen.topics, t);
    free(t);
}

static struct sub *find(const struct session *ss, struct slice channel)
{
    char name[CHANNELS_NAME_MAX];
    struct sub *s = NULL;
    if (list_empty(&ss->subs) || !slice_copy(name, sizeof(name), channel))
        return NULL;
    const struct topic *t = topic_find(ss->w, ss->group->cluster, ss->group->dbname, name);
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

bool listen_hears(const struct session *ss, struct slice channel)
{
    const struct sub *s = find(ss, channel);
    return s && s->live;
}

bool listen_add(struct session *ss, const char *channel)
{
    struct sub *had = find(ss, slice_of(channel));
    if (had) {
        had->put = false;
        return true;
    }
    if (ss->subs.count >= SUBS_MAX || strlen(channel) >= CHANNELS_NAME_MAX)
        return false;
    struct sub *s = calloc(1, sizeof(*s));
    struct topic *t = s ? topic_get(ss->w, ss->group, channel) : NULL;
    if (!t) {
        free(s);
        return false;
    }
    s->topic = t;
    s->session = ss;
    HASH_ADD_PTR(t->by_session, session, s);
    list_push_back(&t->subs, &s->of_topic);
    list_push_back(&ss->subs, &s->of_session);
    return true;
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

bool listen_ready(const struct session *ss)
{
    for (const struct sub *s = new_before(ss, NULL); s; s = new_before(ss, s))
        if (!s->topic->heard)
            return false;
    return true;
}

void listen_live(struct session *ss)
{
    struct sub *s;
    while ((s = new_before(ss, NULL)) != NULL) {
        s->live = true;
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

/* -- being up to date ------------------------------------------------------------------------------------------------- */

static void sync_move(struct session *ss, struct list *to)
{
    if (ss->sync_in)
        list_remove(ss->sync_in, &ss->of_sync);
    ss->sync_in = to;
    if (to)
        list_push_back(to, &ss->of_sync);
}

bool listen_sync(struct session *ss)
{
    struct worker *w = ss->w;
    struct hub_msg m = listen_msg(ss->group->cluster, ss->group->dbname, "");
    m.worker = w->id;
    m.number = w->listen.sync_asked + 1;
    if (!note_send(&w->proxy->loop, hub_on_sync, &m, sizeof(m)))
        return false;
    ss->sync_no = ++w->listen.sync_asked;
    sync_move(ss, &w->listen.syncing);
    return true;
}

void listen_sync_end(struct session *ss)
{
    sync_move(ss, NULL);
}

static bool is_of(const struct session *ss, const struct hub_msg *m)
{
    return ss->group && ss->group->cluster == m->cluster &&
           strcmp(ss->group->dbname, m->dbname) == 0;
}

/* Going on may close any client, so those that are due are set apart first. */
void listen_on_synced(void *owner, const void *copy)
{
    struct worker *w = owner;
    const struct hub_msg *m = copy;
    struct list_node *n;
    LIST_FOR_EACH (at, &w->listen.syncing) {
        struct session *ss = CONTAINER_OF(at, struct session, of_sync);
        if (ss->sync_no <= m->number && is_of(ss, m))
            sync_move(ss, &w->listen.synced);
    }
    while ((n = list_first(&w->listen.synced)) != NULL) {
        struct session *ss = CONTAINER_OF(n, struct session, of_sync);
        sync_move(ss, NULL);
        void (*synced)(struct session *) = ss->synced;
        ss->synced = NULL;
        if (synced)
            synced(ss);
    }
}

/* -- from the hub ------------------------------------------------------------------------------------------------------- */

void listen_on_heard(void *owner, const void *copy)
{
    const struct hub_msg *m = copy;
    struct topic *t = topic_find(owner, m->cluster, m->dbname, m->channel);
    if (t)
        t->heard = true;
}

void listen_on_notification(void *owner, const void *copy)
{
    const struct worker *w = owner;
    const struct hub_notification *m = copy;
    struct topic *t = topic_find(w, m->on.cluster, m->on.dbname, m->on.channel);
    /* Each comes once: it goes to the end of the list first. A session may close when it hears, and the topic end with it. */
    for (size_t left = t ? t->subs.count : 0; t && left > 0; left--) {
        struct list_node *n = list_pop_front(&t->subs);
        if (!n)
            break;
        list_push_back(&t->subs, n);
        const struct sub *s = LIST_ENTRY(n, struct sub, of_topic);
        const uint64_t ended = w->listen.topics_ended;
        if (s->live)
            s->session->ops->notified(s->session, m->on.channel, m->payload, m->pid);
        if (ended != w->listen.topics_ended)
            t = topic_find(w, m->on.cluster, m->on.dbname, m->on.channel);
    }
}

/* A session is notified once, at the first of its channels, unless its first LISTEN is still running.
 * Notifying it may close any client, so the sessions are collected first. */
void listen_on_gap(void *owner, const void *copy)
{
    const struct worker *w = owner;
    const struct hub_msg *m = copy;
    const struct topic *t, *next;
    struct list due;
    list_init(&due);
    HASH_ITER(hh, w->listen.topics, t, next)
    {
        if (t->cluster != m->cluster || strcmp(t->dbname, m->dbname) != 0)
            continue;
        LIST_FOR_EACH (n, &t->subs) {
            struct sub *s = LIST_ENTRY(n, struct sub, of_topic);
            if (!s->live || list_first(&s->session->subs) != &s->of_session)
                continue;
            s->gap = &due;
            list_push_back(&due, &s->of_gap);
        }
    }
    for (struct list_node *n; (n = list_pop_front(&due)) != NULL;) {
        struct sub *s = CONTAINER_OF(n, struct sub, of_gap);
        s->gap = NULL;
        s->session->ops->missed(s->session, (unsigned)m->number);
    }
}
