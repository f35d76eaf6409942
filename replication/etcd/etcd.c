#include "etcd.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/list.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf_coordination.h"
#include "etcd_http.h"
#include "etcd_survey.h"
#include "etcd_text.h"

enum { WATCH_PAUSE_MIN_MS = 100, WATCH_PAUSE_MAX_MS = 5000 };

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
    uv_timer_t reopen; /* watches */
    struct list requests, watches;

    /* The newest that any endpoint has shown. */
    uint64_t cluster_id, term;
    int64_t revision;

    struct etcd_usage usage;
    /* When it is asked for next, in ms of the loop. */
    uint64_t measure_at;
    /* Valid while usage.asked. */
    struct etcd_call *measure_call;

    char trouble[KV_WHY_MAX];
    /* A write has failed, and none has succeeded since. A full quota, for one, lets reads succeed. */
    bool writes_fail;
    bool closing;
    /* What has not closed yet: the timer, and the HTTP client and the survey of each configuration. */
    int parts;
    void (*done)(void *arg);
    void *done_arg;
};

struct request {
    struct list_node node;
    struct etcd *etcd;
    struct etcd_call *call;
    char cluster[TOPO_NAME_MAX], *body;
    bool changes;
    bool renewed; /* logged in for it once: a second time would not help */
    /* -1: a reload has removed its URL. */
    int endpoint;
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

/* Whatever failed there, the next endpoint is asked from now on; the watches go along. */
static void leave_endpoint(struct etcd *s, int endpoint)
{
    if (s->at != endpoint || s->n_urls == 1)
        return;
    s->at = (endpoint + 1) % s->n_urls;
    LIST_FOR_EACH (at, &s->watches) {
        struct watch *b = LIST_ENTRY(at, struct watch, node);
        if (b->call && b->endpoint == endpoint)
            watch_close(b, 0);
    }
}

static void post(struct etcd *s, const char *path, struct etcd_post *p, struct etcd_call **call)
{
    char url[COORDINATION_URL_MAX + 32];
    snprintf(url, sizeof(url), "%s%s", s->urls[s->at], path);
    p->url = url;
    p->token = s->token;
    *call = etcd_http_post(s->http, p);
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

static void request_send(struct request *r);

static void request_answer(struct request *r, const struct kv_answer *a)
{
    const etcd_answer_cb done = r->done;
    void *arg = r->arg;
    list_remove(&r->etcd->requests, &r->node);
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
static void request_elsewhere(struct request *r, bool harmless, const char *why)
{
    struct etcd *s = r->etcd;
    set_trouble(s, r->endpoint, why);
    leave_endpoint(s, r->endpoint);
    const uint64_t spent = uv_now(s->reopen.loop) - r->began;
    if (harmless && ++r->tries < s->n_urls && spent + ETCD_TIMEOUT_MS <= ETCD_TOTAL_MS)
        request_send(r);
    else
        request_fail(r, s->trouble);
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

static void on_txn_end(void *arg, const struct etcd_http_end *end)
{
    struct request *r = arg;
    struct etcd *s = r->etcd;
    struct kv_answer a;
    struct etcd_failure f;
    char *memory;
    uint64_t term;
    r->call = NULL;
    if (!end->whole) {
        request_elsewhere(r, !end->sent || !r->changes, end->why);
    } else if (!etcd_text_answer(end->text, end->n, s->conf.prefix, r->cluster, &a, &term, &memory,
                                 &f)) {
        if (etcd_text_wants_login(&f) && s->conf.user[0] && !r->renewed) {
            r->renewed = true;
            set_login(s, LOGIN_WANTED, NULL);
            request_send(r);
        } else {
            request_elsewhere(r, !r->changes, f.why);
        }
    } else if (is_stale(r, &a, term)) {
        free(memory);
        request_elsewhere(r, true, "the member is behind the others");
    } else {
        learn_marks(s, r, &a, term);
        s->answered = r->endpoint;
        s->writes_fail &= !r->changes;
        if (!s->writes_fail)
            s->trouble[0] = '\0';
        request_answer(r, &a);
        free(memory);
    }
}

static void on_login_end(void *arg, const struct etcd_http_end *end)
{
    struct request *r = arg;
    struct etcd_failure f = {0};
    r->call = NULL;
    char *token = end->whole ? etcd_text_token(end->text, end->n, &f) : NULL;
    if (token || f.code == ETCD_CODE_STATE) {
        set_login(r->etcd, token ? LOGIN_DONE : LOGIN_NEEDLESS, token);
        r->renewed = true;
        request_send(r);
    } else if (f.code == ETCD_CODE_INVALID) { /* wrong everywhere */
        set_trouble(r->etcd, r->endpoint, f.why);
        request_fail(r, r->etcd->trouble);
    } else {
        request_elsewhere(r, true, end->whole ? f.why : end->why);
    }
}

static void request_send(struct request *r)
{
    struct etcd *s = r->etcd;
    r->endpoint = s->at;
    r->at_revision = s->revision;
    r->at_term = s->term;
    const bool login = s->login == LOGIN_WANTED;
    struct etcd_post p = {.timeout_ms = ETCD_TIMEOUT_MS, .on_end = on_txn_end, .arg = r};
    if (login) {
        p.body = etcd_text_login(s->conf.user, s->password);
        p.timeout_ms = ETCD_LOGIN_MS;
        p.on_end = on_login_end;
    } else {
        p.body = strdup(r->body);
        BUG_ON(!p.body);
    }
    post(s, login ? "/v3/auth/authenticate" : "/v3/kv/txn", &p, &r->call);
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
    r->began = uv_now(s->reopen.loop);
    r->done = done;
    r->arg = arg;
    list_push_back(&s->requests, &r->node);
    request_send(r);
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
    post(s, "/v3/watch", &p, &b->call);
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
    post(s, "/metrics", &p, &s->measure_call);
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
    s->parts = 3;
    set_login(s, conf->user[0] ? LOGIN_WANTED : LOGIN_NEEDLESS, NULL);
    if (take_conf(s, conf, e) != 0 || !(s->http = new_http(s, loop, e))) {
        etcd_free(s);
        return NULL;
    }
    s->survey = etcd_survey_new(loop, &s->conf);
    list_init(&s->requests);
    list_init(&s->watches);
    BUG_ON(uv_timer_init(loop, &s->reopen) != 0);
    s->reopen.data = s;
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
        /* The call may be on a connection from before a reload. */
        etcd_http_cancel(r->call);
        request_fail(r, "the etcd client is being closed");
    }
    LIST_FOR_EACH (at, &s->watches) {
        free(LIST_ENTRY(at, struct watch, node));
    }
    list_init(&s->watches);
    etcd_http_close(s->http, on_part_closed, s);
    etcd_survey_close(s->survey, on_part_closed, s);
    uv_close((uv_handle_t *)&s->reopen, on_timer_closed);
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
        r->endpoint = find_endpoint(s, old, r->endpoint);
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
