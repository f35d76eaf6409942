/* I7: transaction ids as servers assign them, and clients that commit with theirs known. When the answer is lost, they hear
 * what the real core proves (proxy/core/doubt, replication/core/term), and that must be what happened. */
#include <string.h>

#include "replication/base/bug.h"
#include "sim.h"

#define BROKEN_AFTER (2 * SIM_SEC)
#define DOUBT_TIME   (30 * SIM_SEC)

/* Beside the run's state: too large to be wiped for each. */
static struct sim_commit commits[SIM_COMMITS_MAX];

/* ---- Servers ---- */

uint64_t sim_tx_frontier(const struct sim *s, int i, lsn_t upto)
{
    const struct sim_node *n = &s->nodes[i];
    uint64_t next = 700;
    for (int k = 0; k < s->n_commits; k++) {
        const struct sim_commit *c = &commits[k];
        if (c->xid >= next && sim_pg_has(n, c->branch, c->lsn) &&
            (c->branch != n->branch || c->lsn <= upto))
            next = c->xid + 1;
    }
    return next;
}

void sim_tx_life(struct sim *s, int i, bool restarted)
{
    struct sim_node *n = &s->nodes[i];
    n->next_xid = sim_tx_frontier(s, i, n->flush);
    n->start_xid = restarted ? n->next_xid : 0;
    n->life_at = s->now;
    n->life_lsn = n->flush;
}

void sim_tx_end(struct sim *s, int i)
{
    const struct sim_node *n = &s->nodes[i];
    bool seen = true;
    for (int d = 0; d < s->n_daemons; d++) {
        const struct observation *o = &s->daemons[d].cluster->view.nodes[i].obs;
        seen = seen && o->role == ROLE_PRIMARY && o->postmaster_start == (int64_t)n->incarnation;
    }
    if (seen || s->now - n->life_at > VIEW_GAP)
        return;
    for (int k = 0; k < s->n_commits; k++)
        if (commits[k].branch == n->branch && commits[k].lsn > n->life_lsn)
            commits[k].unseen = true;
}

void sim_tx_commit(struct sim *s, int i, uint64_t xid, uint64_t tx, lsn_t lsn)
{
    BUG_ON(s->n_commits == SIM_COMMITS_MAX);
    for (int k = 0; tx && k < s->n_told; k++)
        if (s->told[k].tx == tx)
            s->told[k].commit = s->n_commits;
    commits[s->n_commits++] =
        (struct sim_commit){.xid = xid, .tx = tx, .lsn = lsn, .branch = s->nodes[i].branch};
}

void sim_tx_check(struct sim *s, int i)
{
    for (struct sim_told *t = s->told; t < s->told + s->n_told; t++) {
        const struct sim_commit *c = t->commit < 0 ? NULL : &commits[t->commit];
        if (!c || !sim_pg_has(&s->nodes[i], c->branch, c->lsn))
            continue;
        const bool undone = t->branch && !sim_pg_has(&s->nodes[i], t->branch, t->lsn) &&
                            sim_excuses_lacks_copy(s, t->branch, t->lsn);
        if (!undone && !sim_excuses_lacks_copy(s, c->branch, c->lsn))
            sim_check_fail(s, "I7: what was told as lost is not there", "xid %llu is on node %d",
                           (unsigned long long)c->xid, i);
        s->excuses.counts[EXCUSE_DOUBT]++;
        t->commit = -1;
    }
}

static bool works(const struct sim_node *n)
{
    return n->up && !n->frozen && !n->starting && !n->recovery && !n->read_only;
}

static struct sim_open *open_of(struct sim *s, int node, uint64_t xid)
{
    for (int k = 0; k < SIM_OPEN_MAX; k++)
        if (s->open[k].xid == xid && s->open[k].node == node &&
            s->open[k].inc == s->nodes[node].incarnation)
            return &s->open[k];
    return NULL;
}

static bool open_new(struct sim *s, int node, uint64_t xid)
{
    for (int k = 0; k < SIM_OPEN_MAX; k++) {
        struct sim_open *o = &s->open[k];
        if (o->xid && o->inc == s->nodes[o->node].incarnation)
            continue;
        *o = (struct sim_open){.xid = xid, .node = node, .inc = s->nodes[node].incarnation};
        return true;
    }
    return false;
}

