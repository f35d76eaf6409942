/* PostgreSQL as seen from outside: role, branch of history, WAL positions, streaming, promotion, crash, freeze. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "sim.h"

#define GAP                  (200 * SIM_MS) /* of silence ends "without a break" */
#define WAL_RECEIVER_TIMEOUT (60 * SIM_SEC)

void sim_pg_init(struct sim *s)
{
    s->branches = s->timeline_of[1] = 1;
    view_init(&s->names, "sim");
    for (int i = 0; i < s->n_nodes; i++) {
        char name[4] = {'n', (char)('0' + i), 0, 0};
        int k = view_add_node(&s->names, name);
        (void)str_copy(s->names.nodes[k].host, sizeof(s->names.nodes[k].host), "node");
        s->names.nodes[k].port = (uint16_t)(SIM_PORT + i);
    }
    for (int i = 0; i < s->n_nodes; i++)
        s->nodes[i] = (struct sim_node){
            .up = true,
            .incarnation = sim_id(s),
            .recovery = i != 0,
            .timeline = 1,
            .branch = 1,
            .flush = 1000,
            .replay = 1000,
            .receive = i ? 1000 : 0,
            .upstream = i ? 0 : -1,
            .wal_rate = 1 << 20,
            .replay_rate = 1 << 20,
            .next_xid = 700,
        };
    sim_shown_init(s);
}

bool sim_pg_has(const struct sim_node *n, uint32_t branch, lsn_t lsn)
{
    if (n->branch == branch)
        return lsn <= n->flush;
    for (int i = 0; i < n->n_forks; i++)
        if (n->forks[i].branch == branch)
            return lsn <= n->forks[i].end;
    return false;
}

/* Loses its connections; what is on disk stays. A crashed replica replays again from its last restart point. */
void sim_pg_crash(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    if (n->up && !n->starting && !n->recovery)
        sim_tx_end(s, i);
    sim_shown_crash(s, i);
    if (n->up) {
        sim_probe_server_ended(s, i);
        n->down_at = s->now;
    }
    n->up = n->frozen = n->starting = n->promoting = n->streaming = n->stopping = false;
    n->incarnation = sim_id(s);
    n->receive = n->confirmed = 0;
    n->misled = false;
    n->paused_at = n->late_fence_at = 0;
    if (n->leaving)
        n->upstream = -1;
    n->leaving = n->disk_hangs = false;
    n->term = 0; /* the lock ends with its session */
}

void sim_pg_start(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    if (n->up)
        return;
    sim_excuses_started(s, i);
    n->up = n->starting = true;
    n->dead_host = n->stopped = false;
    sim_push(s, (100 + (usec_t)sim_below(s, 3000)) * SIM_MS,
             (struct sim_event){.kind = SIM_EV_UP, .a = i, .id = n->incarnation});
}

void sim_pg_freeze(struct sim *s, int i, bool frozen)
{
    if (s->nodes[i].up)
        s->nodes[i].frozen = frozen;
}

void sim_pg_rebuild(struct sim *s, int i, int writer)
{
    struct sim_node *n = &s->nodes[i];
    const struct sim_node *w = &s->nodes[writer];
    sim_trace(s, "node %d becomes a copy of %d", i, writer);
    sim_pg_crash(s, i);
    n->recovery = true;
    n->read_only = n->spliced = false;
    /* A copy begins with a checkpoint. */
    s->nodes[writer].start_checkpoint = 0;
    n->timeline = w->timeline;
    n->branch = w->branch;
    n->n_forks = w->n_forks;
    memcpy(n->forks, w->forks, sizeof(n->forks));
    n->flush = n->replay = w->flush;
    /* A limit that a roll has raised is in the configuration, with which the copy starts. */
    n->limit = n->limit == s->roll_limit && n->limit > w->limit ? n->limit : w->limit;
    n->limit_in_wal = 0;
    n->upstream = writer;
    n->use_slot = false;
    n->app = 0;
    n->sync = n->was_sync = (struct sim_sync){0};
    sim_slots_wipe(s, i, writer);
    sim_pg_start(s, i);
}

