#include "home_server.h"

#include "../../replication/manager.h"
#include "../pool/cancel.h"
#include "../pool/home.h"
#include "../pool/pool.h"
#include "../pool/server.h"
#include "../wire/errresp.h"
#include "../worker.h"
#include "cancel_request.h"
#include "client.h"
#include "own_answers.h"
#include "server_lease.h"

void home_client_gone(struct client *c)
{
    home_leave(&c->session.lease);
    if (c->home_limit)
        atomic_fetch_sub_explicit(&c->home_limit->homes, 1, memory_order_relaxed);
    c->home_limit = NULL;
}

bool home_seek(struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (LIKELY(c->group->conf.backend_pid != PID_SERVER) ||
        c->session.lease.homing != HOMING_NOT_YET)
        return true;
    c->session.lease.homing = HOMING_DONE;
    const bool may = t && t->writer >= 0 && !(c->group->forbidden >> t->writer & 1);
    struct pool *p = may ? pool_of(c->group, t->writer) : NULL;
    if (!p || home_all_taken(p) || worker_now() < p->retry_at)
        return true;
    c->session.lease.homing = HOMING;
    if (!pool_checkout(p, &c->session.lease))
        return false;
    home_found(c);
    return true;
}

void home_found(struct client *c)
{
    struct server *s = c->session.server;
    /* Numbers from KEY_PID_VIRTUAL on are those of sessions. */
    if (!s->home_of && s->pid > 0 && s->pid < KEY_PID_VIRTUAL) {
        home_make(s, &c->session.lease);
        c->home_limit = s->limit;
        atomic_fetch_add_explicit(&s->limit->homes, 1, memory_order_relaxed);
        c->key_pid = s->pid;
    }
    client_let_go(c);
    c->session.lease.homing = HOMING_DONE;
}

/* -- the end of a session ------------------------------------------------------------------------------------------- */

enum {
    STOPS_WITHIN_MS =
        200, /* a server that stops ends all its connections at once, the manager's too */
    JUDGED_WITHIN_S = 5
};

static const char terminated[] = "terminating connection due to administrator command";

void home_terminated(struct server *s)
{
    struct client *c = s->home_of ? client_of(s->home_of) : NULL;
    const int node = s->pool->node;
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    if (!c || c->state != CLIENT_READY || !t || t->writer != node)
        return;
    c->home_end = (struct home_end){
        .at = worker_now(), .node = node, .incarnation = t->nodes[node].incarnation};
    if (!c->session.server && !c->session.lease.in && !c->doubt)
        client_wait_in(c, &c->w->homeless);
}

bool home_awaits(struct client *c, bool aborted)
{
    struct home_end *e = &c->home_end;
    if (LIKELY(e->at == 0) || e->lost || c->doubt)
        return false;
    e->lost = aborted ? HOME_ABORTED : HOME_LOST;
    client_wait_in(c, &c->w->homeless);
    return true;
}

enum verdict { VERDICT_NONE = 0, VERDICT_ENDED, VERDICT_GOES_ON };

static enum verdict judge(const struct home_end *e, const struct topology *t, usec_t now)
{
    if (!t || t->writer != e->node || t->nodes[e->node].incarnation != e->incarnation ||
        now - e->at > JUDGED_WITHIN_S * USEC_PER_SEC)
        return VERDICT_GOES_ON;
    return t->sample.sent_at > e->at + STOPS_WITHIN_MS * USEC_PER_MS ? VERDICT_ENDED : VERDICT_NONE;
}

void home_tick(struct client *c, usec_t now)
{
    const struct home_end e = c->home_end;
    const int cluster = c->group->cluster;
    const enum verdict v = judge(&e, worker_topo(c->w, cluster), now);
    if (v == VERDICT_NONE) {
        manager_want_sample(c->w->proxy->manager, cluster);
        return;
    }
    const bool waits = c->session.lease.in == &c->w->homeless;
    if (waits)
        client_wait_end(c);
    if (v == VERDICT_ENDED) {
        client_fatal(c, ERRRESP_ADMIN_SHUTDOWN, terminated, NULL);
        return;
    }
    c->home_end.at = 0;
    if (waits && e.lost)
        client_on_server_lost(c, e.lost == HOME_ABORTED, terminated);
    else if (waits)
        client_process(c);
}
