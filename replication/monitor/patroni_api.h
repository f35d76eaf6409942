/* Polls the REST API of one node's Patroni, without blocking. Embedded in a node; manager's loop only. */
#ifndef TANIST_PATRONI_API_H
#define TANIST_PATRONI_API_H

#include <uv.h>

#include "replication/core/observe/patroni.h"
#include "replication/conf/repl_conf.h"

struct etcd_call;
struct etcd_http;

struct patroni_api {
    uv_loop_t *loop;
    const struct clock *clock;
    /* Borrowed from the node. */
    const struct node_conf *conf;
    void (*on_answer)(void *arg);
    void *arg;

    struct patroni_node known;
    /* From GET /config, at timing_at; Patroni's defaults while timing_at is 0. */
    struct patroni_timing timing;
    usec_t timing_at;

    /* NULL until the first request. */
    struct etcd_http *http;
    /* The request in progress, or NULL. */
    struct etcd_call *call;
    usec_t sent_at;
    char ca_file[REPL_CONNINFO_MAX];
    uint64_t system_identifier;
    int timeout_ms;
};

struct patroni_poll {
    usec_t interval, timeout;
    /* Of the cluster; 0: not known. */
    uint64_t system_identifier;
    const char *ca_file;
};

/* Borrows conf until the close. on_answer is called after each change of `known`. */
void patroni_api_init(struct patroni_api *a, uv_loop_t *loop, const struct clock *clock,
                      const struct node_conf *conf, void (*on_answer)(void *arg), void *arg);
/* Forgets all answers. Call it when conf->patroni has changed. */
void patroni_api_reset(struct patroni_api *a);
/* Sends a request if the node has an API, none is in progress, and the last one is at least `interval` old. */
void patroni_api_poll(struct patroni_api *a, const struct patroni_poll *poll);
/* Abandons the request in progress. on_answer is not called afterwards. */
void patroni_api_close(struct patroni_api *a);

#endif