/* Ends the node's branch where its WAL ends, and begins a new one. */
static void fork_branch(struct sim *s, struct sim_node *n)
{
    BUG_ON(n->n_forks == SIM_FORKS_MAX);
    /* A replica knows the forks of its source before it has received the WAL up to them. */
    for (int k = 0; k < n->n_forks; k++)
        n->forks[k].end = MIN(n->forks[k].end, n->flush);
    n->forks[n->n_forks++] =
        (struct sim_fork){.timeline = n->timeline, .branch = n->branch, .end = n->flush};
    n->branch = ++s->branches;
    BUG_ON(n->branch >= SIM_BRANCHES_MAX);
    s->timeline_of[n->branch] = n->timeline;
}

void sim_pg_set_back(struct sim *s, int i, const struct sim_node *snapshot)
{
    struct sim_node *n = &s->nodes[i];
    sim_pg_crash(s, i);
    n->recovery = snapshot->recovery;
    n->read_only = snapshot->read_only;
    n->spliced = snapshot->spliced;
    n->timeline = snapshot->timeline;
    n->branch = snapshot->branch;
    n->n_forks = snapshot->n_forks;
    memcpy(n->forks, snapshot->forks, sizeof(n->forks));
    n->flush = snapshot->flush;
    n->replay = snapshot->replay;
    n->upstream = snapshot->leaving ? -1 : snapshot->upstream;
    n->use_slot = snapshot->use_slot;
    n->slots = snapshot->slots;
    n->app = snapshot->app;
    n->sync = n->was_sync = snapshot->sync;
    if (!n->recovery)
        fork_branch(s, n);
}

/* The archive has the history files of all timelines, so the number is a new one. */
void sim_pg_end_restore(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    uint32_t newest = 0;
    for (int j = 0; j < s->n_nodes; j++)
        newest = s->nodes[j].timeline > newest ? s->nodes[j].timeline : newest;
    s->timeline_of[n->branch] = n->timeline = newest + 1;
    sim_pg_start(s, i);
}

static bool works(const struct sim_node *n)
{
    return n->up && !n->frozen && !n->starting;
}

static bool can_follow(const struct sim_node *n, const struct sim_node *up)
{
    if (n->branch == up->branch)
        return n->flush <= up->flush;
    for (int i = 0; i < up->n_forks; i++)
        if (up->forks[i].branch == n->branch)
            return n->flush <= up->forks[i].end;
    return false;
}

static bool connected(const struct sim *s, int i, int up)
{
    return s->cut[i][up] == 0 && s->cut[up][i] == 0;
}

/* A walsender checks only the timeline's number, and that it has the position. */
static bool is_misled(const struct sim *s, const struct sim_node *n, const struct sim_node *up)
{
    return s->history.tampered && !can_follow(n, up) && n->branch != up->branch &&
           n->timeline == up->timeline && n->flush <= up->flush;
}

static void stream_one(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i], *u = &s->nodes[n->upstream];
    bool refused = !u->up || u->starting || (!can_follow(n, u) && !is_misled(s, n, u)) ||
                   (n->use_slot && !(u->slots & (UINT64_C(1) << i)));
    if (refused && connected(s, i, n->upstream)) {
        n->streaming = false;
        n->confirmed = 0;
        if (works(u))
            sim_shown_refuse(s, i);
        return;
    }
    if (refused || u->frozen || !connected(s, i, n->upstream)) {
        /* Silence: an established stream stays "streaming" until the receiver's own timeout. */
        if (n->streaming && s->now - n->heard_at > WAL_RECEIVER_TIMEOUT)
            n->streaming = false;
        return;
    }
    if (!n->streaming || s->now - n->heard_at > GAP)
        n->streaming_since = s->now;
    n->streaming = true;
    n->heard_at = s->now;
    n->misled = is_misled(s, n, u);
    /* By chance, both histories have a record with the bounds of the replica's last one. */
    if (n->misled && !s->script.scenario && n->flush < u->flush &&
        (n->flush + u->branch) % 4 == 0) {
        sim_trace(s, "node %d replays on in the history of node %d", i, n->upstream);
        n->spliced = true;
        n->misled = false;
        /* Nothing can tell the commits of its first history from the others any more. */
        sim_excuses_set_back(s, n, u);
    }
    if (n->misled) {
        n->receive = n->confirmed = u->flush;
        return;
    }
    lsn_t goal = n->flush + n->wal_rate < u->flush ? n->flush + n->wal_rate : u->flush;
    /* No replay ends within a record. This is the one record whose bounds tanist relies on. */
    if (goal > u->stop_checkpoint && u->flush == u->stop_checkpoint + SIM_CHECKPOINT_BYTES)
        goal = u->flush;
    if (n->branch != u->branch) {
        n->branch = u->branch;
        n->timeline = u->timeline;
        n->n_forks = u->n_forks;
        memcpy(n->forks, u->forks, sizeof(n->forks));
    }
    n->flush = n->confirmed = sim_shown_stream(s, i, goal);
    n->limit_in_wal = u->recovery ? u->limit_in_wal : u->limit;
}

