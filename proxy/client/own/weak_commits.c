#include "weak_commits.h"

#include "replication/base/log.h"
#include "replication/conf/repl_conf_quorum.h"
#include "replication/publish/publish.h"
#include "proxy/core/commit/weak.h"
#include "proxy/pool/pool.h"
#include "proxy/context/proxy.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"

int client_weak_policy(const struct config *conf)
{
    const struct failover_conf *f = &conf->repl.failover;
    return repl_conf_any_quorum(&conf->repl) && f->weak_commits != REPL_WEAK_ALLOW ? f->weak_commits
                                                                                   : 0;
}

/* Servers that logged in before others were the defaults go on with the old ones: they are not used again. That is known here
 * before the roles are looked at (roles.h). */
static enum classify_commit initial(struct client *c)
{
    struct pool_group *g = c->group;
    const struct topology *t = worker_topo(c->w, g->cluster);
    if (t && t->commit_hash != g->commit_hash) {
        const uint8_t now = (uint8_t)weak_default(t->commit_defaults, g->user, g->dbname);
        if (g->commit_hash && g->commit_default != now)
            g->role.since = worker_now();
        g->commit_hash = t->commit_hash;
        g->commit_default = now;
    }
    return (enum classify_commit)g->commit_default;
}

static bool is_weak(struct client *c)
{
    const unsigned text = c->batch->commit_text ? c->batch->commit_text : c->answers.commit_level;
    const struct weak_look look = {.text = (enum classify_commit)text,
                                   .session = (enum classify_commit)c->session.params->commit,
                                   .initial = initial(c)};
    return weak_is(&look);
}

bool client_weak_refuses(struct client *c)
{
    static const char hint[] =
        "SET synchronous_commit = on: in quorum mode a failover may lose other commits "
        "(weak_commits = refuse).";
    if (c->w->weak != REPL_WEAK_REFUSE)
        return false;
    if (c->batch->commit_text >= COMMIT_LATER)
        client_refuse(c, ERRRESP_NOT_IN_PREREQUISITE_STATE,
                      "synchronous_commit may not be lowered below \"on\"", hint);
    else if ((c->batch->bits & (CLASS_WRITE | CLASS_UNKNOWN)) && is_weak(c))
        client_refuse(c, ERRRESP_NOT_IN_PREREQUISITE_STATE,
                      "writes with synchronous_commit below \"on\" are refused", hint);
    else
        return false;
    c->group->stats.weak_refused++;
    return true;
}

static void count(struct client *c)
{
    struct pool_group *g = c->group;
    const usec_t now = worker_now();
    if (g->stats.weak++ == 0)
        log_event(
            LOG_WARNING, "commit.weak", LOG_KV({"database", g->database}, {"user", g->user}), 2,
            "the first commit with synchronous_commit below on: a failover may lose such commits");
    publish_weak(c->w->proxy->publish, c->w->id, g->cluster, now);
}

void client_weak_settle(struct client *c, uint8_t status)
{
    const struct batch *b = c->batch;
    const bool undone =
        b->error != BATCH_FINE || c->session.tx == TX_FAILED || (b->bits & CLASS_TX_ROLLBACK);
    if (b->commit_text && b->commit_text != COMMIT_LATER && b->error == BATCH_FINE)
        c->answers.commit_level = b->commit_text;
    if (status != TX_IDLE)
        return;
    if (c->session.tx_wrote && !c->on_replica && !undone && is_weak(c))
        count(c);
    /* In session mode nobody asks the server what the session has set. */
    if (c->group->conf.pool_mode != POOL_SESSION)
        c->answers.commit_level = COMMIT_KEPT;
}
