#include "login_cache.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/proxy.h"
#include "proxy/context/note.h"
#include "password.h"

/* Requests outlive their clients, so an entry may have JOINED_SPARE beyond max_client_conn. */
enum { JOINED_SPARE = 16384, TICK_MS = 250 };

/* A frozen primary answers nothing, and it takes longer than this until it is declared down. */
static const usec_t OVERDUE_AFTER = 2 * USEC_PER_SEC;

struct login_value *login_value_new(size_t extra, struct err *e)
{
    struct login_value *v = calloc(1, sizeof(*v) + extra);
    if (v)
        atomic_init(&v->refs, 1);
    else
        err_set(e, ERR_NOMEM, "out of memory");
    return v;
}

void login_value_unref(struct login_value *v)
{
    if (!v || atomic_fetch_sub_explicit(&v->refs, 1, memory_order_acq_rel) != 1)
        return;
    crypto_wipe(v, sizeof(*v));
    free(v);
}

/* -- Answers ----------------------------------------------------------------------------------- */

void login_request_free(struct login_request *r)
{
    password_unref(r->password);
    login_value_unref(r->value);
    crypto_wipe(&r->key, sizeof(r->key));
    free(r);
}

static void on_login_answer(struct loop_msg *m, struct loop *on)
{
    struct login_request *r = CONTAINER_OF(m, struct login_request, msg);
    r->done(on->data, r);
}

/* Without room in the worker's queue, the client's login times out. */
static void send_answer(struct login_request *r, struct login_value *v)
{
    BUG_ON(!v == !r->err.code);
    if (v)
        atomic_fetch_add_explicit(&v->refs, 1, memory_order_relaxed);
    r->value = v;
    r->msg.run = on_login_answer;
    loop_post(r->from, &r->msg);
}

static void answer_waiter(struct login_entry *e, struct login_request *r, struct login_value *v)
{
    list_remove(&e->waiters, &r->link);
    e->cache->n_waiters[e->key.kind]--;
    send_answer(r, v);
}

/* -- Entries ----------------------------------------------------------------------------------- */

static const struct login_source *source_of(const struct login_entry *e)
{
    return &e->cache->sources[e->key.kind];
}

static struct login_terms terms_of(const struct login_entry *e)
{
    return e->cache->terms(e->cache->proxy, e->key.subject.cluster);
}

static struct list *list_of(const struct login_entry *e)
{
    return &(e->reading ? e->cache->reading : e->cache->idle)[e->key.kind];
}

static struct login_request *first_waiter(const struct login_entry *e)
{
    BUG_ON(list_empty(&e->waiters));
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a request leaves the list before it is freed */
    return LIST_ENTRY(e->waiters.head.next, struct login_request, link);
}

static struct login_entry *entry_get(struct login_cache *c, const struct login_key *key)
{
    struct login_entry *e = NULL;
    HASH_FIND(hh, c->entries, key, sizeof(*key), e);
    if (e)
        return e;
    e = calloc(1, sizeof(*e));
    if (!e)
        return NULL;
    e->key = *key;
    e->cache = c;
    list_init(&e->waiters);
    list_push_back(list_of(e), &e->link);
    HASH_ADD(hh, c->entries, key, sizeof(*key), e);
    return e;
}

static void entry_free(struct login_entry *e)
{
    LIST_FOR_EACH (n, &e->waiters)
        login_request_free(LIST_ENTRY(n, struct login_request, link));
    list_remove(list_of(e), &e->link);
    HASH_DEL(e->cache->entries, e);
    login_value_unref(e->value);
    crypto_wipe(e, sizeof(*e));
    free(e);
}

/* The entry goes too, unless it is being read. */
static void drop_value(struct login_entry *e)
{
    login_value_unref(e->value);
    e->value = NULL;
    if (!e->reading)
        entry_free(e);
}

static bool value_serves(const struct login_entry *e, const struct login_request *r,
                         const struct login_terms *t)
{
    const bool overdue = e->reading && t->now - e->read_terms.now > OVERDUE_AFTER;
    if (!e->value || (r->role && r->role != e->value->oid))
        return false;
    struct login_terms terms = *t;
    if (e->key.kind == LOOKUP_PASSWORD)
        terms.ttl = login_reuse_password_ttl(t, e->value->check.creds.kind == CRED_PASSWORD);
    return e->value_terms.now >= r->since ||
           (e->value->reusable && !r->uncached &&
            login_reuse_serves(source_of(e)->reuse, &e->value_terms, &terms, overdue));
}

