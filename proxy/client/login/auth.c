/* The manager's side: the cache of verifiers, and the queries that fill it. */
#include "auth.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/service/query.h"
#include "proxy/pool/failed_checks.h"
#include "proxy/pool/roles.h"
#include "proxy/wire/crypto.h"
#include "proxy/wire/scram.h"
#include "proxy/context/worker.h"
#include "auth_private.h"
#include "mock_verifier.h"

enum { ENTRIES_MAX = 10000, KEY_MAX = 80 };

/* Questions outlive their clients. This many may wait beyond max_client_conn. */
enum { QUESTIONS_SPARE = 1024 };

/* Wrong passwords in a loop shall not flood the primary: in this time a user causes one query after a refusal, and one before the
 * next login. */
enum { RECHECK_EVERY_MS = 250 };

/* This runs in place of the default auth_query. It gives the same verifiers, and what else PostgreSQL checks at a login. It reads no
 * further column of pg_authid, because a grant may name the columns. */
static const char STANDING_SQL[] =
    "SELECT rolname, rolpassword, rolcanlogin,"
    " (SELECT r.rolvaliduntil < now() FROM pg_roles r WHERE r.rolname = $1)"
    " FROM pg_authid WHERE rolname = $1";

struct entry {
    UT_hash_handle hh;
    struct auth_store *store;
    usec_t fetched_at; /* 0: never */
    usec_t asked_at;   /* for what is known */
    /* The last query for a password that did not fit, and the last one ahead of the login that followed. */
    usec_t rechecked_at, refreshed_at;
    /* A password did not fit, so the role may be about to get a new one. SCRAM needs that before the exchange. */
    bool suspect;
    int cluster;
    uint64_t defaults; /* proxy->defaults then: an ALTER ROLE since may have changed the password */
    /* asked_at and defaults of the query that runs. They count only once its row has come. */
    usec_t sent_at;
    uint64_t sent_defaults;
    bool fetching, found;
    /* The last query was STANDING_SQL. */
    bool is_default_query;
    enum role_standing standing;
    struct question *waiting;
    char verifier[SCRAM_VERIFIER_TEXT_MAX];
    char key[KEY_MAX];
    char user[64];
};

static void on_roles_moved(struct proxy *p, int cluster);

struct auth_store *auth_new(struct proxy *p)
{
    struct auth_store *a = calloc(1, sizeof(*a));
    if (!a)
        return NULL;
    a->proxy = p;
    p->roles = roles_new(p, on_roles_moved);
    if (!p->roles) {
        free(a);
        return NULL;
    }
    uv_timer_init(&p->loop.uv, &a->timer);
    a->timer.data = a;
    return a;
}

static void entry_free(struct auth_store *a, struct entry *e)
{
    HASH_DEL(a->all, e);
    while (e->waiting) {
        struct question *q = e->waiting;
        e->waiting = q->next;
        question_free(q);
    }
    crypto_wipe(e->verifier, sizeof(e->verifier));
    free(e);
}

static void on_timer_closed(uv_handle_t *h)
{
    free(h->data);
}

void auth_free(struct auth_store *a)
{
    struct entry *e, *tmp;
    if (!a)
        return;
    HASH_ITER(hh, a->all, e, tmp)
    entry_free(a, e);
    for (int i = 0; i < a->proxy->n_workers; i++)
        crypto_wipe(a->known[i], sizeof(a->known[i]));
    roles_free(a->proxy->roles);
    uv_close((uv_handle_t *)&a->timer, on_timer_closed);
}

/* Until then nobody needs to be asked again, if nothing changes; 0: the next login asks. */
static usec_t current_until(const struct entry *e)
{
    const struct proxy *p = e->store->proxy;
    const usec_t watched = roles_watched(p->roles, e->cluster),
                 expires = e->fetched_at + p->conf->auth.auth_cache_ttl,
                 until = watched < expires ? watched : expires;
    /* A role that is not there may be made at any moment, and its first login shall succeed. So shall that after a grant of LOGIN. */
    const bool current = e->found && e->standing != STANDING_NO_LOGIN && e->fetched_at &&
                         e->asked_at > e->store->changed_at[e->cluster] &&
                         e->defaults == atomic_load_explicit(&p->defaults, memory_order_relaxed);
    return current && worker_now() < until ? until : 0;
}

static void answer(struct question *q, const struct entry *e, const struct err *err)
{
    struct known *k = &q->known;
    *k = (struct known){.cluster = q->cluster, .found = e && e->found};
    q->err = *err;
    q->w->proxy->auth->n_questions--;
    if (e) {
        k->until = e->suspect ? 0 : current_until(e);
        k->defaults = e->defaults;
        k->standing = e->standing;
        k->changes = atomic_load_explicit(&e->store->changes, memory_order_relaxed);
    }
    str_copy(k->user, sizeof(k->user), q->user);
    if (k->found)
        str_copy(k->verifier, sizeof(k->verifier), e->verifier);
    q->msg.run = q->on_answer;
    if (!loop_post(&q->w->loop, &q->msg))
        question_free(q); /* the client's login times out */
}

