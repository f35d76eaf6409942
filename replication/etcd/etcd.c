#include "etcd.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "etcd_private.h"
#include "etcd_survey.h"
#include "etcd_text.h"

/* The longest wait for a connection, or before the next attempt. */
enum { SLOW_MS = ETCD_TOTAL_MS - ETCD_TIMEOUT_MS };

static_assert((int)COORDINATION_URLS_MAX <= (int)ETCD_HOSTS_MAX,
              "each endpoint may have its own host");

/* ---- Endpoints ----------------------------------------------------------------------------------------------------- */

void etcd_use_endpoint(struct etcd *s, int endpoint)
{
    s->at = endpoint;
    etcd_watch_move_all(s);
}

void etcd_leave_endpoint(struct etcd *s, int endpoint)
{
    if (s->at == endpoint)
        etcd_use_endpoint(s, (endpoint + 1) % s->n_urls);
}

/* An etcd that is known to be slow gets no second copy of each request. */
int etcd_expected_ms(int last_ms)
{
    return MIN(MAX(2 * last_ms, ETCD_TIMEOUT_MS), SLOW_MS);
}

struct etcd_call *etcd_send(struct etcd *s, int endpoint, const char *path, struct etcd_post *p)
{
    char url[COORDINATION_URL_MAX + 32];
    snprintf(url, sizeof(url), "%s%s", s->urls[endpoint], path);
    p->url = url;
    p->token = s->token;
    /* An answer takes one round trip, and a new connection with TLS up to three. */
    p->connect_ms = s->unanswered ? SLOW_MS : etcd_expected_ms(2 * MAX(s->read_ms, s->write_ms));
    return etcd_http_post(s->http, p);
}

void etcd_set_login(struct etcd *s, enum etcd_login login, char *token)
{
    if (s->token) {
        explicit_bzero(s->token, strlen(s->token));
        free(s->token);
    }
    s->login = login;
    s->token = token ? token : strdup("");
    BUG_ON(!s->token);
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
    s->measure_call = etcd_send(s, s->at, "/metrics", &p);
}

struct etcd_usage etcd_usage(const struct etcd *s)
{
    return s->usage;
}

void etcd_check_members(struct etcd *s, bool far)
{
    etcd_survey_tick(s->survey, s->token, far);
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
    etcd_set_login(s, conf->user[0] ? LOGIN_WANTED : LOGIN_NEEDLESS, NULL);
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
    etcd_txn_fail_all(s, "the etcd client is being closed");
    etcd_watch_free_all(s);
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
    etcd_watch_reopen_all(s);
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
    int moved[COORDINATION_URLS_MAX];
    for (int i = 0; i < COORDINATION_URLS_MAX; i++)
        moved[i] = find_endpoint(s, old, i);
    etcd_txn_renumber(s, moved);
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
