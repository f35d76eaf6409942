#include "cluster_loss.h"

#include "cluster_state.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"

static struct lost_commits load_loss(const struct cluster *c)
{
    char text[LOST_COMMITS_TEXT_MAX];
    cluster_read_note(c, "loss", text, sizeof(text));
    return lost_commits_decode(text);
}

static void store_loss(struct cluster *c, const struct lost_commits *loss)
{
    char text[LOST_COMMITS_TEXT_MAX];
    lost_commits_encode(loss, text);
    cluster_write_note(c, "loss", slice_of(text));
}

void cluster_loss_record(struct cluster *c, lsn_t from, lsn_t to)
{
    BUG_ON(from > to);
    struct lost_commits *last = &c->readiness.loss.last;
    /* The clock of an earlier leader may have been ahead. */
    const usec_t wall = clock_wall();
    *last =
        (struct lost_commits){.at = wall > last->at ? wall : last->at + 1, .from = from, .to = to};
    store_loss(c, last);
    c->changes.loss = *last;
    char text[24];
    if (from == to)
        log_event(LOG_WARNING, "loss.possible",
                  LOG_KV({"cluster", c->conf.name}, {"lsn_from", lsn_text(from, text)}), 2,
                  "the new primary may lack acknowledged commits: check the old primary's WAL "
                  "after %s with pg_waldump",
                  text);
}

static void judge_run(struct cluster *c)
{
    /* Without an observation, nothing shows that the old primary's commits were not weak. */
    static const struct observation unseen;
    const struct cluster_run *r = &c->run;
    struct lost_evidence e = {.lacks_wal = r->lost_bytes > 0,
                              .by_quorum = c->policy.quorum.k && !c->failover.accept_loss,
                              .has_every_commit = c->failover.has_every_commit,
                              .old = r->from >= 0 ? &c->view.nodes[r->from].obs : &unseen,
                              .check_interval = c->policy.health.check_interval};
    (void)publish_weak_count(c->publish, c->index, &e.weak_at);
    const enum lost_verdict verdict = lost_commits_judge(&e);
    if (verdict != LOST_NOTHING)
        cluster_loss_record(c, r->lost_from, verdict == LOST_CERTAINLY ? r->lost_to : r->lost_from);
}

void cluster_loss_update(struct cluster *c)
{
    struct cluster_loss *s = &c->readiness.loss;
    if (!s->loaded && !s->last.at)
        s->last = load_loss(c);
    s->loaded = true;
    if (c->coord && c->coord->lost.at > s->last.at) {
        s->last = c->coord->lost;
        store_loss(c, &s->last);
    }
    if (s->run != c->run.detected_at && c->run.lost_known) {
        s->run = c->run.detected_at;
        /* A switchover loses no commit. */
        if (c->failover.kind == FAILOVER_UNPLANNED)
            judge_run(c);
    }
    if (c->coord)
        c->coord->lost = s->last;
}
