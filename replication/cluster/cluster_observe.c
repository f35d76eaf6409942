#include "cluster_observe.h"

#include "cluster_follow.h"
#include "cluster_slots.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

enum { EXCUSED_MAX = 3 };

static const usec_t SAMPLE_GAP = 2 * USEC_PER_MS;
static const usec_t SAMPLE_GAP_CALM = 50 * USEC_PER_MS;
static const usec_t HINT_GAP = 20 * USEC_PER_MS;

/* ---- observe ---- */

static void log_health(const struct cluster *c, int i, const struct health *was,
                       const struct probe_result *r)
{
    const struct view_node *n = &c->view.nodes[i];
    const struct health *h = &n->health;
    const struct log_kv kv[] = {{"cluster", c->conf.name},
                                {"node", n->name},
                                {"reason", health_reason_name(h->reason)},
                                {"outcome", observe_outcome_name(r->obs.outcome)},
                                {"sqlstate", r->obs.sqlstate[0] ? r->obs.sqlstate : NULL}};
    const char *detail = health_down_but_running(h) ? "check its storage"
                         : r->obs.detail[0]         ? r->obs.detail
                                                    : "no detail";
    if (h->verdict == HEALTH_OK && was->verdict != HEALTH_OK)
        log_event(LOG_NOTICE, "node.up", kv, 3, "%s answers as %s on timeline %u", n->name,
                  topo_role_name(n->obs.role), n->timeline);
    else if (h->verdict == HEALTH_DOWN &&
             (was->verdict != HEALTH_DOWN ||
              (h->reason == HEALTH_STALLED && was->reason != HEALTH_STALLED)))
        log_event(LOG_WARNING, "node.down", kv, 5, "%s %s: %s", n->name,
                  health_reason_text(h->reason), detail);
    else if (h->reason == HEALTH_REFUSED_ONCE && was->reason != HEALTH_REFUSED_ONCE)
        log_event(LOG_WARNING, "node.refused", kv, 5, "%s: %s", n->name, detail);
    else if (r->obs.outcome != OBSERVE_OK && h->reason != was->reason)
        log_event(LOG_WARNING, "probe.failed", kv, 5, "%s: %s", n->name, detail);
}

static void log_role(const struct cluster *c, int i, enum topo_role was)
{
    const struct view_node *n = &c->view.nodes[i];
    if (n->obs.role != was && was != ROLE_UNKNOWN)
        log_event(LOG_NOTICE, "node.role",
                  LOG_KV({"cluster", c->conf.name}, {"node", n->name},
                         {"from", topo_role_name(was)}, {"to", topo_role_name(n->obs.role)}),
                  4, "%s is a %s now", n->name, topo_role_name(n->obs.role));
}

/* Another manager compares the histories itself, and a managed service never grants the privilege. */
static void log_unreadable_history(const struct cluster *c, int i, const char *error)
{
    const struct view_node *n = &c->view.nodes[i];
    log_event(c->policy.decide.mode == FAILOVER_FOLLOW ? LOG_INFO : LOG_WARNING,
              "history.unreadable", LOG_KV({"cluster", c->conf.name}, {"node", n->name}), 2,
              "the history of timeline %u cannot be read on %s: %s. Check the file in pg_wal, and "
              "that the role of monitor may execute pg_read_file(text, bigint, bigint, boolean)",
              n->timeline, n->name, error);
}

static void log_unknown_timeline(const struct cluster *c, int i, const char *error)
{
    const struct view_node *n = &c->view.nodes[i];
    log_event(c->policy.decide.mode == FAILOVER_FOLLOW ? LOG_INFO : LOG_WARNING, "timeline.unknown",
              LOG_KV({"cluster", c->conf.name}, {"node", n->name}), 2,
              "%s may be on a later timeline than %u, and IDENTIFY_SYSTEM has failed there: %s. "
              "Check that the role of monitor has REPLICATION, or run CHECKPOINT twice on %s",
              n->name, n->timeline, error, n->name);
}

static bool sample(struct cluster *c, int i, bool details)
{
    const struct view_node *n = &c->view.nodes[i];
    const struct visible *v = &c->view.visible;
    struct probe_ask ask = {.details = details, .replayed = n->obs.replay_lsn};
    if (details && n->seen && n->obs.role == ROLE_REPLICA && n->timeline == v->timeline &&
        n->obs.system_identifier == c->topo.system_identifier)
        ask.runs = v;
    ask.wait_events =
        details && n->obs.role == ROLE_PRIMARY && visible_is_held_back(v, clock_now(c->clock));
    return node_sample(c->nodes[i], c->policy.health.check_timeout / 2, &ask);
}

