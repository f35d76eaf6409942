#include "etcd.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/list.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf_coordination.h"
#include "etcd_http.h"
#include "etcd_survey.h"
#include "etcd_text.h"

enum { WATCH_PAUSE_MIN_MS = 100, WATCH_PAUSE_MAX_MS = 5000 };
enum { ATTEMPTS_MAX = ETCD_TOTAL_MS / ETCD_TIMEOUT_MS };
/* The longest wait for a connection, or before the next attempt. */
enum { SLOW_MS = ETCD_TOTAL_MS - ETCD_TIMEOUT_MS };
/* Two copies of a transaction that etcd has committed together are answered within this time. */
enum { COPY_ANSWER_MS = 50 };

static_assert((int)COORDINATION_URLS_MAX <= (int)ETCD_HOSTS_MAX,
              "each endpoint may have its own host");

enum etcd_login {
    LOGIN_WANTED = 1, /* before anything else */
    LOGIN_DONE,
    LOGIN_NEEDLESS /* no user is configured, or authentication is off there */
};

struct etcd {
    struct coordination_conf conf;
    char urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    int n_urls, at; /* at: the endpoint that is asked next */
    int answered;   /* the one that answered last; -1: none */
    char password[COORDINATION_PASSWORD_MAX];
    enum etcd_login login;
    char *token; /* "" but for LOGIN_DONE */
    struct etcd_http *http;
    struct etcd_survey *survey;
    uv_timer_t reopen;  /* watches */
    uv_timer_t overdue; /* requests */
    struct list requests, watches;

    /* The newest that any endpoint has shown. */
    uint64_t cluster_id, term;
    int64_t revision;

    struct etcd_usage usage;
    /* When it is asked for next, in ms of the loop. */
    uint64_t measure_at;
    /* Valid while usage.asked. */
    struct etcd_call *measure_call;

    /* How long the last answer to a read took, and that to a write. */
    int read_ms, write_ms;
    /* The last request has got no answer. */
    bool unanswered;
    char trouble[KV_WHY_MAX];
    /* A write has failed, and none has succeeded since. A full quota, for one, lets reads succeed. */
    bool writes_fail;
    bool closing;
    /* What has not closed yet: the timers, and the HTTP client and the survey of each configuration. */
    int parts;
    void (*done)(void *arg);
    void *done_arg;
};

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

struct watch {
    struct list_node node;
    struct etcd *etcd;
    struct etcd_call *call; /* NULL: closed until open_at */
    char cluster[TOPO_NAME_MAX];
    int endpoint;
    uint64_t open_at; /* ms of the loop */
    uint64_t pause;
    void (*on_change)(void *arg);
    void *arg;
};

/* ---- Endpoints ----------------------------------------------------------------------------------------------------- */

static void watch_close(struct watch *b, uint64_t pause);

static void set_trouble(struct etcd *s, int endpoint, const char *why)
{
    snprintf(s->trouble, sizeof(s->trouble), "%.80s: %.310s",
             endpoint < 0 ? "a removed URL" : s->urls[endpoint], why);
}

/* The watches go along. */
static void use_endpoint(struct etcd *s, int endpoint)
{
    s->at = endpoint;
    LIST_FOR_EACH (at, &s->watches) {
        struct watch *b = LIST_ENTRY(at, struct watch, node);
        if (b->call && b->endpoint != endpoint)
            watch_close(b, 0);
    }
}

/* Whatever failed there, the next endpoint is asked from now on. */
static void leave_endpoint(struct etcd *s, int endpoint)
{
    if (s->at == endpoint)
        use_endpoint(s, (endpoint + 1) % s->n_urls);
}

/* An etcd that is known to be slow gets no second copy of each request. */
static int expected_ms(int last_ms)
{
    return MIN(MAX(2 * last_ms, ETCD_TIMEOUT_MS), SLOW_MS);
}

