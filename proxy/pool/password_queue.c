#include "password_queue.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/lookup_sources.h"
#include "proxy/metadata/metadata.h"
#include "password_check.h"

enum {
    /* These limits are for one cluster. */
    RUNNING_MAX = 4,
    WAITING_MAX = 2048,
    WAITING_OF_ADDRESS_MAX = 512,
    /* Each node that is asked about a password may count a failure against an LDAP account. */
    NODES_MAX = 3,
    NO_NODE_WAIT_S = 10
};

struct queued_check {
    struct list_node node;
    struct password_queue *of;
    struct password_job job;
    usec_t came_at, began_at;
    /* Bit i says that node i was asked. The error is that of the first one. */
    uint64_t tried;
    struct err first_error;
    struct password_check *login;
};

struct password_queue {
    struct worker *w;
    struct list waiting[REPL_CLUSTERS_MAX], running[REPL_CLUSTERS_MAX];
};

static const struct err too_late = {
    .code = ERR_LIMIT, .sqlstate = "57P03", .text = "no node has checked the password in time"};

static void end_check(struct queued_check *q, struct list *in, struct login_value *v,
                      const struct err *why)
{
    list_remove(in, &q->node);
    login_cache_post(q->job.entry, v, why);
    free(q);
}

static password_check_done on_check_done;

/* Begins a login to the next node, or ends the running check q. */
static void ask_next_node(struct queued_check *q)
{
    struct password_queue *v = q->of;
    const struct login_request *r = q->job.request;
    const struct topology *t = worker_topo(v->w, r->key.subject.cluster);
    int node;
    BUG_ON(q->login);
    while (t && __builtin_popcountll(q->tried) < NODES_MAX &&
           (node = password_result_node(t, q->tried)) >= 0) {
        struct err e = {0};
        const struct password_check_spec spec = {.w = v->w,
                                                 .node = &t->nodes[node],
                                                 .subject = &r->key.subject,
                                                 .password = r->password};
        q->tried |= UINT64_C(1) << node;
        q->login = password_check_start(&spec, on_check_done, q, &e);
        if (q->login)
            return;
        if (!q->first_error.code)
            q->first_error = e;
    }
    BUG_ON(!q->first_error.code);
    end_check(q, &v->running[r->key.subject.cluster], NULL, &q->first_error);
}

static size_t count_of_address(const struct list *checks, uint64_t address)
{
    size_t n = 0;
    LIST_FOR_EACH (at, checks)
        n += LIST_ENTRY(at, struct queued_check, node)->job.request->address == address;
    return n;
}

/* Returns the oldest check of an address with the fewest logins: an address that floods the queue does not make others wait behind it. */
static struct queued_check *next_in_turn(const struct password_queue *v, int cluster)
{
    struct queued_check *best = NULL;
    size_t fewest = SIZE_MAX;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a check leaves its list before it is freed */
    LIST_FOR_EACH (at, &v->waiting[cluster]) {
        struct queued_check *q = LIST_ENTRY(at, struct queued_check, node);
        const size_t n = count_of_address(&v->running[cluster], q->job.request->address);
        if (n < fewest) {
            fewest = n;
            best = q;
        }
        if (fewest == 0)
            break;
    }
    return best;
}

static bool has_node(const struct password_queue *v, int cluster)
{
    const struct topology *t = worker_topo(v->w, cluster);
    return t && password_result_node(t, 0) >= 0;
}

static void begin_checks(struct password_queue *v, int cluster)
{
    while (!list_empty(&v->waiting[cluster]) && v->running[cluster].count < RUNNING_MAX &&
           has_node(v, cluster)) {
        struct queued_check *q = next_in_turn(v, cluster);
        BUG_ON(!q);
        list_remove(&v->waiting[cluster], &q->node);
        list_push_back(&v->running[cluster], &q->node);
        q->began_at = worker_now();
        ask_next_node(q);
    }
}