/* See cluster_link.h. */
static bool is_probed_after_primary(const struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    const struct probe *p = &c->nodes[i]->probe;
    return (p->brief || p->passive) && n->health.verdict == HEALTH_OK &&
           n->obs.role == ROLE_REPLICA;
}

/* The replicas' positions are wanted from the same moment as the writer's, else a busy writer looks like lag. Who had it all
 * when it was asked last need not be asked again. */
static void sample_replicas(struct cluster *c, lsn_t flushed)
{
    for (int i = 0; i < c->n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if (is_probed_after_primary(c, i))
            node_probe(c->nodes[i], c->policy.health.check_timeout);
        else if (n->seen && n->obs.role == ROLE_REPLICA && n->obs.replay_lsn < flushed)
            (void)sample(c, i, false);
    }
}

void cluster_sample_lagging(struct cluster *c)
{
    const int w = c->topo.writer;
    if (w < 0 || c->view.nodes[w].health.verdict != HEALTH_OK || failover_running(&c->failover))
        return;
    for (int i = 0; i < c->n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if (n->health.verdict == HEALTH_OK && n->lag.bytes > 0 && n->lag_class == READ_OK &&
            n->obs.replay_lsn < c->view.nodes[w].obs.flush_lsn)
            (void)sample(c, i, false);
    }
}

/* Our own loop stood still while the probe ran (a starved or stopped machine): its silence says nothing about the node.
 * Bounded, so that a machine that is always starved still finds out. */
static bool excused(struct cluster *c, struct node *node, const struct probe_result *r)
{
    if (r->obs.outcome != OBSERVE_TIMEOUT) {
        node->excused = 0;
        return false;
    }
    if (c->ticks.stalled_at < r->obs.sent_at || node->excused >= EXCUSED_MAX)
        return false;
    node->excused++;
    LOG_AT(LOG_NOTICE, "probe.excused",
           LOG_KV({"cluster", c->conf.name}, {"node", node->conf.name}),
           "%s did not answer in time, but the manager itself was stalled meanwhile: probing again",
           node->conf.name);
    return true;
}

static void on_result(void *arg, struct node *node, const struct probe_result *r)
{
    struct cluster *c = arg;
    const int i = node->index;
    if (excused(c, node, r)) {
        node_probe(node, c->policy.health.check_timeout);
        return;
    }
    struct view_node *n = &c->view.nodes[i];
    if (r->obs.outcome == OBSERVE_OK)
        outlier_answered(&n->outlier, &c->policy.outlier, r->obs.sent_at, r->obs.received_at);
    else if (r->obs.outcome != OBSERVE_TIMEOUT)
        outlier_refused(&n->outlier);
    const struct health was = n->health;
    const enum topo_role role = n->seen ? n->obs.role : ROLE_UNKNOWN;
    const bool good =
        r->obs.outcome == OBSERVE_OK; /* r does not outlive the start of another probe */
    n->health.damaged = c->nodes[i]->logins.refusal.down;
    const bool changed = view_observe(&c->view, i, &c->policy.health, &r->obs);
    const bool writer =
        i == c->topo.writer || (c->topo.writer < 0 && strcmp(n->name, c->memory.writer) == 0);
    if (r->has_peers && writer) {
        c->view.peers_of = i;
        c->view.peers = r->peers;
    }
    if (good && r->exposed_reply.list_at)
        n->exposed = r->exposed_reply;
    if (good && r->has_peers && view_shows_exposed(&c->view, i, &n->obs))
        exposed_take(&c->view.exposed, &n->obs, &r->exposed, c->policy.health.check_interval);
    if (good && r->slots.asked_at)
        cluster_slots_take(c, i, &r->slots);
    log_health(c, i, &was, r);
    if (good) {
        log_role(c, i, role);
        cluster_respect_manager(c, n, &node->conf);
        if (r->history_error.code)
            log_unreadable_history(c, i, r->history_error.text);
        if (r->identify_error.code)
            log_unknown_timeline(c, i, r->identify_error.text);
    }
    if (changed)
        c->ticks.changed_at = clock_now(c->clock);
    /* The node's own timer acts only if the primary's answer is late. */
    if (is_probed_after_primary(c, i))
        n->health.next_at += c->policy.health.check_interval / 4;
    node_schedule(node, &n->health, &c->policy.health);
    if (i == c->topo.writer && was.verdict == HEALTH_OK && n->health.verdict != HEALTH_OK)
        cluster_probe_all(c);
    if (i == c->topo.writer && good)
        sample_replicas(c, n->obs.flush_lsn);
    /* The end of an action may move the failover before the next decision. */
    if (failover_running(&c->failover))
        cluster_election_tick(c);
    if (changed || c->view.exposed.list.at || failover_running(&c->failover) ||
        c->preparing.command.active || i == c->topo.writer || (c->samples.failed & BIT(i)))
        cluster_mark_dirty(c);
    c->samples.failed &= ~BIT(i);
}