/* pg_xact_status; an id that is not assigned yet is an error, which counts as aborted. */
static enum doubt_status status_of(struct sim *s, int node, uint64_t xid)
{
    if (open_of(s, node, xid))
        return DOUBT_IN_PROGRESS;
    for (int k = s->n_commits - 1; k >= 0; k--)
        if (commits[k].xid == xid && sim_pg_has(&s->nodes[node], commits[k].branch, commits[k].lsn))
            return DOUBT_COMMITTED;
    return DOUBT_ABORTED;
}

/* ---- At the node ---- */

static void reply(struct sim *s, const struct sim_event *ev)
{
    usec_t delay;
    if (sim_send(s, ev->c, sim_worker_end(ev->daemon, ev->a), &delay))
        sim_push(s, delay, *ev);
}

/* It waits in the socket while the server stands still. */
static bool stands_still(struct sim *s, const struct sim_event *ev)
{
    const bool waits = s->nodes[ev->c].frozen || s->nodes[ev->c].disk_hangs;
    if (waits)
        sim_push(s, 20 * SIM_MS, *ev);
    return waits;
}

static void tx_at(struct sim *s, const struct sim_event *ev)
{
    struct sim_node *n = &s->nodes[ev->c];
    struct sim_event next = *ev;
    if (stands_still(s, ev) || n->dead_host)
        return;
    next.kind = SIM_EV_TX_BACK;
    next.lsn = 0;
    if (!works(n) || !sim_proxy_reaches(s, ev) || !open_new(s, ev->c, n->next_xid)) {
        reply(s, &next);
        return;
    }
    next.kind = SIM_EV_TX_XID;
    next.lsn = n->next_xid++;
    next.inc = n->incarnation;
    reply(s, &next);
    next.kind = SIM_EV_TX_COMMIT;
    sim_push(s, (usec_t)sim_below(s, sim_chance(s, 20) ? 300 : 10) * SIM_MS, next);
}

static void tx_commit(struct sim *s, const struct sim_event *ev)
{
    struct sim_node *n = &s->nodes[ev->c];
    struct sim_event back = *ev;
    if (n->incarnation != ev->inc || stands_still(s, ev))
        return;
    struct sim_open *o = open_of(s, ev->c, ev->lsn);
    BUG_ON(!o);
    o->xid = 0;
    n->flush += 20 + sim_below(s, 200);
    n->wrote_at = s->now;
    sim_tx_commit(s, ev->c, ev->lsn, ev->id, n->flush);
    back.kind = SIM_EV_TX_BACK;
    back.lsn = n->flush;
    back.branch = n->branch;
    sim_proxy_wait(s, &back);
}

/* The question's own transaction writes, and waits for the quorum, behind the one that is asked for. */
static void ask_at(struct sim *s, const struct sim_event *ev)
{
    struct sim_node *n = &s->nodes[ev->c];
    struct sim_event back = *ev;
    if (stands_still(s, ev) || !works(n) || !sim_proxy_reaches(s, ev))
        return;
    back.status = status_of(s, ev->c, ev->lsn);
    back.kind = SIM_EV_ASK_BACK;
    back.inc = n->incarnation;
    back.branch = n->branch;
    if (sim_pg_write(s, ev->c, false, &back.lsn))
        sim_proxy_wait(s, &back);
}

/* ---- In the worker ---- */

static void later(struct sim *s, struct sim_daemon *d, int w, int c)
{
    sim_push(s, (10 + (usec_t)sim_below(s, 60)) * SIM_MS * s->n_daemons,
             (struct sim_event){.daemon = d->index, .kind = SIM_EV_TX_NEXT, .a = w, .b = c});
}

void sim_tx_start(struct sim *s, struct sim_daemon *d)
{
    for (int w = 0; w < SIM_WORKERS; w++)
        for (int c = 0; c < SIM_COMMITTERS; c++)
            later(s, d, w, c);
}

/* The known flaw (term.h): the id was given anew in a life too short to be seen between two looks. */
static bool is_unseen(const struct sim *s, int node, uint64_t xid)
{
    for (int i = 0; i < s->n_commits; i++)
        if (commits[i].xid == xid && commits[i].unseen &&
            sim_pg_has(&s->nodes[node], commits[i].branch, commits[i].lsn))
            return true;
    return false;
}

