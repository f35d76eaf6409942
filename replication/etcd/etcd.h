/* The etcd client. It uses the JSON gateway, on the manager's loop. Manager thread.
 *
 * One transaction for each cluster is under way at a time, and ends within ETCD_TOTAL_MS. A dead endpoint cannot be told from a slow
 * one. So a transaction without an answer after ETCD_TIMEOUT_MS is also sent to the next endpoint, and the first answer counts.
 * Nothing is concluded here: what an answer means is core/coordination/coord.h, whose leases count from before the first attempt. */
#ifndef TANIST_ETCD_H
#define TANIST_ETCD_H

#include <uv.h>

#include "replication/base/err.h"
#include "replication/core/coordination/kv.h"
#include "replication/conf/repl_conf.h"

struct etcd;
struct etcd_members;

/* A login takes longer than the rest: passwords are made to be slow. */
enum { ETCD_TIMEOUT_MS = 400, ETCD_LOGIN_MS = 1500, ETCD_TOTAL_MS = 2000 };

/* Returns owned; NULL with e set when a setting cannot be used (a file that cannot be read). No network yet. */
struct etcd *etcd_new(uv_loop_t *loop, const struct coordination_conf *conf, struct err *e);
/* Requests under way are answered with KV_UNKNOWN before it returns; `done` when nothing of it is left. Nothing may be asked any
 * more. It may be called from an answer or a watch. */
void etcd_close(struct etcd *s, void (*done)(void *arg), void *arg);

/* Takes the URLs and files of conf, which must have the same prefix and user. Later requests use new connections, and so the present
 * contents of the TLS files; transactions under way end on their old ones. The password file is read for the next login. On an
 * error nothing changes. */
int etcd_reload(struct etcd *s, const struct coordination_conf *conf, struct err *e) MUST_CHECK;

typedef void (*etcd_answer_cb)(void *arg, const struct kv_answer *a);
/* `cluster` is the place of the keys. The answer never comes before the return. */
void etcd_txn(struct etcd *s, const char *cluster, const struct kv_txn *t, etcd_answer_cb done,
              void *arg);
/* on_change is called soon after a key of the cluster has changed, and whenever a change may have been missed. It may come needlessly,
 * or not at all while etcd is away: nothing may depend on it but speed. One watch for each cluster. */
void etcd_watch(struct etcd *s, const char *cluster, kv_watch_cb on_change, void *arg);

/* The size of etcd's database and its quota in bytes; 0: not known. */
struct etcd_usage {
    uint64_t size, quota;
    /* A request for them is under way. */
    bool asked;
};
/* Reads them from /metrics of one endpoint, unless that was tried in the last minute. The result comes later. */
void etcd_measure(struct etcd *s);
struct etcd_usage etcd_usage(const struct etcd *s);

/* Asks all endpoints about their members, if that is due (etcd_survey.h). Call it once a second. */
void etcd_check_members(struct etcd *s, bool far);
/* Returns what they have said (borrowed). */
const struct etcd_members *etcd_members(const struct etcd *s);

/* For people: the endpoint that answered last, and why requests fail (empty: they do not). */
const char *etcd_endpoint(const struct etcd *s);
const char *etcd_trouble(const struct etcd *s);
/* Returns how long the last answer to a write took, in ms. */
int etcd_write_ms(const struct etcd *s);

#endif
