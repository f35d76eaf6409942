#include "cluster_clean_stop.h"

#include "cluster_state.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

enum { RETURN_SECONDS = 10 };

static void on_searched(const struct preflight_request *r, const struct preflight_result *found)
{
    struct cluster_clean_stop *s = &r->c->clean_stop;
    if ((uint64_t)s->began_at != r->serial)
        return;
    s->search = CLEAN_STOP_SEARCHED;
    s->tables = found->tables;
    cluster_mark_dirty(r->c);
}

/* Returns the replica with the newest catalogs, or -1. */
static int most_replayed(const struct view *v, int primary)
{
    const uint64_t ready = view_ready(v, primary);
    int best = -1;
    for (int i = 0; i < v->n_nodes; i++)
        if ((ready & BIT(i)) &&
            (best < 0 || v->nodes[i].obs.replay_lsn > v->nodes[best].obs.replay_lsn))
            best = i;
    return best;
}

/* Returns when a shutdown has ended the probe's session, if the node has not answered since. Else 0. */
static usec_t stopped_at(const struct cluster *c, int node)
{
    const struct health *h = &c->view.nodes[node].health;
    const usec_t ended_at = c->nodes[node]->probe.control.terminated_at;
    return h->verdict != HEALTH_OK && ended_at >= h->last_ok ? ended_at : 0;
}

void cluster_clean_stop_watch(struct cluster *c)
{
    struct cluster_clean_stop *s = &c->clean_stop;
    const int primary = cluster_last_primary(c);
    const bool may_fail_over = primary >= 0 && cluster_authority(c) == AUTHORITY_HELD &&
                               c->policy.decide.mode == FAILOVER_AUTOMATIC;
    /* The stop of an interrupted switchover is not followed by a start. */
    const usec_t began_at = may_fail_over && strcmp(c->memory.demoted, c->memory.writer) != 0
                                ? stopped_at(c, primary)
                                : 0;
    if (began_at != s->began_at)
        *s = (struct cluster_clean_stop){.began_at = began_at};
    const int replica = began_at && !s->search ? most_replayed(&c->view, primary) : -1;
    if (replica < 0)
        return;
    s->search = CLEAN_STOP_SEARCHING;
    cluster_preflight(
        c, replica, (struct preflight_request){.serial = (uint64_t)began_at, .done = on_searched});
}

bool cluster_clean_stop_defers(struct cluster *c, int next)
{
    struct cluster_clean_stop *s = &c->clean_stop;
    const usec_t now = clock_now(c->clock);
    char lost[2 * ERR_TEXT_MAX];
    struct strbuf b;
    if (!s->began_at)
        return false;
    if (!s->due_at)
        s->due_at = now;
    if (now - s->due_at >= RETURN_SECONDS * USEC_PER_SEC)
        return false;
    if (s->search == CLEAN_STOP_SEARCHING)
        return true;
    strbuf_init(&b, lost, sizeof(lost));
    if (!cluster_preflight_loss(c, next, &s->tables, &b))
        return false;
    if (!s->logged)
        log_event(LOG_WARNING, "failover.refused", LOG_KV({"cluster", c->conf.name}), 1,
                  "%s was shut down cleanly, and has %d s to return: a failover would lose %s",
                  c->memory.writer, RETURN_SECONDS, lost);
    s->logged = true;
    return true;
}
