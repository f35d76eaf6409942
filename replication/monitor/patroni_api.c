#include "patroni_api.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "patroni_text.h"
#include "replication/etcd/etcd_http.h"

static const usec_t TIMING_INTERVAL = 10 * USEC_PER_SEC;
static const struct patroni_timing TIMING_DEFAULT = {.ttl = 30 * USEC_PER_SEC,
                                                     .loop_wait = 10 * USEC_PER_SEC};

static void send_get(struct patroni_api *a, const char *path,
                     void (*on_end)(void *arg, const struct etcd_http_end *end))
{
    char url[sizeof(a->conf->patroni) + 16];
    const size_t n = strlen(a->conf->patroni);
    BUG_ON(a->call || n == 0);
    snprintf(url, sizeof(url), "%.*s%s", (int)(n - (a->conf->patroni[n - 1] == '/')),
             a->conf->patroni, path);
    const struct etcd_post get = {
        .url = url, .token = "", .timeout_ms = a->timeout_ms, .on_end = on_end, .arg = a};
    a->call = etcd_http_post(a->http, &get);
}

static void on_config(void *arg, const struct etcd_http_end *end)
{
    struct patroni_api *a = arg;
    struct patroni_timing timing = TIMING_DEFAULT;
    a->call = NULL;
    a->timing_at = clock_now(a->clock);
    if (end->whole && end->status == 200 && patroni_text_timing(end->text, end->n, &timing))
        a->timing = timing;
}

static void log_state(const struct patroni_api *a, const struct etcd_http_end *end)
{
    const enum patroni_state state = a->known.state;
    const bool fine = state == PATRONI_LEADER || state == PATRONI_NOT_LEADER;
    const char *detail = state == PATRONI_LEADER       ? "it is the leader"
                         : state == PATRONI_NOT_LEADER ? "it is not the leader"
                         : state == PATRONI_FOREIGN    ? "it manages another cluster"
                         : end->whole                  ? "the answer is not that of Patroni"
                                                       : end->why;
    log_event(fine ? LOG_INFO : LOG_WARNING, "patroni.state",
              LOG_KV({"cluster", a->conf->cluster}, {"node", a->conf->name},
                     {"state", patroni_state_name(state)}),
              3, "Patroni of %s: %s", a->conf->name, detail);
}

static void on_leader(void *arg, const struct etcd_http_end *end)
{
    struct patroni_api *a = arg;
    const enum patroni_state was = a->known.state;
    struct patroni_answer answer = {.state = end->refused ? PATRONI_REFUSED : PATRONI_SILENT};
    a->call = NULL;
    if (end->whole)
        answer = patroni_text_leader(end->status, end->text, end->n, a->system_identifier);
    patroni_record(&a->known, &answer, a->sent_at);
    if (a->known.state != was)
        log_state(a, end);
    /* The timing is needed when the leader's API is gone, so it is read ahead. */
    if (answer.state == PATRONI_LEADER &&
        (!a->timing_at || clock_now(a->clock) - a->timing_at >= TIMING_INTERVAL))
        send_get(a, "/config", on_config);
    a->on_answer(a->arg);
}

void patroni_api_poll(struct patroni_api *a, const struct patroni_poll *poll)
{
    const usec_t now = clock_now(a->clock);
    if (!a->conf->patroni[0] || a->call || (a->sent_at && now - a->sent_at < poll->interval))
        return;
    if (!a->http) {
        const struct etcd_http_files files = {.ca = a->ca_file, .cert = "", .key = ""};
        struct err e = {0};
        a->http = etcd_http_new(a->loop, &files, &e);
        BUG_ON(!a->http); /* only without memory */
    }
    str_copy(a->ca_file, sizeof(a->ca_file), poll->ca_file);
    a->system_identifier = poll->system_identifier;
    a->timeout_ms = (int)(poll->timeout / USEC_PER_MS);
    a->sent_at = now;
    send_get(a, "/leader", on_leader);
}

/* The HTTP client frees itself, and uses nothing of ours after the close. */
static void on_http_closed(void *arg)
{
    (void)arg;
}

void patroni_api_close(struct patroni_api *a)
{
    if (a->http)
        etcd_http_close(a->http, on_http_closed, NULL);
    a->http = NULL;
    a->call = NULL;
}

void patroni_api_reset(struct patroni_api *a)
{
    patroni_api_close(a);
    a->sent_at = a->timing_at = 0;
    a->timing = TIMING_DEFAULT;
    a->known =
        (struct patroni_node){.state = a->conf->patroni[0] ? PATRONI_NOT_ASKED : PATRONI_UNUSED};
}

void patroni_api_init(struct patroni_api *a, uv_loop_t *loop, const struct clock *clock,
                      const struct node_conf *conf, void (*on_answer)(void *arg), void *arg)
{
    *a = (struct patroni_api){
        .loop = loop, .clock = clock, .conf = conf, .on_answer = on_answer, .arg = arg};
    patroni_api_reset(a);
}
