/* Between auth.c (the manager's thread) and auth_lookup.c (workers). */
#ifndef TANIST_CLIENT_AUTH_PRIVATE_H
#define TANIST_CLIENT_AUTH_PRIVATE_H

#include <stdatomic.h>
#include <stdlib.h>

#include "replication/base/loop.h"
#include "proxy/context/proxy.h"
#include "login.h"

struct entry;

enum { KNOWN_MAX = 64 };

/* An answer. Workers keep the last ones, by a hash of the user, so that most logins need nobody else's thread. */
struct known {
    usec_t until;               /* no longer; 0: for this login only */
    uint64_t defaults, changes; /* of the proxy and the store, when it was given */
    int cluster;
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
    bool forget;
    /* The client has not recently logged in as this user from its address. */
    bool stranger;
    /* The login can go on without a verifier; in the answer: it must, because pg_authid may not be read. */
    bool may_do_without, does_without;
    /* For a password that did not fit: the answer must come from a query that was sent after this time. 0: any current one will do. */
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
    /* Runs while a recheck waits for its turn. */
    uv_timer_t timer;
    usec_t changed_at[REPL_CLUSTERS_MAX]; /* what was asked before may be outdated */
    /* The last auth_query was refused then for want of a right; 0: it was not. */
    usec_t denied_at[REPL_CLUSTERS_MAX];
    _Atomic uint64_t changes; /* relaxed; workers do not use what they knew before the last one */
    struct known known[PROXY_WORKERS_MAX][KNOWN_MAX]; /* each worker's own */
};

static inline void question_free(struct question *q)
{
    crypto_wipe(&q->known, sizeof(q->known));
    free(q);
}

/* The manager's own entries are not touched. */
static inline void forget_known(struct auth_store *a)
{
    atomic_fetch_add_explicit(&a->changes, 1, memory_order_relaxed);
}

/* Manager's thread: takes a struct question. */
void auth_on_question(struct loop_msg *m, struct loop *on);

#endif
