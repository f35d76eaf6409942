#include "cluster_etcd.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/history.h"
#include "replication/etcd/etcd.h"

static void send_txn(struct cluster *c, const struct kv_txn *t, etcd_answer_cb done)
{
    c->location->sent_to = locator_active(&c->location->core);
    c->location->sent_at = clock_now(c->clock);
    etcd_txn(c->etcd, c->conf.name, t, done, c);
}

/* A member that starts must first learn whether another site has taken over. */
static bool knows_location(const struct locator *l)
{
    return locator_active(l) >= 0 && locator_all_tried(l) && !l->proposing;
}

static void send_forwarded_command(struct cluster *c)
{
    struct kv_txn t;
    if (forwarded_commands_next(&c->forwarded_commands->core, c->coord, clock_now(c->clock), &t))
        send_txn(c, &t, c->forwarded_commands->on_answer);
}

void cluster_etcd_send(struct cluster *c)
{
    struct kv_txn t;
    BUG_ON(!c->coord);
    if (c->forwarded_commands->core.under_way || !knows_location(&c->location->core))
        return;
    const usec_t now = clock_now(c->clock), read_at = coord_read_at(c->coord);
    if (coord_can_wait(c->coord, now))
        send_forwarded_command(c);
    if (c->forwarded_commands->core.under_way)
        return;
    if (coord_next(c->coord, now, cluster_random(), &t)) {
        send_txn(c, &t, c->member_status.on_answer);
    } else if (!c->member_status.parting) {
        /* The watch may have reported a step of a failover, which must not wait for the next tick. */
        if (read_at != USEC_NEVER && read_at > now)
            cluster_decide_in(c, read_at - now);
        send_forwarded_command(c);
    }
}

/* What all members share. Epochs, versions and positions of followers are each daemon's own. */
static void record_text(const struct cluster *c, const struct decide_memory *m, char *out,
                        size_t cap)
{
    struct err e = {0};
    struct journal_record *r = calloc(1, sizeof(*r));
    BUG_ON(!r);
    cluster_fill_record(c, m, r);
    r->memory.epoch = 0;
    r->version_reserved = 0;
    r->n_followers = 0;
    if (journal_encode(r, out, cap, &e) < 0) {
        r->memory.n_marks = 0;
        BUG_ON(journal_encode(r, out, cap, &e) < 0); /* names are bounded, so the rest fits */
    }
    free(r);
}

static bool says(const struct coord_state *s, const char *primary, bool holding)
{
    return strcmp(s->primary, primary) == 0 && s->holding == holding;
}

static bool propose(struct cluster *c, const char *primary, bool holding,
                    const struct decide_memory *m)
{
    struct coord_state *s = calloc(1, sizeof(*s));
    BUG_ON(!s);
    str_copy(s->primary, sizeof(s->primary), primary);
    s->holding = holding;
    if (strcmp(c->fork.node, primary) == 0) {
        s->first_xid = c->fork.frontier;
        s->replayed = c->fork.replayed;
    }
    record_text(c, m, s->record, sizeof(s->record));
    const bool done = coord_record(c->coord, s, clock_now(c->clock));
    free(s);
    cluster_etcd_send(c);
    return done;
}

bool cluster_recorded(struct cluster *c, const struct decide_memory *m)
{
    struct coord *k = c->coord;
    if (!k)
        return true;
    /* An assignment that is under way brings its own record. */
    if (k->has_pending && !says(&k->pending, k->state.primary, k->state.holding))
        return false;
    return propose(c, k->state.primary, k->state.holding, m);
}

void cluster_propose_primary(struct cluster *c, int primary, bool holding)
{
    BUG_ON(!c->coord);
    const struct coord *k = c->coord;
    const char *name = primary < 0 ? "" : c->view.nodes[primary].name;
    struct decide_memory m = failover_running(&c->failover) ? c->failover.memory : c->memory;
    const struct decide_publish what = {
        .writer = primary, .holding = holding, .now = clock_now(c->clock), .began = c->ticks.began};
    if (k->state.generation && says(&k->state, name, holding))
        return;
    if (k->has_pending && says(&k->pending, name, holding))
        return;
    (void)decide_topology(&c->view, &c->memory, &c->topo, &what, &c->publishing.scratch);
    decide_remember(&m, &c->publishing.scratch);
    (void)propose(c, name, holding, &m);
}
