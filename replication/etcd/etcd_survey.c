#include "etcd_survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "etcd_http.h"
#include "etcd_text.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf_coordination.h"

/* A member that does not answer is asked again at the next tick, until it counts as missing. */
enum { EVERY_MS = 5000, FAR_EVERY_MS = 60000, TIMEOUT_MS = 2000, MISSES_MAX = 3 };

static_assert((int)COORDINATION_URLS_MAX == (int)ETCD_MEMBERS_MAX, "one entry for each URL");

struct endpoint {
    struct etcd_survey *survey;
    struct etcd_member *member;
    /* Requests under way. */
    int asked;
    /* The health check of this round has succeeded. */
    bool healthy;
    int misses;
    /* In ms of the loop. */
    uint64_t ask_at;
};

struct etcd_survey {
    uv_loop_t *loop;
    struct etcd_http *http;
    bool far;
    struct etcd_members members;
    struct endpoint endpoints[ETCD_MEMBERS_MAX];
    void (*done)(void *arg);
    void *done_arg;
};

/* Both answers come first, so that no member counts before the size of etcd could be known. */
static void take_answer(struct endpoint *p)
{
    if (--p->asked > 0)
        return;
    p->misses = p->healthy ? 0 : p->misses + (p->misses < MISSES_MAX);
    if (!p->healthy && p->misses < MISSES_MAX)
        return;
    p->member->state = p->healthy ? ETCD_MEMBER_WORKS : ETCD_MEMBER_MISSING;
    p->ask_at = uv_now(p->survey->loop) + (p->survey->far && p->healthy ? FAR_EVERY_MS : EVERY_MS);
}

static void on_health(void *arg, const struct etcd_http_end *end)
{
    struct endpoint *p = arg;
    p->healthy = end->whole && etcd_text_healthy(end->text, end->n);
    take_answer(p);
}

/* Some versions want a login for the list, and a restarted member has forgotten the token. What was
 * known then stays. A member that is cut off may have an old list, so it must have worked. */
static void on_list(void *arg, const struct etcd_http_end *end)
{
    struct endpoint *p = arg;
    const int voters = end->whole ? etcd_text_members(end->text, end->n, p->member) : 0;
    if (voters > 0 && p->misses == 0)
        p->survey->members.voters = voters;
    take_answer(p);
}

static void ask_endpoint(struct endpoint *p, const char *token)
{
    char url[ETCD_MEMBER_URL_MAX + 32];
    struct etcd_post post = {
        .url = url, .token = "", .timeout_ms = TIMEOUT_MS, .on_end = on_health, .arg = p};
    p->asked = 2;
    /* It needs no login, and fails on a member without a majority or with an alarm. */
    snprintf(url, sizeof(url), "%s/health", p->member->url);
    (void)etcd_http_post(p->survey->http, &post);
    snprintf(url, sizeof(url), "%s/v3/cluster/member/list", p->member->url);
    post.body = strdup("{}");
    BUG_ON(!post.body);
    post.token = token;
    post.on_end = on_list;
    (void)etcd_http_post(p->survey->http, &post);
}

void etcd_survey_tick(struct etcd_survey *s, const char *token, bool far)
{
    BUG_ON(s->done);
    s->far = far;
    for (int i = 0; i < s->members.n; i++)
        if (!s->endpoints[i].asked && uv_now(s->loop) >= s->endpoints[i].ask_at)
            ask_endpoint(&s->endpoints[i], token);
}

const struct etcd_members *etcd_survey_members(const struct etcd_survey *s)
{
    return &s->members;
}

struct etcd_survey *etcd_survey_new(uv_loop_t *loop, const struct coordination_conf *conf)
{
    char urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    const struct etcd_http_files files = {conf->ca_file, conf->cert_file, conf->key_file};
    struct err e = {0};
    struct etcd_survey *s = calloc(1, sizeof(*s));
    BUG_ON(!s);
    s->loop = loop;
    s->members.n = coordination_urls(conf, urls, &e);
    BUG_ON(s->members.n < 1);
    s->http = etcd_http_new(loop, &files, &e);
    BUG_ON(!s->http);
    for (int i = 0; i < s->members.n; i++) {
        s->endpoints[i] = (struct endpoint){.survey = s, .member = &s->members.at[i]};
        BUG_ON(!str_copy(s->members.at[i].url, ETCD_MEMBER_URL_MAX, urls[i]));
    }
    return s;
}

void etcd_survey_continue(struct etcd_survey *s, const struct etcd_survey *old)
{
    s->members.voters = old->members.voters;
    for (int i = 0; i < s->members.n; i++) {
        etcd_http_keep_addresses(s->http, old->http, s->members.at[i].url);
        for (int k = 0; k < old->members.n; k++) {
            if (strcmp(s->members.at[i].url, old->members.at[k].url) != 0)
                continue;
            s->members.at[i] = old->members.at[k];
            s->endpoints[i].misses = old->endpoints[k].misses;
        }
    }
}

static void on_http_closed(void *arg)
{
    struct etcd_survey *s = arg;
    void (*done)(void *) = s->done;
    void *done_arg = s->done_arg;
    free(s);
    done(done_arg);
}

void etcd_survey_close(struct etcd_survey *s, void (*done)(void *arg), void *arg)
{
    s->done = done;
    s->done_arg = arg;
    etcd_http_close(s->http, on_http_closed, s);
}