static void answer_served(struct login_entry *e, const struct login_terms *t)
{
    LIST_FOR_EACH (n, &e->waiters) {
        struct login_request *r = LIST_ENTRY(n, struct login_request, link);
        if (value_serves(e, r, t))
            answer_waiter(e, r, e->value);
    }
}

/* Other values stay beyond their TTL, because they can still replace a failed read. */
static bool is_wiped_on_expiry(enum login_reuse reuse)
{
    return reuse == REUSE_BRIEFLY || reuse == REUSE_WHILE_WATCHED;
}

static bool tick_entries(struct list *entries, enum login_reuse reuse)
{
    LIST_FOR_EACH (n, entries) {
        struct login_entry *e = LIST_ENTRY(n, struct login_entry, link);
        const struct login_terms t = terms_of(e);
        if (reuse == REUSE_WITHOUT_ANSWER && t.now - e->read_terms.now > OVERDUE_AFTER)
            answer_served(e, &t);
        else if (is_wiped_on_expiry(reuse) && login_reuse_expired(reuse, &e->value_terms, &t))
            drop_value(e);
    }
    return !list_empty(entries);
}

static void on_cache_tick(uv_timer_t *timer)
{
    struct login_cache *c = CONTAINER_OF(timer, struct login_cache, timer);
    bool needed = false;
    for (int i = 0; i < LOOKUP_NR; i++) {
        needed |= tick_entries(&c->reading[i], c->sources[i].reuse);
        if (is_wiped_on_expiry(c->sources[i].reuse))
            needed |= tick_entries(&c->idle[i], c->sources[i].reuse);
    }
    if (!needed)
        uv_timer_stop(timer);
}

/* -- Reads ------------------------------------------------------------------------------------- */

/* Made-up names go to the front: the values of real users must outlast a primary that is down. */
static void set_reading(struct login_entry *e, bool reading)
{
    list_remove(list_of(e), &e->link);
    e->reading = reading;
    if (e->value && e->value->exists)
        list_push_back(list_of(e), &e->link);
    else
        list_push_front(list_of(e), &e->link);
}

static void begin_read(struct login_entry *e)
{
    set_reading(e, true);
    e->read_terms = terms_of(e);
    e->deadline = first_waiter(e)->deadline;
    if (e->cache->proxy->stopping)
        return;
    if (!uv_is_active((uv_handle_t *)&e->cache->timer))
        uv_timer_start(&e->cache->timer, on_cache_tick, TICK_MS, TICK_MS);
    source_of(e)->read(e, first_waiter(e));
}

static void answer_failure(struct login_entry *e, const struct err *why,
                           const struct login_terms *t)
{
    const enum login_reuse reuse = source_of(e)->reuse;
    /* The verifier of a role without LOGIN is not reusable, but it still refuses its clients. */
    const bool replaces = e->value && (e->value->reusable || reuse == REUSE_WITHOUT_ANSWER) &&
                          login_reuse_after_failure(reuse, &e->value_terms, t);
    LIST_FOR_EACH (n, &e->waiters) {
        struct login_request *r = LIST_ENTRY(n, struct login_request, link);
        /* The read has run out of another request's time. */
        if (t->now >= e->deadline && t->now < r->deadline)
            continue;
        if (!replaces || r->uncached)
            r->err = *why;
        answer_waiter(e, r, r->err.code ? NULL : e->value);
    }
}

void login_cache_finish(struct login_entry *e, struct login_value *v, const struct err *why,
                        bool lasting)
{
    BUG_ON(!e->reading);
    const struct login_terms t = terms_of(e);
    if (v || lasting) {
        drop_value(e);
        e->value = v;
        e->value_terms = e->read_terms;
    }
    if (v)
        answer_served(e, &t);
    else
        answer_failure(e, why, &t);
    if (v && !v->exists && !v->reusable)
        drop_value(e);
    if (!list_empty(&e->waiters)) {
        begin_read(e);
        return;
    }
    set_reading(e, false);
    if (!e->value)
        entry_free(e);
    else if (list_of(e)->count > source_of(e)->values_max)
        entry_free(LIST_ENTRY(list_of(e)->head.next, struct login_entry, link));
}

struct posted_value {
    struct login_entry *entry;
    struct login_value *value;
    struct err why;
};

static void on_posted_value(void *owner, const void *copy)
{
    const struct posted_value *n = copy;
    (void)owner;
    login_cache_finish(n->entry, n->value, &n->why, true);
}

void login_cache_post(struct login_entry *e, struct login_value *v, const struct err *why)
{
    const struct posted_value n = {e, v, *why};
    if (!note_send(&e->cache->proxy->loop, on_posted_value, &n, sizeof(n)))
        BUG("no memory for the result of a login check");
}

