#include "probemodel.h"

#include <string.h>
#include <sys/param.h>

#include "replication/base/str.h"
#include "replication/core/decide/slots.h"
#include "sim.h"

#define WAL_SENDER_TIMEOUT (60 * SIM_SEC)
enum { WAL_PAGE = 8192 };

/* A scenario gets none of what is left to chance. */
static bool by_chance(struct sim *s, uint32_t percent)
{
    return !s->script.scenario && sim_chance(s, percent);
}

/* Returns the timeline of the record that ends at `lsn`. */
static uint32_t timeline_at(const struct sim_node *n, lsn_t lsn)
{
    for (int k = 0; k < n->n_forks; k++)
        if (lsn <= n->forks[k].end)
            return n->forks[k].timeline;
    return n->timeline;
}

uint32_t sim_pg_last_timeline(const struct sim_node *n)
{
    return n->recovery ? timeline_at(n, n->flush) : n->timeline;
}

/* ---- the life of a server ---- */

void sim_shown_init(struct sim *s)
{
    s->rights = (struct sim_rights){.replication = !by_chance(s, 15)};
    s->rights.history = !by_chance(s, 10);
    for (int i = 0; i < s->n_nodes; i++)
        s->shown[i] = (struct sim_shown){.min_recovery = s->nodes[i].replay,
                                         .busy = by_chance(s, 30),
                                         .received_timeline = s->nodes[i].recovery};
}

static bool has_row(const struct sim *s, int replica, int i)
{
    const struct sim_node *r = &s->nodes[replica];
    return r->up && r->upstream == i && r->streaming &&
           (r->branch == s->nodes[i].branch || r->misled);
}

static struct observe_peer row_of(const struct sim *s, int replica)
{
    const struct sim_node *r = &s->nodes[replica];
    const char *name = s->names.nodes[replica].name;
    struct observe_peer p = {.state = PEER_STREAMING,
                             .flush_lsn = r->confirmed,
                             .replay_lsn = MIN(r->replay, r->confirmed)};
    if (r->app)
        quorum_name(r->app, name, p.application_name);
    else
        (void)str_copy(p.application_name, sizeof(p.application_name), name);
    return p;
}

/* The primary dies while it sends a long record, of a transaction that nobody has committed. */
static void tear_record(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    const lsn_t page_end = (n->flush / WAL_PAGE + 1) * WAL_PAGE;
    for (int j = 0; j < s->n_nodes; j++) {
        struct sim_node *r = &s->nodes[j];
        if (has_row(s, j, i) && !r->misled && r->receive == n->flush && sim_chance(s, 70))
            r->receive = page_end;
    }
    n->flush = page_end + SIM_CHECKPOINT_BYTES;
}

void sim_shown_crash(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    struct sim_shown *w = &s->shown[i];
    if (!n->up)
        return;
    const bool clean = n->flush == n->stop_checkpoint + SIM_CHECKPOINT_BYTES;
    if (!n->recovery && !n->starting && !n->frozen && !clean && by_chance(s, 5))
        tear_record(s, i);
    struct sim_shown next = {.busy = w->busy};
    if (n->recovery && n->upstream >= 0 && has_row(s, i, n->upstream)) {
        next.last_row = row_of(s, i);
        next.last_sender = s->nodes[n->upstream].incarnation;
    }
    if (n->recovery && !n->starting)
        n->replay = MIN(n->replay, w->min_recovery);
    *w = next;
}

void sim_shown_start(struct sim *s, int i)
{
    static const uint32_t reads_ms[] = {1, 1, 300, 1500, 5000};
    const struct sim_node *n = &s->nodes[i];
    struct sim_shown *w = &s->shown[i];
    *w = (struct sim_shown){.min_recovery = n->replay, .busy = w->busy};
    w->clean_start = !n->recovery && n->flush == n->stop_checkpoint + SIM_CHECKPOINT_BYTES;
    if (n->recovery)
        w->reads_until = s->now;
    if (n->recovery && !s->script.scenario && n->replay < n->flush)
        w->reads_until +=
            (usec_t)sim_below(s, reads_ms[sim_below(s, ARRAY_LEN(reads_ms))]) * SIM_MS;
}