static void take_visible(struct cluster *c, int i, const struct visible_sample *s)
{
    if (i == c->view.history_of && c->view.nodes[i].timeline == c->view.visible.timeline)
        visible_take(&c->view.visible, s);
}

static void take_sample(struct cluster *c, int i, const struct probe_sample *s)
{
    struct observation *o = &c->view.nodes[i].obs;
    if (!c->view.nodes[i].seen || s->role != o->role)
        return;
    if (o->role == ROLE_PRIMARY) {
        if (s->sent_at <= o->position_at)
            return;
        o->sent_at = s->sent_at;
        o->received_at = s->received_at;
        o->position_at = s->sent_at;
        o->flush_lsn = s->flush_or_replay;
        o->insert_lsn = s->insert_or_receive;
        o->shown = s->shown;
        take_visible(c, i, &s->visible);
    } else {
        /* The other times stay: the age of the sender's last message counts from them. */
        if (s->sent_at <= o->position_at)
            return;
        o->position_at = s->sent_at;
        o->replay_lsn = s->flush_or_replay;
        /* Nothing had come yet: the start of a segment still says so (observe_wal.sql). */
        const bool streams = o->receive_lsn != 0 || s->insert_or_receive >= s->flush_or_replay;
        if (streams && s->insert_or_receive > o->receive_lsn)
            o->receive_lsn = s->insert_or_receive;
        if (c->view.nodes[i].timeline != c->view.visible.timeline)
            return;
        visible_answer(&c->view.visible, &s->said);
        if (visible_covers_replica(&c->view.visible, &s->said, o->replay_lsn))
            c->view.nodes[i].visible_at = s->sent_at;
    }
}

/* Does node i lack anything of what the writer has flushed, as far as is known? */
static bool is_behind(const struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    const int w = c->topo.writer;
    return w < 0 || !n->seen || n->obs.role != ROLE_REPLICA ||
           n->obs.replay_lsn < c->view.nodes[w].obs.flush_lsn;
}

static void sample_in_round(struct cluster *c, int i, bool details)
{
    if (sample(c, i, details))
        c->samples.pending |= BIT(i);
}

/* The writer has told its position to those who are in no hurry: who is behind it is asked now. */
static void sample_behind(struct cluster *c)
{
    for (int i = 0; i < c->n_nodes; i++)
        if (i != c->topo.writer && !(c->samples.pending & BIT(i)) && is_behind(c, i))
            sample_in_round(c, i, false);
}

static void on_sample(void *arg, struct node *node, const struct probe_sample *s)
{
    struct cluster *c = arg;
    const bool awaited = c->samples.last_need == SAMPLE_AWAITED;
    if (s)
        outlier_answered(&c->view.nodes[node->index].outlier, &c->policy.outlier, s->sent_at,
                         s->received_at);
    c->samples.pending &= ~BIT(node->index);
    if (!s)
        c->samples.failed |= BIT(node->index);
    if (s && s->role == c->view.nodes[node->index].obs.role)
        take_sample(c, node->index, s);
    else if (s)
        node_probe(node, c->policy.health.check_timeout); /* promoted or demoted meanwhile */
    if (!awaited && s && node->index == c->topo.writer)
        sample_behind(c);
    /* Every snapshot wakes all workers: one for a whole round, if nobody waits for its parts. If a node does not answer, the
     * answers of the others go out with the next tick. */
    if (awaited || c->samples.pending == 0)
        cluster_mark_dirty(c);
}