static struct etcd_call *post(struct etcd *s, int endpoint, const char *path, struct etcd_post *p)
{
    char url[COORDINATION_URL_MAX + 32];
    snprintf(url, sizeof(url), "%s%s", s->urls[endpoint], path);
    p->url = url;
    p->token = s->token;
    p->connect_ms = s->unanswered ? SLOW_MS : expected_ms(s->write_ms);
    return etcd_http_post(s->http, p);
}

static void set_login(struct etcd *s, enum etcd_login login, char *token)
{
    if (s->token) {
        explicit_bzero(s->token, strlen(s->token));
        free(s->token);
    }
    s->login = login;
    s->token = token ? token : strdup("");
    BUG_ON(!s->token);
}

/* ---- Transactions -------------------------------------------------------------------------------------------------- */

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
    leave_endpoint(s, at->endpoint);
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
        use_endpoint(s, at->endpoint);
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
            set_login(s, LOGIN_WANTED, NULL);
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
        set_login(r->etcd, token ? LOGIN_DONE : LOGIN_NEEDLESS, token);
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
    const int expected = expected_ms(r->changes ? s->write_ms : s->read_ms);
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
    at->call = post(s, at->endpoint, login ? "/v3/auth/authenticate" : "/v3/kv/txn", &p);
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

/* ---- Watches --------------------------------------------------------------------------------------------------------- */

static void on_reopen(uv_timer_t *t);

/* One timer for the watch that is due first. */
static void schedule_watches(struct etcd *s)
{
    const uint64_t now = uv_now(s->reopen.loop);
    uint64_t first = UINT64_MAX;
    LIST_FOR_EACH (at, &s->watches) {
        const struct watch *b = LIST_ENTRY(at, struct watch, node);
        if (!b->call && b->open_at < first)
            first = b->open_at;
    }
    if (first == UINT64_MAX)
        uv_timer_stop(&s->reopen);
    else
        uv_timer_start(&s->reopen, on_reopen, first > now ? first - now : 0, 0);
}

static void watch_close(struct watch *b, uint64_t pause)
{
    if (b->call)
        etcd_http_cancel(b->call);
    b->call = NULL;
    b->open_at = uv_now(b->etcd->reopen.loop) + pause;
    schedule_watches(b->etcd);
}

/* The reason is left to the next transaction, whose error says more. */
static void watch_failed(struct watch *b)
{
    const uint64_t pause = b->pause;
    b->pause = pause * 2 < WATCH_PAUSE_MAX_MS ? pause * 2 : WATCH_PAUSE_MAX_MS;
    watch_close(b, pause);
    leave_endpoint(b->etcd, b->endpoint);
}

static void on_watch_line(void *arg, const char *line, size_t n)
{
    struct watch *b = arg;
    struct etcd_failure f;
    if (etcd_text_watched(line, n, &f)) {
        b->pause = WATCH_PAUSE_MIN_MS;
        b->on_change(b->arg);
    } else {
        watch_failed(b);
    }
}

static void on_watch_end(void *arg, const struct etcd_http_end *end)
{
    struct watch *b = arg;
    (void)end;
    b->call = NULL;
    watch_failed(b);
}

static void watch_open(struct watch *b)
{
    struct etcd *s = b->etcd;
    if (s->login == LOGIN_WANTED) { /* transactions see to it */
        watch_close(b, WATCH_PAUSE_MIN_MS);
        return;
    }
    b->endpoint = s->at;
    struct etcd_post p = {.body = etcd_text_watch(s->conf.prefix, b->cluster),
                          .on_line = on_watch_line,
                          .on_end = on_watch_end,
                          .arg = b};
    b->call = post(s, s->at, "/v3/watch", &p);
}

static void on_reopen(uv_timer_t *t)
{
    struct etcd *s = t->data;
    const uint64_t now = uv_now(t->loop);
    LIST_FOR_EACH (at, &s->watches) {
        struct watch *b = LIST_ENTRY(at, struct watch, node);
        if (!b->call && b->open_at <= now)
            watch_open(b);
    }
    schedule_watches(s);
}

