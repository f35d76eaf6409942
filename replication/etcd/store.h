/* The store of several tanists: etcd, through its JSON gateway, on the manager's loop. Manager thread.
 *
 * One transaction for each cluster is under way at a time; it ends with an answer, within STORE_PATIENCE_MS at every endpoint
 * and STORE_TOTAL_MS in all. Nothing is concluded here: what an answer means is core/coordination/coord.h. */
#ifndef TANIST_STORE_H
#define TANIST_STORE_H

#include <uv.h>

#include "replication/base/err.h"
#include "replication/core/coordination/registers.h"
#include "replication/conf/repl_conf.h"

struct store;

/* A login takes longer than the rest: passwords are made to be slow. */
enum { STORE_PATIENCE_MS = 400, STORE_LOGIN_MS = 1500, STORE_TOTAL_MS = 2000 };

/* Returns owned; NULL with e set when a setting cannot be used (a file that cannot be read). No network yet. */
struct store *store_new(uv_loop_t *loop, const struct coordination_conf *conf, struct err *e);
/* Requests under way are answered with REGISTER_UNKNOWN before it returns; `done` when nothing of it is left. Nothing may be asked any
 * more. It may be called from an answer or a bell. */
void store_close(struct store *s, void (*done)(void *arg), void *arg);

/* Reads the password file again, for the next login. On an error the old password stays. */
int store_reload(struct store *s, struct err *e) MUST_CHECK;

typedef void (*store_answer_cb)(void *arg, const struct register_answer *a);
/* `cluster` is the place of the keys. The answer never comes before the return. */
void store_txn(struct store *s, const char *cluster, const struct register_txn *t,
               store_answer_cb done, void *arg);
/* Rings soon after something of the cluster has changed, and whenever a change may have been missed. It may ring for nothing,
 * or not at all while the store is away: nothing may depend on it but speed. One bell for each cluster. */
void store_bell(struct store *s, const char *cluster, void (*ring)(void *arg), void *arg);

/* The size of etcd's database and its quota in bytes; 0: not known. */
struct store_usage {
    uint64_t size, quota;
    /* A request for them is under way. */
    bool asked;
};
/* Reads them from /metrics of one endpoint, unless that was tried in the last minute. The result comes later. */
void store_measure(struct store *s);
struct store_usage store_usage(const struct store *s);

/* For people: the endpoint that answered last, and why requests fail (empty: they do not). */
const char *store_endpoint(const struct store *s);
const char *store_trouble(const struct store *s);

#endif