static void on_addr(void *arg, struct node *node)
{
    struct cluster *c = arg;
    struct view_node *n = &c->view.nodes[node->index];
    str_copy(n->addr, sizeof(n->addr), node_addr(node));
    n->server = node_server(node);
    cluster_mark_dirty(c);
}

static void on_patroni(void *arg)
{
    cluster_mark_dirty(arg);
}

void cluster_observe_visible(struct cluster *c, int node, const struct visible_sample *s)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    take_visible(c, node, s);
    cluster_mark_dirty(c);
}

void cluster_observe_shutdown(struct cluster *c, int node, enum topo_shutdown state)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    c->view.nodes[node].shutdown = state;
    cluster_mark_dirty(c);
}

void cluster_observe_logins(struct cluster *c, int node, bool fail)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    c->view.nodes[node].no_logins = fail;
    cluster_mark_dirty(c);
}

/* ---- hints and samples ---- */

void cluster_probe_soon(struct cluster *c, int node)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    struct health *h = &c->view.nodes[node].health;
    const usec_t now = clock_now(c->clock);
    const bool fresh = h->verdict == HEALTH_OK && now - h->last_ok < HINT_GAP;
    health_hint(h, fresh ? h->last_ok + HINT_GAP : now);
    if (fresh)
        node_schedule(c->nodes[node], h, &c->policy.health);
    else
        node_probe(c->nodes[node], health_probe_timeout(h, &c->policy.health));
}

void cluster_hint(struct cluster *c, uint64_t nodes)
{
    for (int i = 0; i < c->n_nodes; i++) {
        if (!(nodes & BIT(i)))
            continue;
        outlier_failed(&c->view.nodes[i].outlier, clock_now(c->clock));
        node_suspect(c->nodes[i]);
        cluster_probe_soon(c, i);
    }
}

void cluster_connect_failed(struct cluster *c, const char *node, const struct err *e)
{
    const int i = view_find(&c->view, node);
    if (e->code == ERR_STATE && i >= 0 && i < c->n_nodes)
        node_suspect(c->nodes[i]);
}

static void sample_round(struct cluster *c);

static void on_sample_timer(uv_timer_t *t)
{
    sample_round(t->data);
}

/* One round asks every node once that is not being asked something else: who is slow must not keep the others waiting. If
 * nobody waits for what it wrote, replicas that had all are asked only if the writer's answer says that there is more.
 * Rounds are SAMPLE_GAP apart while somebody waits, SAMPLE_GAP_CALM if a sample is only of use later. */
static void sample_round(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    const usec_t gap = c->samples.need > SAMPLE_OF_USE ? SAMPLE_GAP : SAMPLE_GAP_CALM;
    if (c->close.pending || c->samples.need == SAMPLE_NONE)
        return;
    if (now - c->samples.began_at < gap) {
        const usec_t wait = c->samples.began_at + gap - now;
        uv_update_time(&c->loop->uv);
        uv_timer_start(&c->samples.timer, on_sample_timer,
                       (uint64_t)((wait + USEC_PER_MS - 1) / USEC_PER_MS), 0);
        return;
    }
    c->samples.last_need = c->samples.need;
    c->samples.need = SAMPLE_NONE;
    c->samples.began_at = now;
    c->samples.pending = 0;
    for (int k = SAMPLE_OF_USE; k < SAMPLE_NR; k++)
        atomic_fetch_and_explicit(&c->sample_requests->samples[k], ~BIT(c->index),
                                  memory_order_acq_rel);
    const uint64_t shows =
        atomic_fetch_and_explicit(&c->sample_requests->shows, ~BIT(c->index), memory_order_acq_rel);
    for (int i = 0; i < c->n_nodes; i++)
        if (c->samples.last_need == SAMPLE_AWAITED || is_behind(c, i))
            sample_in_round(c, i, (shows & BIT(c->index)) != 0);
}

void cluster_want_sample(struct cluster *c, enum sample_need need)
{
    if (need <= c->samples.need)
        return; /* its round is due */
    c->samples.need = need;
    sample_round(c);
}

struct node_sink cluster_sink(struct cluster *c)
{
    return (struct node_sink){.on_result = on_result,
                              .on_sample = on_sample,
                              .on_addr = on_addr,
                              .on_patroni = on_patroni,
                              .arg = c};
}