static struct login_value *value_of(const struct queued_check *q,
                                    const struct password_outcome *outcome, struct err *e)
{
    struct login_value *v = login_value_new(0, e);
    if (!v)
        return NULL;
    v->exists = v->reusable = outcome->result == PASSWORD_ACCEPTED;
    v->check = *outcome;
    v->check.creds.accepted_at = v->check.creds.read_at = q->began_at;
    v->check.creds.role = v->oid = q->job.request->role;
    return v;
}

static void on_check_done(void *arg, const struct password_outcome *outcome)
{
    struct queued_check *q = arg;
    struct password_queue *v = q->of;
    const int cluster = q->job.request->key.subject.cluster;
    struct err e = {0};
    q->login = NULL;
    if (!q->first_error.code)
        q->first_error = outcome->err;
    if (outcome->result == PASSWORD_UNAVAILABLE)
        ask_next_node(q);
    else
        end_check(q, &v->running[cluster], value_of(q, outcome, &e), &e);
    begin_checks(v, cluster);
}

static struct password_queue *queue_new(struct worker *w)
{
    struct password_queue *v = calloc(1, sizeof(*v));
    if (!v)
        return NULL;
    v->w = w;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        list_init(&v->waiting[i]);
        list_init(&v->running[i]);
    }
    return v;
}

void password_queue_add(void *owner, const void *copy)
{
    static const struct err full = {
        .code = ERR_LIMIT, .sqlstate = "53300", .text = "too many passwords wait to be checked"};
    struct worker *w = owner;
    const struct password_job *job = copy;
    const int cluster = job->request->key.subject.cluster;
    if (!w->password_queue && !w->life.stopping)
        w->password_queue = queue_new(w);
    struct password_queue *v = w->password_queue;
    const bool has_room =
        v && v->waiting[cluster].count < WAITING_MAX &&
        count_of_address(&v->waiting[cluster], job->request->address) < WAITING_OF_ADDRESS_MAX;
    struct queued_check *q = has_room ? malloc(sizeof(*q)) : NULL;
    if (!q) {
        login_cache_post(job->entry, NULL, &full);
        return;
    }
    *q = (struct queued_check){.of = v, .job = *job, .came_at = worker_now()};
    list_push_back(&v->waiting[cluster], &q->node);
    begin_checks(v, cluster);
}

void password_queue_revoke(struct worker *w, int cluster, const char *user)
{
    login_cache_revoke(&w->proxy->metadata->logins, cluster, user);
}

void password_queue_tick(struct worker *w, usec_t now)
{
    struct password_queue *v = w->password_queue;
    for (int i = 0; v && i < REPL_CLUSTERS_MAX; i++) {
        /* The end of a login removes only its own check from the list. */
        LIST_FOR_EACH (at, &v->running[i])
            password_check_tick(LIST_ENTRY(at, struct queued_check, node)->login, now);
        LIST_FOR_EACH (at, &v->waiting[i]) {
            struct queued_check *q = LIST_ENTRY(at, struct queued_check, node);
            if (now >= q->job.request->deadline ||
                (now - q->came_at >= NO_NODE_WAIT_S * USEC_PER_SEC && !has_node(v, i)))
                end_check(q, &v->waiting[i], NULL, &too_late);
        }
        begin_checks(v, i);
    }
}

static void end_all(struct list *checks)
{
    LIST_FOR_EACH (at, checks) {
        struct queued_check *q = LIST_ENTRY(at, struct queued_check, node);
        if (q->login)
            password_check_abort(q->login);
        end_check(q, checks, NULL, &too_late);
    }
}

void password_queue_stop(struct worker *w)
{
    for (int i = 0; w->password_queue && i < REPL_CLUSTERS_MAX; i++) {
        end_all(&w->password_queue->running[i]);
        end_all(&w->password_queue->waiting[i]);
    }
    free(w->password_queue);
    w->password_queue = NULL;
}
