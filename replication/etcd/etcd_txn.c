/* The transactions of the etcd client, each with its attempts and the login before them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "etcd_private.h"
#include "etcd_text.h"

enum { ATTEMPTS_MAX = ETCD_TOTAL_MS / ETCD_TIMEOUT_MS };
/* Two copies of a transaction that etcd has committed together are answered within this time. */
enum { COPY_ANSWER_MS = 50 };

/* One copy of a request, or the login before it. */
struct attempt {
    struct request *request;
    struct etcd_call *call; /* NULL: this place is free */
    /* -1: a reload has removed its URL. */
    int endpoint;
    uint64_t began; /* ms of the loop */
};

struct request {
    struct list_node node;
    struct etcd *etcd;
    struct attempt attempts[ATTEMPTS_MAX], *newest;
    /* When the next attempt begins, in ms of the loop; 0: never. */
    uint64_t due_at;
    char cluster[TOPO_NAME_MAX], *body;
    bool changes, repeatable;
    /* An attempt that has ended may have been done; one was refused, perhaps because another was done. */
    bool maybe_done, refused;
    bool renewed; /* logged in for it once: a second time would not help */
    int tries;
    uint64_t began; /* ms of the loop */
    int64_t
        at_revision; /* what had been seen when it was sent: an answer that knows less is stale */
    uint64_t at_term;
    etcd_answer_cb done;
    void *arg;
};

static void set_trouble(struct etcd *s, int endpoint, const char *why)
{
    snprintf(s->trouble, sizeof(s->trouble), "%.80s: %.310s",
             endpoint < 0 ? "a removed URL" : s->urls[endpoint], why);
}

static void request_send(struct request *r, int endpoint);
static void on_overdue(uv_timer_t *t);

static int count_attempts(const struct request *r)
{
    int n = 0;
    for (int i = 0; i < ATTEMPTS_MAX; i++)
        n += r->attempts[i].call != NULL;
    return n;
}

/* Returns the request that is due first, or NULL. */
static struct request *first_due(struct etcd *s)
{
    struct request *first = NULL;
    LIST_FOR_EACH (at, &s->requests) {
        struct request *r = LIST_ENTRY(at, struct request, node);
        if (r->due_at && (!first || r->due_at < first->due_at))
            first = r;
    }
    return first;
}

static void schedule_requests(struct etcd *s)
{
    const struct request *r = first_due(s);
    const uint64_t now = uv_now(s->overdue.loop);
    if (r)
        uv_timer_start(&s->overdue, on_overdue, r->due_at > now ? r->due_at - now : 0, 0);
    else
        uv_timer_stop(&s->overdue);
}

static int request_ms_left(const struct request *r)
{
    const uint64_t spent = uv_now(r->etcd->overdue.loop) - r->began;
    return spent < ETCD_TOTAL_MS ? ETCD_TOTAL_MS - (int)spent : 0;
}

static bool request_may_try(const struct request *r)
{
    return !r->refused && r->tries < r->etcd->n_urls && request_ms_left(r) >= ETCD_TIMEOUT_MS / 2 &&
           count_attempts(r) < ATTEMPTS_MAX;
}

static void request_answer(struct request *r, const struct kv_answer *a)
{
    const etcd_answer_cb done = r->done;
    void *arg = r->arg;
    for (int i = 0; i < ATTEMPTS_MAX; i++)
        if (r->attempts[i].call)
            etcd_http_cancel(r->attempts[i].call);
    r->etcd->unanswered = a->outcome == KV_UNKNOWN;
    list_remove(&r->etcd->requests, &r->node);
    schedule_requests(r->etcd);
    free(r->body);
    free(r);
    done(arg, a);
}

static void request_fail(struct request *r, const char *why)
{
    struct kv_answer a = {.outcome = KV_UNKNOWN};
    r->etcd->writes_fail |= r->changes;
    (void)str_copy(a.why, sizeof(a.why), why);
    request_answer(r, &a);
}

/* `harmless`: nobody can have changed anything because of it, so it may be asked again elsewhere. Else a repetition that is refused
 * would hide that the first one was done. */
static void attempt_failed(const struct attempt *at, bool harmless, const char *why)
{
    struct request *r = at->request;
    struct etcd *s = r->etcd;
    set_trouble(s, at->endpoint, why);
    etcd_leave_endpoint(s, at->endpoint);
    r->tries++;
    r->maybe_done |= !harmless;
    if (harmless && at == r->newest && request_may_try(r))
        request_send(r, (at->endpoint + 1) % s->n_urls);
    else if (count_attempts(r) == 0)
        request_fail(r, s->trouble);
}

static void on_overdue(uv_timer_t *t)
{
    struct etcd *s = t->data;
    struct request *r = first_due(s);
    BUG_ON(!r);
    r->due_at = 0;
    if (!s->trouble[0])
        set_trouble(s, r->newest->endpoint, "the answer is late");
    if (r->refused) {
        request_fail(r, s->trouble);
        return;
    }
    if (request_may_try(r))
        request_send(r, (r->newest->endpoint + 1) % s->n_urls);
    schedule_requests(s);
}

/* A reading may come from a member that is behind; what changes something went through the consensus, and if it shows less than
 * before, etcd itself went back. */
static bool is_stale(const struct request *r, const struct kv_answer *a, uint64_t term)
{
    return !r->changes && a->etcd_id == r->etcd->cluster_id &&
           (a->revision < r->at_revision || term < r->at_term);
}

static void learn_marks(struct etcd *s, const struct request *r, const struct kv_answer *a,
                        uint64_t term)
{
    const bool other = a->etcd_id != s->cluster_id || a->revision < r->at_revision;
    s->cluster_id = a->etcd_id;
    s->revision = other || a->revision > s->revision ? a->revision : s->revision;
    s->term = other || term > s->term ? term : s->term;
}

