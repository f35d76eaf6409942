#include "verdicts.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "password.h"
#include "proxy/metadata/roles.h"
#include "verdict_login.h"
#include "proxy/context/worker.h"

enum {
    /* Different passwords that wait on one cluster, and of these from one address. */
    WAITING_MAX = 2048,
    WAITING_OF_ADDRESS_MAX = 512,
    /* Requests for one password. Those of clients that have left still count. */
    JOINED_MAX = 16384,
    /* Nodes that are asked about one password. Each may count a failure against an LDAP account. */
    NODES_MAX = 3,
    NO_NODE_WAIT_S = 10
};

/* One subject and password, and all who wait for the verdict. The first request stands for all. */
struct question {
    struct list_node node;
    struct verdicts *of;
    struct crypto_key hash;
    struct list requests;
    usec_t came_at, deadline;
    /* The rest is set when its first login begins. */
    usec_t began_at;
    uint64_t defaults;
    bool may_cache;
    /* Bit i: node i was asked. */
    uint64_t tried;
    /* Why the first of them gave no verdict. */
    struct err first_error;
    struct verdict_login *login;
};

struct verdicts {
    struct worker *w;
    struct crypto_key key;
    struct list waiting[REPL_CLUSTERS_MAX], running[REPL_CLUSTERS_MAX];
    usec_t expired_at;
    struct verdict_cache cache;
};

static struct worker *judging_worker(const struct proxy *p)
{
    return p->workers[p->n_workers - 1];
}

static struct verdict_request *first_request(const struct question *q)
{
    struct list_node *first = list_first(&q->requests);
    BUG_ON(!first);
    return LIST_ENTRY(first, struct verdict_request, node);
}

/* -- Answers ----------------------------------------------------------------------------------------------------------- */

static void request_free(struct verdict_request *r)
{
    password_unref(r->password);
    creds_clear(&r->creds);
    free(r);
}

static void on_answer(struct loop_msg *m, struct loop *on)
{
    struct verdict_request *r = CONTAINER_OF(m, struct verdict_request, msg);
    r->done(on->data, r);
    request_free(r);
}

/* Without room in the worker's queue, the client's login times out. */
static void send_answer(struct verdict_request *r, enum verdict verdict)
{
    r->verdict = verdict;
    r->msg.run = on_answer;
    if (!loop_post(&r->from->loop, &r->msg))
        request_free(r);
}

static void send_acceptance(struct verdict_request *r, const struct creds *accepted)
{
    r->creds = *accepted;
    r->creds.password = accepted->kind == CRED_PASSWORD ? password_ref(r->password) : NULL;
    send_answer(r, VERDICT_ACCEPTED);
}

static void set_error(struct err *e, const char *sqlstate, const char *text)
{
    err_set(e, ERR_LIMIT, "%s", text);
    str_copy(e->sqlstate, sizeof(e->sqlstate), sqlstate);
}

static void send_unavailable(struct verdict_request *r, const char *sqlstate, const char *text)
{
    set_error(&r->err, sqlstate, text);
    send_answer(r, VERDICT_UNAVAILABLE);
}

/* Ends q, which is in the list `in`. VERDICT_NONE: nobody is told. */
static void question_end(struct question *q, struct list *in, const struct verdict_result *result)
{
    list_remove(in, &q->node);
    while (!list_empty(&q->requests)) {
        struct verdict_request *r = first_request(q);
        list_remove(&q->requests, &r->node);
        r->err = result->err;
        if (result->verdict == VERDICT_NONE)
            request_free(r);
        else if (result->verdict == VERDICT_ACCEPTED)
            send_acceptance(r, &result->creds);
        else
            send_answer(r, result->verdict);
    }
    crypto_wipe(&q->hash, sizeof(q->hash));
    free(q);
}

/* -- Logins ------------------------------------------------------------------------------------------------------------ */

static verdict_login_done on_login_done;

/* Begins a login to the next node, or ends the running question q. */
static void ask_next_node(struct question *q)
{
    struct verdicts *v = q->of;
    const struct verdict_request *r = first_request(q);
    const struct topology *t = worker_topo(v->w, r->subject.cluster);
    int node;
    BUG_ON(q->login);
    while (t && __builtin_popcountll(q->tried) < NODES_MAX &&
           (node = verdict_choose_node(t, q->tried)) >= 0) {
        struct err e = {0};
        const struct verdict_login_spec spec = {
            .w = v->w, .node = &t->nodes[node], .subject = &r->subject, .password = r->password};
        q->tried |= UINT64_C(1) << node;
        q->login = verdict_login_start(&spec, on_login_done, q, &e);
        if (q->login)
            return;
        if (!q->first_error.code)
            q->first_error = e;
    }
    BUG_ON(!q->first_error.code);
    question_end(q, &v->running[r->subject.cluster],
                 &(struct verdict_result){.verdict = VERDICT_UNAVAILABLE, .err = q->first_error});
}

