#include "cluster_loss.h"

#include "cluster_state.h"
#include "replication/base/bug.h"

static struct lost_commits load_loss(const struct cluster *c)
{
    char text[LOST_COMMITS_TEXT_MAX];
    cluster_read_note(c, "loss", text, sizeof(text));
    return lost_commits_decode(text);
}

static void store_loss(const struct cluster *c, const struct lost_commits *loss)
{
    char text[LOST_COMMITS_TEXT_MAX];
    lost_commits_encode(loss, text);
    cluster_write_note(c, "loss", slice_of(text));
}

/* What a quorum has not confirmed was never acknowledged, and a switchover loses no commit. */
static bool run_lost_commits(const struct cluster *c)
{
    return c->run.lost_known && c->run.lost_bytes > 0 && c->failover.kind == FAILOVER_UNPLANNED &&
           (!c->policy.quorum.k || c->failover.accept_loss);
}

void cluster_loss_record(struct cluster *c, lsn_t from, lsn_t to)
{
    BUG_ON(from >= to);
    struct lost_commits *last = &c->readiness.loss.last;
    /* The clock of an earlier leader may have been ahead. */
    const usec_t wall = clock_wall();
    *last =
        (struct lost_commits){.at = wall > last->at ? wall : last->at + 1, .from = from, .to = to};
    store_loss(c, last);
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
    if (s->run != c->run.detected_at && run_lost_commits(c)) {
        s->run = c->run.detected_at;
        cluster_loss_record(c, c->run.lost_from, c->run.lost_to);
    }
    if (c->coord)
        c->coord->lost = s->last;
}
