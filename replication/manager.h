/* The control plane: observe -> view -> decide -> act -> publish, on one thread.
 *
 * Owner: main. Every function is for the manager's thread unless it says "any thread". */
#ifndef TANIST_MANAGER_H
#define TANIST_MANAGER_H

#include "replication/base/err.h"
#include "replication/base/loop.h"
#include "replication/publish/publish.h"
#include "replication/conf/repl_conf.h"
#include "replication/cluster/manager_cmd.h"
#include "replication/core/sample_need.h"
#include "replication/service/write_check.h"

struct manager;

/* Lends loop and publish until manager_free; copies conf. Reads the journal. */
int manager_new(struct loop *loop, struct publish *publish, const struct repl_conf *conf,
                struct manager **out, struct err *e) MUST_CHECK;
void manager_start(struct manager *m);
/* A planned stop begins: somebody else shall decide. */
void manager_leave(struct manager *m);
/* Stops probes and plans, closes every handle, then calls done. */
void manager_close(struct manager *m, void (*done)(void *arg), void *arg);
void manager_free(struct manager *m);

/* A reload: nodes and clusters may come and go, settings change. */
int manager_reload(struct manager *m, const struct repl_conf *conf, struct err *e) MUST_CHECK;
/* Returns true if a failover or switchover is under way, during which manager_reload refuses. */
bool manager_fails_over(const struct manager *m);

/* Any thread, cheap, coalesced: the data path saw an error of a node's connection; probe it now. It is a hint, never a
 * verdict. */
void manager_hint(struct manager *m, int cluster, int node);

/* Asks for a sample of the WAL positions before the next interval. Any thread may call it often,
 * because requests are coalesced. */
void manager_want_sample(struct manager *m, int cluster, enum sample_need need);

/* Says whether other tanists may use the cluster's primary. Without etcd, a promotion then waits for their leases. */
void manager_note_peers(struct manager *m, int cluster, bool has_peers);

/* An operator has paused everything that clients could ask of this cluster, or not any more: its primary may be restarted,
 * and no failover starts by itself. */
void manager_paused(struct manager *m, int cluster, bool paused);
/* A pause that a restart of this process ended is over, too. False: there was none. */
bool manager_resume_left(struct manager *m);

/* Another process takes over from this one: it decides from now on, and has our files in state_dir. All clusters or none. ERR_AGAIN: something
 * is under way on a node, ask again; ERR_STATE: a run of the failover machine is. And back, when the other one has failed: ERR_STATE as
 * long as it still has the files. */
int manager_retire(struct manager *m, struct err *e) MUST_CHECK;
int manager_unretire(struct manager *m, struct err *e) MUST_CHECK;

void manager_command(struct manager *m, const struct manager_cmd *cmd, manager_done_cb done,
                     void *arg);

#endif