static void recheck(struct entry *e);

static bool has_default_query(const struct proxy *p)
{
    return strcmp(p->conf->auth.auth_query, CONF_AUTH_QUERY) == 0;
}

static bool is_true(const struct query_result *r, int col)
{
    return slice_eq(slice_of(query_text(r, 0, col)), "t");
}

static void take_row(struct entry *e, const struct query_result *r)
{
    const bool has_row = query_n_rows(r) > 0 && query_n_cols(r) > 1;
    const char *verifier = has_row ? query_text(r, 0, 1) : NULL;
    if (!verifier)
        e->standing = has_row ? STANDING_NO_PASSWORD : STANDING_UNKNOWN;
    else if (e->is_default_query && is_true(r, 3))
        e->standing = STANDING_EXPIRED;
    else
        e->standing = e->is_default_query && !is_true(r, 2) ? STANDING_NO_LOGIN : STANDING_GOOD;
    crypto_wipe(e->verifier, sizeof(e->verifier));
    e->found = verifier && e->standing != STANDING_EXPIRED &&
               str_copy(e->verifier, sizeof(e->verifier), verifier);
    e->fetched_at = worker_now();
    e->asked_at = e->sent_at;
    e->defaults = e->sent_defaults;
}

/* Answers the logins that a node can judge. Returns whether those were all. */
static bool release_to_nodes(struct entry *e)
{
    for (struct question **at = &e->waiting, *q; (q = *at) != NULL;) {
        if (!q->may_do_without) {
            at = &q->next;
            continue;
        }
        *at = q->next;
        q->does_without = true;
        answer(q, NULL, &(struct err){0});
    }
    return !e->waiting;
}

static void on_result(void *arg, const struct query_result *r, const struct err *err)
{
    struct entry *e = arg;
    static const struct err none;
    const struct background_check check = {.kind = BACKGROUND_PASSWORDS, .cluster = e->cluster};
    const bool denied = err->code != 0 && strcmp(err->sqlstate, "42501") == 0;
    e->fetching = false;
    e->store->n_fetching--;
    if (denied || err->code == 0)
        e->store->denied_at[e->cluster] = denied ? e->sent_at : 0;
    /* Another query may admit only some users, which no node knows. */
    if (denied && e->is_default_query && release_to_nodes(e)) {
        e->fetched_at = 0;
        (void)failed_checks_record(e->store->proxy, check, &none);
        return;
    }
    if (err->code == 0)
        take_row(e, r);
    else
        log_warning("auth.query.failed", "auth_query for user %s: %s", e->user, err->text);
    /* A data exception is about this user's name, which any client can choose. */
    if (slice_starts(slice_of(err->sqlstate), "22") ||
        failed_checks_record(e->store->proxy, check, err) == CHECK_BROKEN)
        e->fetched_at = 0;
    /* While nobody can be asked, what was known last holds: a crowded primary shall not lock out who knows the password. */
    const bool known = err->code == 0 || (e->found && e->fetched_at);
    struct question *q = e->waiting;
    e->waiting = NULL;
    while (q) {
        struct question *next = q->next;
        if (err->code == 0 && q->since > e->asked_at) {
            q->next = e->waiting;
            e->waiting = q;
        } else {
            answer(q, e, known ? &none : err);
        }
        q = next;
    }
    recheck(e);
}

static void drop_idle_entries(struct auth_store *a, bool found)
{
    struct entry *e, *tmp;
    HASH_ITER(hh, a->all, e, tmp)
    if (!e->fetching && !e->waiting && e->found == found)
        entry_free(a, e);
}

static struct entry *entry_get(struct auth_store *a, int cluster, const char *user)
{
    char key[KEY_MAX];
    struct entry *e = NULL;
    snprintf(key, sizeof(key), "%d/%s", cluster, user);
    HASH_FIND_STR(a->all, key, e);
    if (e)
        return e;
    /* Made-up names go first: the verifiers of real users must outlast a node that cannot be asked. */
    if (HASH_COUNT(a->all) >= ENTRIES_MAX) {
        drop_idle_entries(a, false);
        if (HASH_COUNT(a->all) >= ENTRIES_MAX / 2)
            drop_idle_entries(a, true);
    }
    e = calloc(1, sizeof(*e));
    if (!e)
        return NULL;
    e->store = a;
    e->cluster = cluster;
    str_copy(e->key, sizeof(e->key), key);
    str_copy(e->user, sizeof(e->user), user);
    HASH_ADD_STR(a->all, key, e);
    return e;
}

static void on_roles_moved(struct proxy *p, int cluster)
{
    struct auth_store *a = p->auth;
    a->changed_at[cluster] = worker_now();
    forget_known(a);
}

