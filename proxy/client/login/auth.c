/* The manager's side: auth_query for each login, and the last result of each user. */
#include "auth.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/service/query.h"
#include "replication/publish/publish.h"
#include "proxy/metadata/failed_checks.h"
#include "proxy/pool/group_role.h"
#include "proxy/wire/crypto.h"
#include "proxy/wire/scram.h"
#include "proxy/context/worker.h"
#include "auth_private.h"
#include "mock_verifier.h"

enum { ENTRIES_MAX = 10000, KEY_MAX = 80 };

/* Questions outlive their clients. This many may wait beyond max_client_conn. */
enum { QUESTIONS_SPARE = 1024 };

/* A query is overdue after this time, and the last result answers in its place. */
enum { OVERDUE_MS = 2000, OVERDUE_CHECK_MS = 250 };

/* This runs in place of the default auth_query. It gives the same verifiers, and what else PostgreSQL checks at a login. It reads no
 * further column of pg_authid, because a grant may name the columns. */
static const char STANDING_SQL[] =
    "SELECT rolname, rolpassword, rolcanlogin, expired, role FROM pg_authid,"
    " (SELECT rolvaliduntil < now(), oid FROM pg_roles WHERE rolname = $1) r(expired, role)"
    " WHERE rolname = $1";

struct entry {
    UT_hash_handle hh;
    struct auth_store *store;
    usec_t fetched_at; /* 0: never */
    usec_t asked_at;   /* for what is known */
    int cluster;
    uint64_t defaults; /* proxy->defaults then: an ALTER ROLE since may have changed the password */
    /* asked_at and defaults of the query that runs. They count only once its row has come. */
    usec_t sent_at;
    uint64_t sent_defaults;
    bool fetching, found;
    /* The last query was STANDING_SQL. */
    bool is_default_query;
    enum role_standing standing;
    struct role_seen role;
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

/* The last result may stand in for a primary that does not answer, unless it may be outdated. */
static bool may_stand_in(const struct entry *e)
{
    const struct proxy *p = e->store->proxy;
    return e->found && e->standing != STANDING_NO_LOGIN && e->fetched_at &&
           worker_now() - e->fetched_at < p->conf->auth.auth_cache_ttl &&
           e->asked_at > e->store->changed_at[e->cluster] &&
           e->defaults == atomic_load_explicit(&p->defaults, memory_order_relaxed);
}

static bool is_overdue(const struct entry *e)
{
    return e->fetching && worker_now() - e->sent_at > OVERDUE_MS * USEC_PER_MS;
}

static void answer(struct question *q, const struct entry *e, const struct err *err)
{
    struct known *k = &q->known;
    *k = (struct known){.found = e && e->found};
    q->err = *err;
    q->w->proxy->auth->n_questions--;
    if (e) {
        k->standing = e->standing;
        k->role = e->role;
        k->read_at = e->asked_at;
    }
    if (k->found)
        str_copy(k->verifier, sizeof(k->verifier), e->verifier);
    q->msg.run = q->on_answer;
    if (!loop_post(&q->w->loop, &q->msg))
        question_free(q); /* the client's login times out */
}

static void fetch(struct entry *e);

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
    e->role = (struct role_seen){0};
    if (has_row && e->is_default_query)
        e->role.known = identity_parse_oid(slice_of(query_text(r, 0, 4)), &e->role.oid);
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
    if (e->waiting)
        fetch(e);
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
    p->auth->changed_at[cluster] = worker_now();
}

/* A frozen primary answers nothing, and it takes a while until it is declared down. */
static void on_overdue_timer(uv_timer_t *t)
{
    const struct auth_store *a = t->data;
    for (struct entry *e = a->all; e && !a->proxy->stopping; e = e->hh.next)
        while (e->waiting && is_overdue(e) && may_stand_in(e)) {
            struct question *q = e->waiting;
            e->waiting = q->next;
            answer(q, e, &(struct err){0});
        }
    if (a->n_fetching == 0)
        uv_timer_stop(t);
}

static void fetch(struct entry *e)
{
    struct proxy *p = e->store->proxy;
    struct err err = {0};
    e->is_default_query = auth_query_is_default(p->conf);
    const struct query_spec spec = {.cluster = e->cluster,
                                    .sql = e->is_default_query ? STANDING_SQL
                                                               : p->conf->auth.auth_query,
                                    .params = {e->user},
                                    .n_params = 1,
                                    .timeout = 10 * USEC_PER_SEC,
                                    .repeated = e->is_default_query};
    BUG_ON(e->fetching);
    e->fetching = true;
    e->store->n_fetching++;
    e->sent_at = worker_now();
    e->sent_defaults = atomic_load_explicit(&p->defaults, memory_order_relaxed);
    if (!uv_is_active((uv_handle_t *)&e->store->timer))
        uv_timer_start(&e->store->timer, on_overdue_timer, OVERDUE_CHECK_MS, OVERDUE_CHECK_MS);
    mock_verifier_refresh(p, e->cluster);
    if (manager_query(p->manager, &spec, on_result, e, &err) < 0)
        on_result(e, NULL, &err);
}

/* One query runs for a user at a time. All logins that come meanwhile share the next one. */
static void on_login(struct entry *e, struct question *q)
{
    const bool answers =
        roles_primary_is_up(publish_current(e->store->proxy->publish, e->cluster)) &&
        !is_overdue(e);
    /* A quick answer would tell a stranger that the role exists. */
    if (!answers && !q->stranger && may_stand_in(e)) {
        answer(q, e, &(struct err){0});
        return;
    }
    q->next = e->waiting;
    e->waiting = q;
    if (!e->fetching)
        fetch(e);
}

/* Each refused query is an error in the server's log, so not every login repeats it. */
static bool is_denied(const struct auth_store *a, int cluster)
{
    const usec_t at = a->denied_at[cluster];
    return at > a->changed_at[cluster] && auth_query_is_default(a->proxy->conf) &&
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
    } else {
        on_login(e, q);
    }
}