void sim_pg_stream(struct sim *s)
{
    for (int i = 0; i < s->n_nodes; i++) {
        struct sim_node *n = &s->nodes[i];
        if (works(n) && n->late_fence_at && s->now >= n->late_fence_at) {
            sim_trace(s, "a late fence arrives at node %d", i);
            n->read_only |= n->late_fence_term >= n->term;
            n->late_fence_at = 0;
        }
        if (!works(n) || !sim_shown_step(s, i) || !n->recovery)
            continue;
        if (n->upstream >= 0 && (n->streaming || !n->leaving))
            stream_one(s, i);
        else
            n->streaming = false;
        sim_cond_replay(n);
    }
}

static void promoted(struct sim *s, struct sim_node *n)
{
    fork_branch(s, n);
    n->replay = n->flush;
    s->timeline_of[n->branch] = ++n->timeline;
    s->excuses.begun_by_hand[n->branch] = s->excuses.ordered[n - s->nodes] != n->incarnation;
    n->limit_in_wal = 0;
    n->start_checkpoint = 0;
    n->misled = false;
    n->flush += 50;
    n->recovery = n->promoting = n->streaming = n->leaving = n->detached = false;
    n->paused_at = 0;
    n->upstream = -1;
    sim_shown_promote(s, (int)(n - s->nodes));
    sim_tx_life(s, (int)(n - s->nodes), false);
}

void sim_pg_event(struct sim *s, const struct sim_event *ev)
{
    struct sim_node *n = &s->nodes[ev->a];
    if (ev->id != n->incarnation)
        return;
    if (n->frozen) { /* nothing moves while it is stopped */
        sim_push(s, 20 * SIM_MS, *ev);
        return;
    }
    if (ev->kind == SIM_EV_UP) {
        n->starting = false;
        if (!s->woken_at)
            s->woken_at = s->now;
        n->start_checkpoint = n->flush;
        sim_shown_start(s, ev->a);
        if (!n->recovery)
            sim_tx_life(s, ev->a, true);
    } else if (n->promoting && n->limit_in_wal > n->limit) {
        sim_pg_crash(s, ev->a);
    } else if (n->promoting) {
        promoted(s, n);
        sim_check_promoted(s, ev->a);
        sim_faults_promoted(s, ev->a);
    }
    sim_trace(s, "node %d %s", ev->a, ev->kind == SIM_EV_UP ? "is up" : "is promoted");
}

/* A primary that is stopped sends its last checkpoint to those who hear it, unless it is killed before; it starts as a
 * replica, now or when somebody looks after it. */
static void step_down(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    const bool cleanly = !sim_chance(s, 10);
    n->flush += SIM_CHECKPOINT_BYTES;
    for (int j = 0; cleanly && j < s->n_nodes; j++) {
        struct sim_node *r = &s->nodes[j];
        if (r->upstream == i && r->streaming && works(r) && connected(s, i, j))
            r->flush = r->receive = n->flush;
    }
    sim_pg_crash(s, i);
    n->recovery = true;
    n->read_only = n->use_slot = false;
    n->replay = n->flush;
    n->upstream = -1;
    n->app = 0;
    if (!sim_chance(s, 10))
        sim_pg_start(s, i);
}