void sim_shown_promote(struct sim *s, int i)
{
    s->shown[i].promoted = true;
    s->shown[i].reads_until = 0;
}

void sim_shown_checkpoint(struct sim *s, int i)
{
    s->shown[i].min_recovery = s->nodes[i].replay;
    s->nodes[i].start_checkpoint = 0;
}

static void step_primary(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    struct sim_shown *w = &s->shown[i];
    if (n->disk_hangs)
        return;
    n->flush += w->unflushed;
    const bool writes = !n->read_only && n->wrote_at && s->now - n->wrote_at < 50 * SIM_MS;
    w->unflushed = w->busy && writes ? sim_below(s, 40) : 0;
}

/* Replay takes its time, and the first step of it can already pass the fork. */
static bool read_own_wal(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    struct sim_shown *w = &s->shown[i];
    const lsn_t from = n->replay;
    sim_cond_replay(n);
    if (s->now < w->reads_until)
        n->replay = from + (n->replay - from) / 8;
    else if (n->replay == n->flush && !sim_cond_paused(n))
        w->reads_until = 0;
    return !w->reads_until;
}

bool sim_shown_step(struct sim *s, int i)
{
    struct sim_shown *w = &s->shown[i];
    w->handshakes = false;
    /* Status asks the operator for it, and checkpoint_timeout would bring it later. */
    const bool advised =
        !s->rights.replication && s->now > s->heal_at + 10 * SIM_SEC && s->nodes[i].recovery;
    if (advised || (w->busy && sim_below(s, 200) == 0))
        sim_shown_checkpoint(s, i);
    if (!s->nodes[i].recovery)
        step_primary(s, i);
    return !w->reads_until || read_own_wal(s, i);
}

/* ---- the stream ---- */

lsn_t sim_shown_stream(struct sim *s, int i, lsn_t goal)
{
    struct sim_node *n = &s->nodes[i];
    const struct sim_node *u = &s->nodes[n->upstream];
    struct sim_shown *w = &s->shown[i];
    const uint32_t timeline = timeline_at(n, n->replay + 1);
    const bool begins = timeline != w->received_timeline;
    w->received_timeline = timeline;
    w->sender_end = u->flush;
    if (begins && by_chance(s, 30)) {
        n->receive = n->replay - 1 - sim_below(s, 500);
        return n->flush;
    }
    for (int k = 0; k < n->n_forks; k++)
        if (n->forks[k].timeline == timeline && timeline != timeline_at(n, n->forks[k].end + 1))
            goal = MIN(goal, n->forks[k].end);
    /* A replica passes the part of a record on that it has received. */
    const bool torn = u->recovery && !u->misled && goal == u->flush && u->receive > goal &&
                      s->shown[n->upstream].received_timeline == timeline;
    n->receive = MAX(torn ? u->receive : goal, begins ? 0 : n->receive);
    return goal;
}

void sim_shown_refuse(struct sim *s, int i)
{
    s->shown[i].handshakes = by_chance(s, 3);
}

/* ---- answers ---- */

static void observe_receiver(const struct sim *s, int i, struct observation *o)
{
    const struct sim_node *n = &s->nodes[i];
    const struct sim_shown *w = &s->shown[i];
    o->receiver = o->streaming = o->timeline_received = true;
    o->timeline = MAX(o->timeline, n->misled || !n->streaming || !w->received_timeline
                                       ? timeline_at(n, n->flush)
                                       : w->received_timeline);
    if (n->use_slot)
        slots_name(s->names.nodes[i].name, o->receiver_slot);
    (void)str_copy(o->sender_host, sizeof(o->sender_host), "node");
    o->sender_port = (uint16_t)(SIM_PORT + n->upstream);
    o->latest_end_lsn = n->misled ? n->receive : w->sender_end;
    o->message_age_known = true;
    o->message_age = n->streaming ? s->now - n->heard_at : 0;
}