static void told_committed(struct sim *s, const struct sim_committer *k)
{
    const int node = k->fact.node;
    for (int i = s->n_commits - 1; i >= 0; i--) {
        if (commits[i].tx != k->tx)
            continue;
        /* The answer may have been on its way when the node was set back. */
        if (sim_history_was_taken(s, commits[i].branch, commits[i].lsn))
            return;
        if (sim_pg_has(&s->nodes[node], commits[i].branch, commits[i].lsn)) {
            /* As in sim_check_ack(): sim_check_served() has counted the commit. */
            if (s->store.on && s->quorum.k && s->check.unrevoked[commits[i].branch] &&
                node != s->check.newest_writer)
                return;
            if (s->quorum.k && !(s->sites.abandoned & BIT(node)))
                sim_excuses_served(s, node, commits[i].branch, commits[i].lsn);
            sim_history_acknowledged(s, commits[i].branch, commits[i].lsn);
            return;
        }
        break;
    }
    if (k->fact.status == DOUBT_COMMITTED && is_unseen(s, node, k->fact.xid)) {
        s->check.told_wrong++;
        return;
    }
    /* Two histories of one timeline number assign the same ids. */
    if (sim_excuses_same_timeline(s, node, k->branch))
        s->excuses.counts[EXCUSE_DOUBT]++;
    else
        sim_check_fail(s, "I7: what was told as committed is there", "xid %llu is not on node %d",
                       (unsigned long long)k->fact.xid, node);
}

static void told_lost(struct sim *s, const struct sim_committer *k)
{
    struct sim_told t = {.tx = k->tx, .commit = -1};
    if (k->fact.node >= 0) {
        t.branch = s->nodes[k->fact.node].branch;
        t.lsn = s->nodes[k->fact.node].flush;
    }
    for (int i = s->n_commits - 1; i >= 0 && t.commit < 0; i--)
        if (commits[i].tx == k->tx)
            t.commit = i;
    if (s->n_told == SIM_TOLD_MAX)
        memmove(&s->told[0], &s->told[1], sizeof(s->told[0]) * (size_t)--s->n_told);
    s->told[s->n_told++] = t;
    if (s->check.newest_writer >= 0) /* a daemon may be late, and still read from the one before */
        sim_tx_check(s, s->check.newest_writer);
}

static void tell(struct sim *s, struct sim_committer *k, enum doubt_verdict v)
{
    sim_trace(s, "commit of xid %llu, learned at node %d: %s", (unsigned long long)k->fact.xid,
              k->node,
              v == DOUBT_IS_COMMITTED ? "committed"
              : v == DOUBT_IS_LOST    ? "lost"
                                      : "not known");
    sim_hash(s, (uint64_t)v);
    k->in_doubt = false;
    k->ask = 0;
    s->check.told_committed += v == DOUBT_IS_COMMITTED;
    s->check.told_lost += v == DOUBT_IS_LOST;
    s->check.told_unknown += v == DOUBT_IS_UNKNOWN;
    if (v == DOUBT_IS_COMMITTED)
        told_committed(s, k);
    else if (v == DOUBT_IS_LOST && !sim_sites_is_outdated(s, sim_current()))
        told_lost(s, k);
}

static void lose(struct sim *s, struct sim_daemon *d, struct sim_committer *k)
{
    const usec_t now = sim_daemon_now(s, d);
    s->check.doubts++;
    k->tx = k->conn;
    k->conn = 0;
    k->fact = (struct doubt_case){.xid = k->xid, .learned = k->learned, .node = -1};
    k->until = now + DOUBT_TIME;
    if (k->xid)
        k->in_doubt = true;
    else
        tell(s, k, s->bug == SIM_BUG_LOST_IF_SILENT ? DOUBT_IS_LOST : DOUBT_IS_UNKNOWN);
}

static void question(struct sim *s, struct sim_daemon *d, int w, int c)
{
    struct sim_committer *k = &d->workers[w].committers[c];
    const struct topology *t = &d->workers[w].snapshot->topo;
    usec_t delay;
    if (k->ask && s->now - k->asked_at < BROKEN_AFTER)
        return;
    k->ask = sim_id(s);
    k->asked_at = s->now;
    k->fact.status = DOUBT_NOT_ASKED;
    k->fact.node = t->writer;
    k->fact.asked_of = t->nodes[t->writer].role_since;
    if (sim_send(s, sim_worker_end(d->index, w), t->writer, &delay))
        sim_push(s, delay,
                 (struct sim_event){.daemon = d->index,
                                    .kind = SIM_EV_ASK_AT,
                                    .a = w,
                                    .b = c,
                                    .c = t->writer,
                                    .id = k->ask,
                                    .lsn = k->fact.xid});
}