/* -- Requests ---------------------------------------------------------------------------------- */

static void add_waiter(struct login_entry *e, struct login_request *r, const struct login_terms *t)
{
    /* A password check under way also answers later logins, unless a role has changed since. Each
     * further check may count a failure against an LDAP account. */
    if (r->password && e->reading) {
        password_unref(r->password);
        r->password = password_ref(first_waiter(e)->password);
        if (login_reuse_unchanged(&e->read_terms, t))
            r->since = e->read_terms.now;
    }
    list_push_back(&e->waiters, &r->link);
    e->cache->n_waiters[e->key.kind]++;
    if (!e->reading)
        begin_read(e);
}

static void on_login_request(struct loop_msg *m, struct loop *on)
{
    struct login_request *r = CONTAINER_OF(m, struct login_request, msg);
    const struct proxy *p = on->data;
    const struct login_terms t = r->cache->terms(p, r->key.subject.cluster);
    struct login_entry *e = p->stopping ? NULL : entry_get(r->cache, &r->key);
    if (!e || (int64_t)e->waiters.count >= p->conf->tanist.max_client_conn + JOINED_SPARE) {
        r->err = (struct err){
            .code = ERR_LIMIT, .sqlstate = "53300", .text = "too many logins are under way"};
        send_answer(r, NULL);
    } else if (!r->stranger && value_serves(e, r, &t)) {
        send_answer(r, e->value);
    } else if (source_of(e)->admit && source_of(e)->admit(e, r, &r->err) < 0) {
        send_answer(r, NULL);
        if (!e->value)
            drop_value(e);
    } else {
        add_waiter(e, r, &t);
    }
}

bool login_cache_ask(struct login_cache *c, const struct login_request *request)
{
    BUG_ON(request->key.kind >= LOOKUP_NR || request->key.subject.cluster >= REPL_CLUSTERS_MAX);
    BUG_ON(!request->since || !request->password != (request->key.kind != LOOKUP_PASSWORD));
    struct login_request *r = malloc(sizeof(*r));
    if (!r) {
        password_unref(request->password);
        return false;
    }
    *r = *request;
    r->cache = c;
    r->msg.run = on_login_request;
    const struct slice text = r->password ? password_text(r->password) : (struct slice){0};
    if (!r->password ||
        password_result_hash(&c->secret, &r->key.subject, text, &r->key.hash) == 0) {
        loop_post(&c->proxy->loop, &r->msg);
        return true;
    }
    login_request_free(r);
    return false;
}

struct revocation {
    struct login_cache *cache;
    struct login_subject of;
};

static void revoke_in(struct list *entries, const struct login_subject *of)
{
    LIST_FOR_EACH (n, entries) {
        struct login_entry *e = LIST_ENTRY(n, struct login_entry, link);
        if (e->key.subject.cluster == of->cluster && strcmp(e->key.subject.user, of->user) == 0)
            drop_value(e);
    }
}

static void on_revocation(void *owner, const void *copy)
{
    const struct revocation *n = copy;
    (void)owner;
    revoke_in(&n->cache->idle[LOOKUP_PASSWORD], &n->of);
    revoke_in(&n->cache->reading[LOOKUP_PASSWORD], &n->of);
}

void login_cache_revoke(struct login_cache *c, int cluster, const char *user)
{
    struct revocation n = {.cache = c, .of.cluster = (uint8_t)cluster};
    str_copy(n.of.user, sizeof(n.of.user), user);
    note_send(&c->proxy->loop, on_revocation, &n, sizeof(n));
}

bool login_cache_start(struct login_cache *c, struct proxy *p, const struct login_source *sources,
                       login_terms_fn *terms)
{
    *c = (struct login_cache){.proxy = p, .sources = sources, .terms = terms};
    for (int i = 0; i < LOOKUP_NR; i++) {
        list_init(&c->idle[i]);
        list_init(&c->reading[i]);
    }
    return crypto_random(&c->secret, sizeof(c->secret)) == 0 &&
           uv_timer_init(&p->loop.uv, &c->timer) == 0;
}

void login_cache_close(struct login_cache *c)
{
    BUG_ON(!c->proxy->stopping);
    uv_close((uv_handle_t *)&c->timer, NULL);
}

void login_cache_fini(struct login_cache *c)
{
    struct login_entry *e, *tmp;
    HASH_ITER(hh, c->entries, e, tmp)
    entry_free(e);
    crypto_wipe(&c->secret, sizeof(c->secret));
}
