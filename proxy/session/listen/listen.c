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
    /* The list of on_gap, while its session is still to be told; else NULL. */
    struct list *gap;
    struct list_node of_gap;
};

static bool ask_hub(struct worker *w, struct hub_msg *m)
{
    if (!m)
        return false;
    m->proxy = w->proxy;
    m->worker = w->id;
    m->msg.run = listen_on_hub;
    if (loop_post(&w->proxy->loop, &m->msg))
        return true;
    free(m);
    return false;
}

static bool ask_for(struct worker *w, enum hub_word word, const struct topic *t)
{
    return ask_hub(w, listen_msg(word, t->cluster, t->dbname, t->channel, ""));
}

static struct topic *topic_find(const struct worker *w, const struct pool_group *g,
                                const char *channel)
{
    char key[LISTEN_KEY_MAX];
    struct topic *t = NULL;
    listen_key(key, g->cluster, g->dbname, channel);
    HASH_FIND_STR(w->listen.topics, key, t);
    return t;
}

static struct topic *topic_get(struct worker *w, const struct pool_group *g, const char *channel)
{
    struct topic *t = topic_find(w, g, channel);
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
    if (!ask_for(w, HUB_WANT, t)) {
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
    (void)ask_for(w, HUB_DROP, t);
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
    const struct topic *t = topic_find(ss->w, ss->group, name);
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
    struct list *l = &ss->subs;
    *at = *at ? list_next(l, *at) : list_first(l);
    if (!*at)
        return NULL;
    struct sub *s = LIST_ENTRY(*at, struct sub, of_session);
    s->put = true;
    return s->topic->channel;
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
    struct hub_msg *m = listen_msg(HUB_SYNC, ss->group->cluster, ss->group->dbname, "", "");
    if (m)
        m->number = w->listen.sync_asked + 1;
    if (!ask_hub(w, m))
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
static void on_synced(struct worker *w, const struct hub_msg *m)
{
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

static void on_note(struct worker *w, const struct hub_msg *m)
{
    char key[LISTEN_KEY_MAX];
    struct topic *t = NULL;
    listen_key(key, m->cluster, m->dbname, m->channel);
    HASH_FIND_STR(w->listen.topics, key, t);
    if (t && m->word == HUB_HEARD)
        t->heard = true;
    if (m->word != HUB_NOTE)
        return; /* who waits for a channel that cannot be heard learns it from HUB_SYNCED */
    /* Each comes once: it goes to the end of the list first. A session may close when it hears, and the topic end with it. */
    for (size_t left = t ? t->subs.count : 0; t && left > 0; left--) {
        struct list_node *n = list_pop_front(&t->subs);
        if (!n)
            break;
        list_push_back(&t->subs, n);
        const struct sub *s = LIST_ENTRY(n, struct sub, of_topic);
        const uint64_t ended = w->listen.topics_ended;
        if (s->live)
            s->session->ops->notified(s->session, m->channel, m->payload, m->pid);
        if (ended != w->listen.topics_ended)
            HASH_FIND_STR(w->listen.topics, key, t);
    }
}

/* A session is told once, at the first of its channels, unless its first LISTEN is still running.
 * Telling it may close any client, so the sessions are collected first. */
static void on_gap(const struct worker *w, const struct hub_msg *m)
{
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

void listen_on_worker(struct loop_msg *lm, struct loop *on)
{
    struct hub_msg *m = CONTAINER_OF(lm, struct hub_msg, msg);
    struct worker *w = on->data;
    if (m->word == HUB_SYNCED) {
        on_synced(w, m);
    } else if (m->word == HUB_GAP) {
        on_gap(w, m);
    } else {
        on_note(w, m);
    }
    free(m);
}