static void fetch(struct entry *e)
{
    struct proxy *p = e->store->proxy;
    struct err err = {0};
    e->is_default_query = has_default_query(p);
    const struct query_spec spec = {.cluster = e->cluster,
                                    .sql = e->is_default_query ? STANDING_SQL
                                                               : p->conf->auth.auth_query,
                                    .params = {e->user},
                                    .n_params = 1,
                                    .timeout = 10 * USEC_PER_SEC};
    BUG_ON(e->fetching);
    e->fetching = true;
    e->store->n_fetching++;
    e->sent_at = worker_now();
    e->sent_defaults = atomic_load_explicit(&p->defaults, memory_order_relaxed);
    mock_verifier_refresh(p, e->cluster);
    if (manager_query(p->manager, &spec, on_result, e, &err) < 0)
        on_result(e, NULL, &err);
}

/* True: *last is now. */
static bool take_turn(usec_t *last)
{
    const usec_t now = worker_now();
    if (now - *last < RECHECK_EVERY_MS * USEC_PER_MS)
        return false;
    *last = now;
    return true;
}

static void on_recheck_timer(uv_timer_t *t)
{
    const struct auth_store *a = t->data;
    for (struct entry *e = a->all; e && !a->proxy->stopping; e = e->hh.next)
        recheck(e);
}

/* Queries for those who wait after a refusal, now or when it is their turn. */
static void recheck(struct entry *e)
{
    uv_timer_t *timer = &e->store->timer;
    if (!e->waiting || e->fetching || e->store->proxy->stopping)
        return;
    if (take_turn(&e->rechecked_at))
        fetch(e);
    else if (!uv_is_active((uv_handle_t *)timer))
        uv_timer_start(timer, on_recheck_timer, RECHECK_EVERY_MS / 2, 0);
}

static void on_misfit(struct entry *e, struct question *q)
{
    if (!e->suspect && e->found) {
        e->suspect = true;
        forget_known(e->store);
    }
    if (e->asked_at >= q->since && e->fetched_at >= e->asked_at) {
        answer(q, e, &(struct err){0});
        return;
    }
    q->next = e->waiting;
    e->waiting = q;
    recheck(e);
}

static void on_login(struct entry *e, struct question *q)
{
    /* A cached answer would tell a stranger that the role exists. */
    if (q->stranger) {
        q->next = e->waiting;
        e->waiting = q;
        if (!e->fetching)
            fetch(e);
        return;
    }
    const bool refreshes = e->suspect && !e->fetching && take_turn(&e->refreshed_at);
    if (refreshes)
        e->suspect = false;
    if (current_until(e) && !refreshes) {
        answer(q, e, &(struct err){0});
        return;
    }
    q->next = e->waiting;
    e->waiting = q;
    if (e->suspect)
        recheck(e);
    else if (!e->fetching)
        fetch(e);
}

/* Each refused query is an error in the server's log, so not every login repeats it. */
static bool is_denied(const struct auth_store *a, int cluster)
{
    const usec_t at = a->denied_at[cluster];
    return at > a->changed_at[cluster] && has_default_query(a->proxy) &&
           worker_now() - at < a->proxy->conf->auth.auth_cache_ttl;
}

void auth_reloaded(struct auth_store *a)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        const struct background_check check = {.kind = BACKGROUND_PASSWORDS, .cluster = i};
        if (a->proxy->conf->auth.method == METHOD_SERVER)
            (void)failed_checks_record(a->proxy, check, &(struct err){0});
        a->denied_at[i] = 0;
    }
}

static void on_forget(struct auth_store *a, struct question *q)
{
    struct entry *e = entry_get(a, q->cluster, q->user);
    if (e)
        e->fetched_at = 0;
    forget_known(a);
    free(q);
}

/* Strangers leave half of the manager's queries to known clients and to the background checks. */
static bool is_overloaded(const struct auth_store *a, const struct question *q)
{
    return a->n_questions > a->proxy->conf->tanist.max_client_conn + QUESTIONS_SPARE ||
           (q->stranger && a->n_fetching >= QUERY_PENDING_MAX / 2);
}

void auth_on_question(struct loop_msg *m, struct loop *on)
{
    (void)on;
    struct question *q = CONTAINER_OF(m, struct question, msg);
    struct auth_store *a = q->w->proxy->auth;
    struct err err = {0};
    if (q->forget) {
        on_forget(a, q);
        return;
    }
    a->n_questions++;
    q->does_without = q->may_do_without && is_denied(a, q->cluster);
    if (q->does_without || !*a->proxy->conf->auth.auth_query) { /* or the auth_file has all users */
        answer(q, NULL, &err);
        return;
    }
    struct entry *e = is_overloaded(a, q) ? NULL : entry_get(a, q->cluster, q->user);
    if (!e) {
        err_set(&err, ERR_LIMIT, "too many logins wait for auth_query");
        answer(q, NULL, &err);
    } else if (q->since) {
        on_misfit(e, q);
    } else {
        on_login(e, q);
    }
}