static void attempt_answered(const struct attempt *at, const struct kv_answer *a)
{
    struct request *r = at->request;
    struct etcd *s = r->etcd;
    const uint64_t now = uv_now(s->overdue.loop);
    *(r->changes ? &s->write_ms : &s->read_ms) = (int)MIN(now - at->began, ETCD_TOTAL_MS);
    s->answered = at->endpoint;
    const bool has_copy = r->maybe_done || count_attempts(r) > 0;
    if (has_copy && at->endpoint >= 0)
        etcd_use_endpoint(s, at->endpoint);
    /* The refusal may hide that another copy was done. */
    if (has_copy && r->changes && a->outcome == KV_REFUSED) {
        r->refused = true;
        r->due_at = now + COPY_ANSWER_MS;
        schedule_requests(s);
        return;
    }
    s->writes_fail &= !r->changes;
    if (!s->writes_fail)
        s->trouble[0] = '\0';
    request_answer(r, a);
}

static void on_txn_end(void *arg, const struct etcd_http_end *end)
{
    struct attempt *at = arg;
    struct request *r = at->request;
    struct etcd *s = r->etcd;
    struct kv_answer a;
    struct etcd_failure f;
    char *memory;
    uint64_t term;
    at->call = NULL;
    if (!end->whole) {
        attempt_failed(at, !end->sent || !r->changes, end->why);
    } else if (!etcd_text_answer(end->text, end->n, s->conf.prefix, r->cluster, &a, &term, &memory,
                                 &f)) {
        if (etcd_text_wants_login(&f) && s->conf.user[0] && !r->renewed) {
            r->renewed = true;
            etcd_set_login(s, LOGIN_WANTED, NULL);
            request_send(r, at->endpoint);
        } else {
            attempt_failed(at, !r->changes, f.why);
        }
    } else if (is_stale(r, &a, term)) {
        free(memory);
        attempt_failed(at, true, "the member is behind the others");
    } else {
        learn_marks(s, r, &a, term);
        attempt_answered(at, &a);
        free(memory);
    }
}

static void on_login_end(void *arg, const struct etcd_http_end *end)
{
    struct attempt *at = arg;
    struct request *r = at->request;
    struct etcd_failure f = {0};
    at->call = NULL;
    char *token = end->whole ? etcd_text_token(end->text, end->n, &f) : NULL;
    if (token || f.code == ETCD_CODE_STATE) {
        etcd_set_login(r->etcd, token ? LOGIN_DONE : LOGIN_NEEDLESS, token);
        r->renewed = true;
        request_send(r, at->endpoint);
    } else if (f.code == ETCD_CODE_INVALID) { /* wrong everywhere */
        set_trouble(r->etcd, at->endpoint, f.why);
        request_fail(r, r->etcd->trouble);
    } else {
        attempt_failed(at, true, end->whole ? f.why : end->why);
    }
}

/* Endpoint -1 stands for the one in use. */
static void request_send(struct request *r, int endpoint)
{
    struct etcd *s = r->etcd;
    struct attempt *at = r->attempts;
    BUG_ON(count_attempts(r) == ATTEMPTS_MAX);
    while (at->call)
        at++;
    *at = (struct attempt){.request = r,
                           .endpoint = endpoint < 0 ? s->at : endpoint,
                           .began = uv_now(s->overdue.loop)};
    r->newest = at;
    const bool login = s->login == LOGIN_WANTED;
    const int expected = etcd_expected_ms(r->changes ? s->write_ms : s->read_ms);
    struct etcd_post p = {.timeout_ms =
                              r->repeatable ? MAX(request_ms_left(r), ETCD_TIMEOUT_MS) : expected,
                          .on_end = on_txn_end,
                          .arg = at};
    if (login) {
        p.body = etcd_text_login(s->conf.user, s->password);
        p.timeout_ms = ETCD_LOGIN_MS;
        p.on_end = on_login_end;
    } else {
        p.body = strdup(r->body);
        BUG_ON(!p.body);
    }
    at->call = etcd_send(s, at->endpoint, login ? "/v3/auth/authenticate" : "/v3/kv/txn", &p);
    r->due_at = r->repeatable && !login ? at->began + (uint64_t)expected : 0;
    schedule_requests(s);
}

void etcd_txn(struct etcd *s, const char *cluster, const struct kv_txn *t, etcd_answer_cb done,
              void *arg)
{
    BUG_ON(s->closing);
    struct request *r = calloc(1, sizeof(*r));
    BUG_ON(!r || !str_copy(r->cluster, sizeof(r->cluster), cluster));
    r->etcd = s;
    r->body = etcd_text_txn(s->conf.prefix, cluster, t);
    r->changes = t->n_changes > 0;
    r->repeatable = kv_is_repeatable(t);
    r->at_revision = s->revision;
    r->at_term = s->term;
    r->began = uv_now(s->reopen.loop);
    r->done = done;
    r->arg = arg;
    list_push_back(&s->requests, &r->node);
    request_send(r, s->at);
}

void etcd_txn_fail_all(struct etcd *s, const char *why)
{
    LIST_FOR_EACH (at, &s->requests) {
        request_fail(LIST_ENTRY(at, struct request, node), why);
    }
}

void etcd_txn_renumber(struct etcd *s, const int moved[COORDINATION_URLS_MAX])
{
    LIST_FOR_EACH (at, &s->requests) {
        struct request *r = LIST_ENTRY(at, struct request, node);
        for (int i = 0; i < ATTEMPTS_MAX; i++)
            if (r->attempts[i].endpoint >= 0)
                r->attempts[i].endpoint = moved[r->attempts[i].endpoint];
    }
}