static void observe_replica(const struct sim *s, int i, struct observation *o)
{
    const struct sim_node *n = &s->nodes[i];
    const struct sim_shown *w = &s->shown[i];
    o->receive_lsn = n->receive;
    o->replay_lsn = n->replay;
    o->unread_wal = w->reads_until != 0;
    o->replay_paused = sim_cond_paused(n);
    o->timeline = o->control_timeline = timeline_at(n, MIN(w->min_recovery, n->replay));
    o->has_primary_conninfo = n->upstream >= 0 || n->detached;
    if (n->upstream < 0 && n->detached)
        (void)str_copy(o->primary_conninfo_host, sizeof(o->primary_conninfo_host), ACTIONS_NOWHERE);
    if (n->use_slot)
        slots_name(s->names.nodes[i].name, o->primary_slot);
    if (n->upstream >= 0) {
        (void)str_copy(o->primary_conninfo_host, sizeof(o->primary_conninfo_host), "node");
        o->primary_conninfo_port = (uint16_t)(SIM_PORT + n->upstream);
    }
    if (n->streaming || (w->handshakes && n->upstream >= 0))
        observe_receiver(s, i, o);
    else if (n->replay == n->flush && !o->replay_paused && n->receive % WAL_PAGE == 0)
        o->torn_lsn = n->receive;
}

static void observe_primary(const struct sim *s, int i, struct observation *o)
{
    const struct sim_node *n = &s->nodes[i];
    const struct sim_shown *w = &s->shown[i];
    o->timeline = n->timeline;
    o->flush_lsn = n->flush;
    o->insert_lsn = n->flush + w->unflushed;
    if (n->start_checkpoint) {
        o->start_xid = n->start_xid;
        o->start_checkpoint = w->clean_start ? n->stop_checkpoint : n->start_checkpoint;
    }
    o->recovered_lsn = w->clean_start ? 0 : n->life_lsn;
    if (w->promoted && w->received_timeline && n->n_forks)
        o->promoted_lsn = o->recovered_lsn = n->forks[n->n_forks - 1].end;
    if (!s->rights.history && n->timeline > 1)
        return;
    o->lineage.timeline = n->timeline;
    for (int k = 0; k < n->n_forks; k++)
        if (n->forks[k].timeline != (k + 1 < n->n_forks ? n->forks[k + 1].timeline : n->timeline))
            o->lineage.forks[o->lineage.n++] =
                (struct timeline_fork){n->forks[k].timeline, n->forks[k].end};
}

void sim_pg_observe(struct sim *s, int i, struct observation *o)
{
    const struct sim_node *n = &s->nodes[i];
    memset(o, 0, sizeof(*o));
    if (!n->up) {
        o->outcome = OBSERVE_REFUSED;
        return;
    }
    if (n->starting) {
        o->outcome = OBSERVE_STARTING;
        (void)str_copy(o->sqlstate, sizeof(o->sqlstate), "57P03");
        return;
    }
    o->outcome = OBSERVE_OK;
    o->role = n->recovery ? ROLE_REPLICA : ROLE_PRIMARY;
    o->system_identifier = SIM_SYSID;
    o->postmaster_start = (int64_t)n->incarnation;
    o->clock = s->now;
    o->server_version_num = 150000;
    o->commit_flushes = true;
    o->limits[0] = n->limit;
    o->read_only = n->read_only;
    (void)str_copy(o->synchronous_standby_names, sizeof(o->synchronous_standby_names),
                   n->sync.text);
    if (n->recovery)
        observe_replica(s, i, o);
    else
        observe_primary(s, i, o);
}

void sim_pg_peers(const struct sim *s, int i, struct observe_peers *out)
{
    out->n = 0;
    out->more = false;
    for (int j = 0; j < s->n_nodes; j++) {
        const struct sim_node *r = &s->nodes[j];
        if (has_row(s, j, i))
            out->peers[out->n++] = row_of(s, j);
        else if (r->dead_host && s->shown[j].last_sender == s->nodes[i].incarnation &&
                 s->now - r->down_at < WAL_SENDER_TIMEOUT)
            out->peers[out->n++] = s->shown[j].last_row;
    }
}

bool sim_pg_identify(const struct sim *s, int i, struct replica_identity *out)
{
    const struct sim_node *n = &s->nodes[i];
    const uint32_t timeline = timeline_at(n, n->replay);
    const bool same = n->misled || s->shown[i].received_timeline == timeline;
    *out = (struct replica_identity){.system_identifier = SIM_SYSID,
                                     .timeline = timeline,
                                     .lsn = same ? MAX(n->receive, n->replay) : n->replay};
    return s->rights.replication;
}
