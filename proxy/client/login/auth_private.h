/* Between auth.c (the manager's thread) and auth_lookup.c (workers). */
#ifndef TANIST_CLIENT_AUTH_PRIVATE_H
#define TANIST_CLIENT_AUTH_PRIVATE_H

#include <stdlib.h>
#include <string.h>

#include "replication/base/loop.h"
#include "proxy/context/proxy.h"
#include "login.h"

struct entry;

enum { KNOWN_MAX = 64 };

/* A verifier: the answer to a question, or one that a worker has made of a password in auth_file. */
struct known {
    /* The query was sent at this time. */
    usec_t read_at;
    struct role_seen role;
    bool found;
    enum role_standing standing;
    uint64_t
        secret; /* hash of the password in auth_file that the verifier was made of; 0: of none */
    char user[64];
    char verifier[SCRAM_VERIFIER_TEXT_MAX];
};

/* A question of a worker, and on the way back its answer. */
struct question {
    struct loop_msg msg;
    struct question *next; /* others that wait for the same entry */
    struct worker *w;
    /* Runs on that worker, and frees the question. */
    void (*on_answer)(struct loop_msg *m, struct loop *on);
    int cluster;
    uint32_t slot;
    uint64_t serial;
    /* The client has not recently logged in as this user from its address. */
    bool stranger;
    /* The login can go on without a verifier; in the answer: it must, because pg_authid may not be read. */
    bool may_do_without, does_without;
    /* The answer must come from a query that was sent after this time. */
    usec_t since;
    struct err err;
    char user[64];
    struct known known;
};

struct auth_store {
    struct proxy *proxy;
    struct entry *all;
    /* Questions that have no answer yet, and entries whose query runs. */
    int64_t n_questions, n_fetching;
    /* The timer runs while a query does. */
    uv_timer_t timer;
    usec_t changed_at[REPL_CLUSTERS_MAX]; /* what was asked before may be outdated */
    /* The last auth_query was refused then for want of a right; 0: it was not. */
    usec_t denied_at[REPL_CLUSTERS_MAX];
    struct known known[PROXY_WORKERS_MAX][KNOWN_MAX]; /* each worker's own */
};

static inline void question_free(struct question *q)
{
    crypto_wipe(&q->known, sizeof(q->known));
    free(q);
}

static inline bool auth_query_is_default(const struct config *c)
{
    return strcmp(c->auth.auth_query, CONF_AUTH_QUERY) == 0;
}

/* Manager's thread: takes a struct question. */
void auth_on_question(struct loop_msg *m, struct loop *on);

#endif