void etcd_watch(struct etcd *s, const char *cluster, void (*on_change)(void *arg), void *arg)
{
    BUG_ON(s->closing);
    struct watch *b = calloc(1, sizeof(*b));
    BUG_ON(!b || !str_copy(b->cluster, sizeof(b->cluster), cluster));
    b->etcd = s;
    b->pause = WATCH_PAUSE_MIN_MS;
    b->on_change = on_change;
    b->arg = arg;
    list_push_back(&s->watches, &b->node);
    watch_close(b, 0);
}

/* ---- The quota ----------------------------------------------------------------------------------------------------- */

/* A failed request leaves the last figures. */
static void on_metrics_end(void *arg, const struct etcd_http_end *end)
{
    struct etcd_usage *u = &((struct etcd *)arg)->usage;
    u->asked = false;
    if (!end->whole)
        return;
    u->size = etcd_text_metric(end->text, end->n, "etcd_mvcc_db_total_size_in_bytes");
    u->quota = etcd_text_metric(end->text, end->n, "etcd_server_quota_backend_bytes");
}

/* The metrics need no login, and before etcd 3.6 nothing else reports the quota. */
void etcd_measure(struct etcd *s)
{
    enum { EVERY_MS = 60000, TIMEOUT_MS = 5000 };
    const uint64_t now = uv_now(s->reopen.loop);
    struct etcd_post p = {.timeout_ms = TIMEOUT_MS, .on_end = on_metrics_end, .arg = s};
    if (s->closing || s->usage.asked || now < s->measure_at)
        return;
    s->usage.asked = true;
    s->measure_at = now + EVERY_MS;
    s->measure_call = post(s, s->at, "/metrics", &p);
}

struct etcd_usage etcd_usage(const struct etcd *s)
{
    return s->usage;
}

void etcd_check_members(struct etcd *s)
{
    etcd_survey_tick(s->survey, s->token);
}

const struct etcd_members *etcd_members(const struct etcd *s)
{
    return etcd_survey_members(s->survey);
}

/* ---- Life ---------------------------------------------------------------------------------------------------------- */

/* Changes nothing on an error. */
static int take_conf(struct etcd *s, const struct coordination_conf *conf, struct err *e)
{
    const char *setting = "";
    if (!conf->etcd[0])
        return err_set(e, ERR_INVALID, "[coordination]: etcd has no URL");
    if (coordination_check(conf, &setting, e) != 0)
        return err_wrap(e, "[coordination]: %s", setting);
    if (coordination_password(conf, s->password, e) != 0)
        return err_wrap(e, "[coordination]: password_file");
    s->conf = *conf;
    s->n_urls = coordination_urls(conf, s->urls, e);
    BUG_ON(s->n_urls < 1);
    return 0;
}

static struct etcd_http *new_http(struct etcd *s, uv_loop_t *loop, struct err *e)
{
    const struct etcd_http_files files = {s->conf.ca_file, s->conf.cert_file, s->conf.key_file};
    return etcd_http_new(loop, &files, e);
}

static void etcd_free(struct etcd *s)
{
    if (s->token)
        explicit_bzero(s->token, strlen(s->token));
    free(s->token);
    explicit_bzero(s->password, sizeof(s->password));
    free(s);
}

struct etcd *etcd_new(uv_loop_t *loop, const struct coordination_conf *conf, struct err *e)
{
    struct etcd *s = calloc(1, sizeof(*s));
    BUG_ON(!s);
    s->answered = -1;
    s->parts = 4;
    set_login(s, conf->user[0] ? LOGIN_WANTED : LOGIN_NEEDLESS, NULL);
    if (take_conf(s, conf, e) != 0 || !(s->http = new_http(s, loop, e))) {
        etcd_free(s);
        return NULL;
    }
    s->survey = etcd_survey_new(loop, &s->conf);
    list_init(&s->requests);
    list_init(&s->watches);
    BUG_ON(uv_timer_init(loop, &s->reopen) != 0);
    BUG_ON(uv_timer_init(loop, &s->overdue) != 0);
    s->reopen.data = s->overdue.data = s;
    return s;
}