static size_t count_of_address(const struct list *questions, uint64_t address)
{
    size_t n = 0;
    LIST_FOR_EACH (at, questions)
        n += first_request(LIST_ENTRY(at, struct question, node))->address == address;
    return n;
}

/* The oldest question of an address with the fewest logins: an address that floods the queue does not make others wait behind it. */
static struct question *next_in_turn(const struct verdicts *v, int cluster)
{
    struct question *best = NULL;
    size_t fewest = SIZE_MAX;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a question leaves its list before it is freed */
    LIST_FOR_EACH (at, &v->waiting[cluster]) {
        struct question *q = LIST_ENTRY(at, struct question, node);
        const size_t n = count_of_address(&v->running[cluster], first_request(q)->address);
        if (n < fewest) {
            fewest = n;
            best = q;
        }
        if (fewest == 0)
            break;
    }
    return best;
}

static bool has_node(const struct verdicts *v, int cluster)
{
    const struct topology *t = worker_topo(v->w, cluster);
    return t && verdict_choose_node(t, 0) >= 0;
}

static void begin_logins(struct verdicts *v, int cluster)
{
    while (!list_empty(&v->waiting[cluster]) && v->running[cluster].count < VERDICT_LOGINS_MAX &&
           has_node(v, cluster)) {
        struct question *q = next_in_turn(v, cluster);
        BUG_ON(!q);
        list_remove(&v->waiting[cluster], &q->node);
        list_push_back(&v->running[cluster], &q->node);
        q->began_at = worker_now();
        q->defaults = atomic_load_explicit(&v->w->proxy->defaults, memory_order_relaxed);
        /* The first query about roles has nothing to compare with, so it misses an earlier change. */
        q->may_cache = roles_look_of(v->w, cluster)->fresh_until != 0;
        ask_next_node(q);
    }
}

static void on_login_done(void *arg, struct verdict_result *result)
{
    struct question *q = arg;
    struct verdicts *v = q->of;
    const struct verdict_subject *subject = &first_request(q)->subject;
    const int cluster = subject->cluster;
    q->login = NULL;
    if (result->verdict == VERDICT_UNAVAILABLE) {
        if (!q->first_error.code)
            q->first_error = result->err;
        ask_next_node(q);
    } else {
        result->creds.accepted_at = result->creds.read_at = q->began_at;
        result->creds.role = first_request(q)->role;
        if (result->verdict == VERDICT_ACCEPTED && q->may_cache)
            verdict_cache_put(&v->cache, subject, &q->hash, &result->creds, q->defaults);
        question_end(q, &v->running[cluster], result);
    }
    begin_logins(v, cluster);
}

/* -- Requests ---------------------------------------------------------------------------------------------------------- */

static struct verdicts *verdicts_new(struct worker *w)
{
    struct verdicts *v = calloc(1, sizeof(*v));
    if (!v || crypto_random(&v->key, sizeof(v->key)) < 0) {
        free(v);
        return NULL;
    }
    v->w = w;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        list_init(&v->waiting[i]);
        list_init(&v->running[i]);
    }
    return v;
}

static struct verdict_terms terms_now(const struct worker *w, int cluster)
{
    const struct roles_look *look = roles_look_of(w, cluster);
    return (struct verdict_terms){
        .now = worker_now(),
        .ttl = w->conf->auth.auth_cache_ttl,
        .changed_at = look->moved_at,
        .watched_until = look->distrusted_at ? 0 : look->fresh_until,
        .defaults = atomic_load_explicit(&w->proxy->defaults, memory_order_relaxed)};
}

/* A login that began before a role changed does not answer for a client that came after. */
static struct question *find_equal(const struct list *questions, const struct crypto_key *hash,
                                   const struct verdict_terms *terms, uint32_t role)
{
    LIST_FOR_EACH (at, questions) {
        struct question *q = LIST_ENTRY(at, struct question, node);
        const bool current =
            !q->began_at || (q->began_at > terms->changed_at && q->defaults == terms->defaults);
        if (crypto_equal(&q->hash, hash, sizeof(*hash)) && current &&
            first_request(q)->role == role)
            return q;
    }
    return NULL;
}

/* Returns NULL if the queue is full, or without memory. */
static struct question *question_new(struct verdicts *v, const struct verdict_request *r,
                                     const struct crypto_key *hash)
{
    struct list *waiting = &v->waiting[r->subject.cluster];
    if (waiting->count >= WAITING_MAX ||
        count_of_address(waiting, r->address) >= WAITING_OF_ADDRESS_MAX)
        return NULL;
    struct question *q = calloc(1, sizeof(*q));
    if (!q)
        return NULL;
    q->of = v;
    q->hash = *hash;
    q->came_at = worker_now();
    list_init(&q->requests);
    list_push_back(waiting, &q->node);
    return q;
}

