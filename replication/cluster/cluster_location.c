#include "cluster_location.h"

#include <stdlib.h>

#include "cluster_history.h"
#include "cluster_publish.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/core/coordination/coord_text.h"
#include "replication/etcd/etcd_set.h"

/* ---- a new location ---- */

bool cluster_location_record(const struct cluster *c, struct journal_record *r)
{
    struct err e = {0};
    struct coord_state *s = malloc(sizeof(*s));
    BUG_ON(!s);
    const bool good = coord_read_state(c->location->core.newest.values[LOCATION_STATE], s) &&
                      journal_decode(s->record, strlen(s->record), r, &e) == 0;
    free(s);
    return good;
}

/* The marks apply at once, because the active etcd may be out of reach. The lost site may have used
 * the same timeline numbers, so no position of its primary counts any more. */
static void forget_old_history(struct cluster *c)
{
    struct journal_record *r = malloc(sizeof(*r));
    BUG_ON(!r);
    if (cluster_location_record(c, r)) {
        r->memory.epoch = c->memory.epoch;
        c->memory = c->stored = r->memory;
    }
    free(r);
    coord_forget_state(c->coord);
    cluster_history_forget(c);
    /* No postmaster counts as compared. */
    c->view.acknowledged = (struct acknowledged){0};
    c->member_status.generation = 0;
    c->member_status.location = c->location->core.newest.location;
    cluster_publish(c, TOPO_NO_WRITER, true, 0);
    cluster_journal_now(c);
}

static void use_active_etcd(struct cluster *c)
{
    const int active = locator_active(&c->location->core);
    c->etcd = c->etcds->at[active < 0 ? 0 : active].client;
    if (active < 0)
        c->coord->trouble = COORD_UNKNOWN_SITE;
}

static void leave_location(struct cluster *c, const struct location *was)
{
    const struct location *is = &c->location->core.newest.location;
    const bool takeover = is->takeover_id != was->takeover_id;
    log_event(takeover ? LOG_WARNING : LOG_NOTICE, takeover ? "site.takeover" : "site.etcd",
              LOG_KV({"cluster", c->conf.name}, {"site", is->etcd[0] ? is->etcd : NULL}), 2,
              "%sthe members use the etcd of [%s%s] from now on",
              takeover ? "a site has taken over, and the others are given up: " : "",
              is->etcd[0] ? "site " : "coordination", is->etcd);
    coord_leave_etcd(c->coord);
    forwarded_commands_leave_etcd(&c->forwarded_commands->core);
    use_active_etcd(c);
    if (takeover)
        forget_old_history(c);
    cluster_mark_dirty(c);
}

static bool learn(struct cluster *c, int etcd, const struct kv_answer *a, usec_t sent_at)
{
    struct locator *l = &c->location->core;
    const struct location was = l->newest.location;
    const bool counts = locator_learn(l, etcd, a, sent_at);
    if (location_compare(&was, &l->newest.location) != 0)
        leave_location(c, &was);
    return counts;
}

const struct kv_answer *cluster_location_screen(struct cluster *c, const struct kv_answer *a)
{
    static const struct kv_answer failure = {.outcome = KV_UNKNOWN};
    if (!learn(c, c->location->sent_to, a, c->location->sent_at))
        return &failure;
    if (!c->coord->relocating)
        return a;
    if (c->coord->asked != COORD_READ)
        return &failure;
    coord_enter_etcd(c->coord, a, clock_now(c->clock));
    c->member_status.location = c->location->core.newest.location;
    c->member_status.journaled = (struct coord_mark){0};
    c->member_status.revision = -1;
    return a;
}

/* ---- requests ---- */

static void on_answer(void *arg, const struct kv_answer *a)
{
    const struct cluster_location_client *client = arg;
    struct cluster *c = client->c;
    struct locator *l = &c->location->core;
    const int i = (int)(client - c->location->clients);
    if (c->close.pending)
        return;
    if (!l->etcds[i].tried || l->proposing)
        cluster_mark_dirty(c);
    if (locator_ended(l, i, a))
        (void)learn(c, i, a, l->etcds[i].sent_at);
}

void cluster_location_tick(struct cluster *c, bool may_move)
{
    struct locator *l = &c->location->core;
    struct kv_txn t;
    const usec_t now = clock_now(c->clock);
    const bool leads = cluster_authority(c) == AUTHORITY_HELD;
    if (c->close.pending || c->member_status.parting)
        return;
    if (leads && may_move && c->topo.writer >= 0 && !c->coord->asked && !c->coord->has_pending &&
        forwarded_commands_idle(&c->forwarded_commands->core, now))
        locator_move(l, cluster_etcd_of(c, c->topo.writer), now);
    for (int i = 0; i < KV_ETCDS_MAX; i++)
        if (c->etcds->at[i].client && locator_next(l, i, leads, now, &t))
            etcd_txn(c->etcds->at[i].client, c->conf.name, &t, on_answer, &c->location->clients[i]);
}

void cluster_location_configure(struct cluster *c, kv_watch_cb on_watch)
{
    const bool starts = !c->location;
    if (starts) {
        c->location = calloc(1, sizeof(*c->location));
        BUG_ON(!c->location);
        c->location->core.newest.location = c->member_status.location;
    }
    struct locator *l = &c->location->core;
    for (int i = 0; i < KV_ETCDS_MAX; i++) {
        const struct etcd_set_entry *entry = &c->etcds->at[i];
        if (c->location->clients[i].serial == entry->serial)
            continue;
        c->location->clients[i] = (struct cluster_location_client){c, entry->serial};
        l->etcds[i] = (struct location_etcd){.configured = entry->client != NULL, .tried = !starts};
        (void)str_copy(l->etcds[i].name, TOPO_NAME_MAX, entry->name);
        if (l->arbiter == i)
            l->proposing = PROPOSAL_NONE;
        if (entry->client)
            etcd_watch(entry->client, c->conf.name, on_watch, c);
    }
    use_active_etcd(c);
}