/* As client_doubt_step does it. */
static void doubt_step(struct sim *s, struct sim_daemon *d, int w, int c)
{
    struct sim_committer *k = &d->workers[w].committers[c];
    struct topology *t = &d->workers[w].snapshot->topo;
    const uint8_t terms = t->n_terms;
    if (!sim_proxy_has_write_lease(s, d) && sim_daemon_now(s, d) < k->until)
        return; /* who answers may not be the writer any more */
    if (s->bug == SIM_BUG_NO_TERMS && terms) {
        t->n_terms = 1;
        t->terms[0].by = 0;
    }
    const enum doubt_verdict v =
        sim_daemon_now(s, d) >= k->until ? DOUBT_IS_UNKNOWN : doubt_judge(&k->fact, t);
    t->n_terms = terms;
    if (v == DOUBT_ASK)
        question(s, d, w, c);
    else if (v != DOUBT_WAIT)
        tell(s, k, v);
}

/* The end of a process is seen at once, unless its host went with it. */
static bool is_broken(const struct sim *s, const struct sim_daemon *d, int w,
                      const struct sim_committer *k)
{
    const struct sim_node *n = &s->nodes[k->node];
    const struct sim_worker *x = &d->workers[w];
    const bool cut = s->cut[k->node][sim_worker_end(d->index, w)] != 0;
    return (n->incarnation != k->inc && !n->dead_host && !cut) || x->writer != k->node ||
           s->now - k->sent_at > BROKEN_AFTER;
}

static void tx_next(struct sim *s, struct sim_daemon *d, int w, int c)
{
    struct sim_worker *x = &d->workers[w];
    struct sim_committer *k = &x->committers[c];
    usec_t delay;
    later(s, d, w, c);
    if (!d->alive)
        return;
    if (k->conn && is_broken(s, d, w, k))
        lose(s, d, k);
    if (k->in_doubt) {
        doubt_step(s, d, w, c);
        return;
    }
    if (k->conn || x->writer < 0 || !sim_proxy_has_write_lease(s, d))
        return;
    *k = (struct sim_committer){.conn = sim_id(s),
                                .inc = s->nodes[x->writer].incarnation,
                                .branch = s->nodes[x->writer].branch,
                                .node = x->writer,
                                .sent_at = s->now,
                                .learned = sim_daemon_now(s, d)};
    if (sim_send(s, sim_worker_end(d->index, w), k->node, &delay))
        sim_push(s, delay,
                 (struct sim_event){.daemon = d->index,
                                    .kind = SIM_EV_TX_AT,
                                    .a = w,
                                    .b = c,
                                    .c = k->node,
                                    .id = k->conn});
}

static void on_answer(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_committer *k = &d->workers[ev->a].committers[ev->b];
    if (k->ask != ev->id)
        return;
    k->ask = 0;
    k->fact.status = ev->status;
    k->fact.answered_at = s->bug == SIM_BUG_HASTY_ANSWER ? 0 : sim_daemon_now(s, d);
    doubt_step(s, d, ev->a, ev->b);
}

static void on_end(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_committer *k = &d->workers[ev->a].committers[ev->b];
    if (k->conn != ev->id)
        return;
    /* A worker that has drained a primary has closed its connections to it. */
    const struct sim_worker *x = &d->workers[ev->a];
    if (!sim_proxy_has_write_lease(s, d) || (x->writer != k->node && !x->draining)) {
        lose(s, d, k);
        return;
    }
    k->conn = 0;
    k->fact = (struct doubt_case){.xid = k->xid, .node = ev->c};
    k->tx = ev->id;
    /* Another manager may have replaced the node's data while the answer was on its way. */
    const bool replaced = s->mode == FAILOVER_FOLLOW && s->nodes[ev->c].recovery;
    if (ev->lsn && !replaced)
        told_committed(s, k);
}

void sim_tx_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev)
{
    struct sim_committer *k = &d->workers[ev->a].committers[ev->b];
    switch ((int)ev->kind) { /* the others are not for this file */
    case SIM_EV_TX_NEXT:
        tx_next(s, d, ev->a, ev->b);
        break;
    case SIM_EV_TX_AT:
        tx_at(s, ev);
        break;
    case SIM_EV_TX_XID:
        if (k->conn == ev->id)
            k->xid = ev->lsn;
        break;
    case SIM_EV_TX_COMMIT:
        tx_commit(s, ev);
        break;
    case SIM_EV_TX_BACK:
        on_end(s, d, ev);
        break;
    case SIM_EV_ASK_AT:
        ask_at(s, ev);
        break;
    case SIM_EV_ASK_BACK:
        on_answer(s, d, ev);
        break;
    default:
        BUG("not a committer's event");
    }
}