static void serve(struct verdicts *v, struct verdict_request *r, const struct crypto_key *hash)
{
    const int cluster = r->subject.cluster;
    const struct verdict_terms terms = terms_now(v->w, cluster);
    const struct creds *accepted = verdict_cache_get(&v->cache, hash, &terms);
    if (accepted && (r->role == 0 || r->role == accepted->role)) {
        send_acceptance(r, accepted);
        return;
    }
    struct question *q = find_equal(&v->running[cluster], hash, &terms, r->role);
    if (!q)
        q = find_equal(&v->waiting[cluster], hash, &terms, r->role);
    if (!q)
        q = question_new(v, r, hash);
    if (!q || q->requests.count >= JOINED_MAX) {
        send_unavailable(r, "53300", "too many passwords wait to be checked");
        return;
    }
    if (!list_empty(&q->requests)) {
        password_unref(r->password);
        r->password = password_ref(first_request(q)->password);
    }
    list_push_back(&q->requests, &r->node);
    if (r->deadline > q->deadline)
        q->deadline = r->deadline;
    begin_logins(v, cluster);
}

static void on_request(struct loop_msg *m, struct loop *on)
{
    struct verdict_request *r = CONTAINER_OF(m, struct verdict_request, msg);
    struct worker *w = on->data;
    struct crypto_key hash;
    if (w->stopping) {
        request_free(r);
        return;
    }
    if (!w->verdicts)
        w->verdicts = verdicts_new(w);
    if (w->verdicts &&
        verdict_hash(&w->verdicts->key, &r->subject, password_text(r->password), &hash) == 0)
        serve(w->verdicts, r, &hash);
    else
        send_unavailable(r, "53200", "no memory to check the password");
    crypto_wipe(&hash, sizeof(hash));
}

bool verdicts_ask(struct worker *w, const struct verdict_request *request)
{
    BUG_ON(request->subject.cluster >= REPL_CLUSTERS_MAX);
    BUG_ON(!request->password || !request->deadline);
    struct verdict_request *r = malloc(sizeof(*r));
    if (!r) {
        password_unref(request->password);
        return false;
    }
    *r = *request;
    r->from = w;
    r->msg.run = on_request;
    if (loop_post(&judging_worker(w->proxy)->loop, &r->msg))
        return true;
    request_free(r);
    return false;
}

struct forget {
    struct loop_msg msg;
    int cluster;
    char user[RAW_NAME_MAX + 1];
};

static void on_forget(struct loop_msg *m, struct loop *on)
{
    struct forget *f = CONTAINER_OF(m, struct forget, msg);
    const struct worker *w = on->data;
    if (w->verdicts)
        verdict_cache_forget(&w->verdicts->cache, f->cluster, f->user);
    free(f);
}

void verdicts_forget(struct worker *w, int cluster, const char *user)
{
    struct forget *f = calloc(1, sizeof(*f));
    if (!f)
        return;
    f->msg.run = on_forget;
    f->cluster = cluster;
    str_copy(f->user, sizeof(f->user), user);
    if (!loop_post(&judging_worker(w->proxy)->loop, &f->msg))
        free(f);
}

/* -- Time -------------------------------------------------------------------------------------------------------------- */

static void expire_waiting(struct verdicts *v, int cluster, usec_t now)
{
    const bool has_one = has_node(v, cluster);
    LIST_FOR_EACH (at, &v->waiting[cluster]) {
        struct question *q = LIST_ENTRY(at, struct question, node);
        if (now < q->deadline && (has_one || now - q->came_at < NO_NODE_WAIT_S * USEC_PER_SEC))
            continue;
        struct verdict_result result = {.verdict = VERDICT_UNAVAILABLE};
        set_error(&result.err, "57P03", "no node has checked the password in time");
        question_end(q, &v->waiting[cluster], &result);
    }
}

void verdicts_tick(struct worker *w, usec_t now)
{
    struct verdicts *v = w->verdicts;
    if (LIKELY(!v))
        return;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        /* The end of a login removes only its own question from the list. */
        LIST_FOR_EACH (at, &v->running[i])
            verdict_login_tick(LIST_ENTRY(at, struct question, node)->login, now);
        expire_waiting(v, i, now);
        begin_logins(v, i);
    }
    if (now - v->expired_at >= USEC_PER_SEC) {
        v->expired_at = now;
        verdict_cache_expire(&v->cache, now, w->conf->auth.auth_cache_ttl);
    }
}

static void drop_all(struct list *questions)
{
    LIST_FOR_EACH (at, questions) {
        struct question *q = LIST_ENTRY(at, struct question, node);
        if (q->login)
            verdict_login_abort(q->login);
        question_end(q, questions, &(struct verdict_result){.verdict = VERDICT_NONE});
    }
}

void verdicts_stop(struct worker *w)
{
    struct verdicts *v = w->verdicts;
    if (!v)
        return;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        drop_all(&v->running[i]);
        drop_all(&v->waiting[i]);
    }
    crypto_wipe(v, sizeof(*v));
    free(v);
    w->verdicts = NULL;
}
