/* What the files of the etcd client share. etcd.c has the endpoints and the client's life. Manager thread. */
#ifndef TANIST_ETCD_PRIVATE_H
#define TANIST_ETCD_PRIVATE_H

#include "etcd.h"
#include "etcd_http.h"
#include "replication/base/list.h"
#include "replication/conf/repl_conf_coordination.h"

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

/* etcd.c */
/* Sends later requests to that endpoint, and moves the watches there. */
void etcd_use_endpoint(struct etcd *s, int endpoint);
/* Goes on to the next endpoint, if that one is in use. */
void etcd_leave_endpoint(struct etcd *s, int endpoint);
/* Returns when an answer is late, if the last one took last_ms. */
int etcd_expected_ms(int last_ms);
/* Like etcd_http_post(), to a path of an endpoint and with the login's token. */
struct etcd_call *etcd_send(struct etcd *s, int endpoint, const char *path, struct etcd_post *p);
/* Takes `token`, which may be NULL. */
void etcd_set_login(struct etcd *s, enum etcd_login login, char *token);

/* etcd_txn.c */
/* Answers all transactions with KV_UNKNOWN. */
void etcd_txn_fail_all(struct etcd *s, const char *why);
/* After a reload: endpoint i of the attempts under way becomes moved[i], which is -1 for a removed URL. */
void etcd_txn_renumber(struct etcd *s, const int moved[COORDINATION_URLS_MAX]);

/* etcd_watch.c */
/* Opens the watches again that are open at another endpoint than the one in use. */
void etcd_watch_move_all(struct etcd *s);
/* Opens all watches again, without their pause. */
void etcd_watch_reopen_all(struct etcd *s);
/* Frees the watches. Their calls must end with the HTTP client. */
void etcd_watch_free_all(struct etcd *s);

#endif
