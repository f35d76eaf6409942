#include "cluster_retire.h"

#include <unistd.h>

#include "cluster_node_repair.h"
#include "cluster_publish.h"
#include "replication/base/log.h"
#include "replication/base/statefile.h"

int cluster_retire(struct cluster *c, struct err *e)
{
    if (failover_running(&c->failover) || c->command.active || c->preparing.command.active)
        return err_set(e, ERR_STATE, "a failover of cluster %s is under way: take over later",
                       c->conf.name);
    if (c->roll)
        return err_set(e, ERR_STATE, "a roll of cluster %s is under way: take over later",
                       c->conf.name);
    if (cluster_node_repair_may_retire(c, e) != 0)
        return e->code;
    if (c->repairs.busy)
        return err_set(e, ERR_AGAIN, "a node of cluster %s is being changed", c->conf.name);
    c->retired = true;
    c->policy.decide.mode = FAILOVER_FOLLOW;
    leader_session_close(&c->election.session);
    if (c->journal.lock >= 0)
        close(c->journal.lock);
    c->journal.lock = -1;
    log_event(LOG_NOTICE, "cluster.retired", LOG_KV({"cluster", c->conf.name}), 1,
              "the new process manages the cluster from now on");
    return 0;
}

int cluster_unretire(struct cluster *c, struct err *e)
{
    if (!c->retired)
        return 0;
    if (c->journal.dir[0] && statefile_lock(c->journal.dir, c->conf.name, &c->journal.lock, e) != 0)
        return e->code;
    c->retired = false;
    c->policy.decide.mode = (enum failover_mode)c->failover_conf.mode;
    log_event(LOG_NOTICE, "cluster.decides", LOG_KV({"cluster", c->conf.name}), 1,
              "the new process has failed: this one manages the cluster again");
    (void)cluster_journal(c, &c->memory, e);
    cluster_mark_dirty(c);
    return 0;
}