bool sim_pg_act(struct sim *s, const struct failover_effect *fx)
{
    bool on_to = fx->kind == FX_CREATE_SLOT;
    struct sim_node *n = &s->nodes[on_to ? fx->to : fx->node];
    if (!works(n))
        return false;
    if (fx->kind == FX_FENCE) {
        n->read_only = true;
    } else if (fx->kind == FX_UNFENCE || fx->kind == FX_UNFENCE_NEW) {
        n->read_only = false;
    } else if (fx->kind == FX_CREATE_SLOT) {
        n->slots |= UINT64_C(1) << fx->node;
    } else if (fx->kind == FX_STOP_RECEIVER) {
        if (s->bug != SIM_BUG_REVOKE_LIES)
            n->upstream = -1;
        n->detached = true;
        n->streaming = false;
        n->confirmed = 0;
    } else if (fx->kind == FX_CHECKPOINT) {
        sim_shown_checkpoint(s, fx->node);
    } else if (fx->kind == FX_END_SENDERS) {
        sim_cond_end_senders(s, fx->node);
    } else if (fx->kind == FX_STEP_DOWN) {
        if (!n->recovery)
            step_down(s, fx->node);
    } else if (fx->kind == FX_REPOINT) {
        n->confirmed = 0;
        n->upstream = fx->to;
        n->use_slot = true;
        n->streaming = n->leaving = false;
    } else if (fx->kind == FX_PROMOTE) {
        if (!n->recovery)
            return false;
        n->promoting = true;
        sim_push(s, (50 + (usec_t)sim_below(s, 400)) * SIM_MS,
                 (struct sim_event){.kind = SIM_EV_PROMOTED, .a = fx->node, .id = n->incarnation});
    }
    return true;
}

bool sim_pg_write(struct sim *s, int i, bool bypass, lsn_t *lsn)
{
    struct sim_node *n = &s->nodes[i];
    if (!works(n) || n->recovery || n->disk_hangs || (n->read_only && !bypass))
        return false;
    n->flush += 20 + sim_below(s, 200);
    n->wrote_at = s->now;
    *lsn = n->flush;
    sim_tx_commit(s, i, n->next_xid++, 0, n->flush);
    return true;
}

uint64_t sim_pg_secret_of(const char *text)
{
    static const char prefix[] = "tanist_";
    const char *name = strstr(text, prefix);
    return name ? strtoull(name + strlen(prefix), NULL, 16) : 0;
}

void sim_pg_set_sync(struct sim *s, int i, const char *names)
{
    struct sim_node *n = &s->nodes[i];
    struct sim_sync next = {.secret = sim_pg_secret_of(names)};
    char name[QUORUM_NAME_MAX];
    if (!strcmp(names, n->sync.text))
        return;
    BUG_ON(!str_copy(next.text, sizeof(next.text), names));
    next.k = names[0] ? (int)strtol(names + strlen("ANY "), NULL, 10) : 0;
    for (int j = 0; j < s->n_nodes; j++) {
        quorum_name(next.secret, s->names.nodes[j].name, name);
        next.members |= strstr(names, name) ? BIT(j) : 0;
    }
    n->was_sync = n->sync;
    n->sync = next;
    /* Walsenders take a new setting soon; the checkpointer, without which nobody waits at all, perhaps late. */
    n->sync_at = s->now + (usec_t)sim_below(s, n->was_sync.k ? 450 : 3000) * SIM_MS;
}

/* The k-th newest position among the members. */
static lsn_t quorum_lsn(const struct sim *s, int i, const struct sim_sync *sync)
{
    lsn_t best[SIM_NODES_MAX];
    int n = 0;
    if (!sync->k)
        return UINT64_MAX;
    for (int j = 0; j < s->n_nodes; j++) {
        const struct sim_node *r = &s->nodes[j];
        if (!((sync->members >> j) & 1) || r->app != sync->secret || r->upstream != i ||
            !r->streaming || (r->branch != s->nodes[i].branch && !r->misled))
            continue;
        int at = n++;
        for (; at > 0 && best[at - 1] < r->confirmed; at--)
            best[at] = best[at - 1];
        best[at] = r->confirmed;
    }
    return n >= sync->k ? best[sync->k - 1] : 0;
}

lsn_t sim_pg_confirmed_lsn(const struct sim *s, int i)
{
    const struct sim_node *n = &s->nodes[i];
    const lsn_t now = quorum_lsn(s, i, &n->sync);
    const lsn_t before = s->now < n->sync_at ? quorum_lsn(s, i, &n->was_sync) : 0;
    return now > before ? now : before;
}