static void on_part_closed(void *arg)
{
    struct etcd *s = arg;
    if (--s->parts > 0)
        return;
    void (*done)(void *) = s->done;
    void *done_arg = s->done_arg;
    etcd_free(s);
    done(done_arg);
}

static void on_timer_closed(uv_handle_t *handle)
{
    on_part_closed(handle->data);
}

void etcd_close(struct etcd *s, void (*done)(void *arg), void *arg)
{
    BUG_ON(s->closing);
    s->closing = true;
    s->done = done;
    s->done_arg = arg;
    LIST_FOR_EACH (at, &s->requests) {
        struct request *r = LIST_ENTRY(at, struct request, node);
        request_fail(r, "the etcd client is being closed");
    }
    LIST_FOR_EACH (at, &s->watches) {
        free(LIST_ENTRY(at, struct watch, node));
    }
    list_init(&s->watches);
    etcd_http_close(s->http, on_part_closed, s);
    etcd_survey_close(s->survey, on_part_closed, s);
    uv_close((uv_handle_t *)&s->reopen, on_timer_closed);
    uv_close((uv_handle_t *)&s->overdue, on_timer_closed);
}

/* Returns the present index of an endpoint of the list before a reload, or -1. */
static int find_endpoint(const struct etcd *s, char old[][COORDINATION_URL_MAX], int endpoint)
{
    for (int i = 0; i < s->n_urls && endpoint >= 0; i++)
        if (strcmp(s->urls[i], old[endpoint]) == 0)
            return i;
    return -1;
}

/* libcurl cannot drop the connections and the authorities that it keeps, so its clients are replaced. */
static void replace_connections(struct etcd *s)
{
    struct err e = {0};
    struct etcd_http *http = new_http(s, s->reopen.loop, &e);
    struct etcd_survey *survey = etcd_survey_new(s->reopen.loop, &s->conf);
    BUG_ON(!http);
    for (int i = 0; i < s->n_urls; i++)
        etcd_http_keep_addresses(http, s->http, s->urls[i]);
    etcd_survey_continue(survey, s->survey);
    LIST_FOR_EACH (at, &s->watches) {
        watch_close(LIST_ENTRY(at, struct watch, node), 0);
    }
    if (s->usage.asked) {
        etcd_http_cancel(s->measure_call);
        s->usage.asked = false;
        s->measure_at = 0;
    }
    s->parts += 2;
    etcd_http_retire(s->http, on_part_closed, s);
    etcd_survey_close(s->survey, on_part_closed, s);
    s->http = http;
    s->survey = survey;
}

int etcd_reload(struct etcd *s, const struct coordination_conf *conf, struct err *e)
{
    char old[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    BUG_ON(s->closing);
    memcpy(old, s->urls, sizeof(old));
    if (take_conf(s, conf, e) != 0)
        return e->code;
    /* The endpoint in use stays, because a new one may not work yet. */
    const int in_use = find_endpoint(s, old, s->at);
    s->at = in_use < 0 ? 0 : in_use;
    s->answered = find_endpoint(s, old, s->answered);
    LIST_FOR_EACH (at, &s->requests) {
        struct request *r = LIST_ENTRY(at, struct request, node);
        for (int i = 0; i < ATTEMPTS_MAX; i++)
            r->attempts[i].endpoint = find_endpoint(s, old, r->attempts[i].endpoint);
    }
    replace_connections(s);
    return 0;
}

const char *etcd_endpoint(const struct etcd *s)
{
    return s->answered < 0 ? "" : s->urls[s->answered];
}

const char *etcd_trouble(const struct etcd *s)
{
    return s->trouble;
}

int etcd_write_ms(const struct etcd *s)
{
    return s->write_ms;
}
