/* Failover and switchover: one machine, step(state, event) -> effects. Pure; owned by the manager, one per cluster.
 *
 *   STEADY -> HOLDING -> REVOKING -> CHOOSING -> CATCHUP -> PROMOTING -> ANNOUNCING -> REPOINTING -> STEADY
 *   with WAITING (no candidate), ABORTING (back to the old writer).
 *
 * The shell executes effects in the order given and reports each that has a deadline with FAILOVER_DONE, FAILOVER_FAILED
 * (FAILED also for its own timeout). Effects are idempotent; a report for another state's effect is ignored. Promotion never
 * happens before the no-writer epoch is journaled and drained, and its own journal entry is written.
 *
 * - HOLDING: journal and publish an epoch without a primary; wait until every worker has drained
 *   it.
 * - REVOKING: detach the replicas, so that their positions stand still; fence the old primary.
 * - CHOOSING, CATCHUP: take the preferred replica; it fetches what a more advanced one has, and
 *   replays. A switchover stops the old primary here. WAITING if none qualifies.
 * - PROMOTING: waits for the leases of other tanists, and ends when a probe sees the new timeline.
 *   Until it begins, ABORTING can return to the old primary.
 * - ANNOUNCING: publish the new primary; waiting clients continue.
 * - REPOINTING: the other replicas follow it.
 *
 * The effects also name the actions that the cluster orders outside of a run. The machine never
 * emits FX_DEMOTE, FX_SET_SYNC, FX_REJOIN, FX_WITNESS, FX_SLOTS, or those from FX_STATEMENT on. */
#ifndef TANIST_CORE_FAILOVER_H
#define TANIST_CORE_FAILOVER_H

#include "replication/base/sm.h"
#include "replication/core/decide/decide.h"

/* Effects, and what the shell does. Those marked * must be answered by DONE or FAILED with the same kind and node. */
enum failover_effect_kind {
    FX_NONE = 0,
    FX_JOURNAL, /* * write `memory` of the machine durably */
    FX_HOLD,    /*   publish writer none, holding, epoch >= effect.epoch (decide_topology) */
    FX_DRAIN,   /* * wait until every worker has drained effect.epoch; FAILED at the deadline */
    FX_PROBE,   /*   probe node now (-1: all) */
    FX_FENCE, /* * soft fence of the old writer: default_transaction_read_only on, end sessions; fence_command */
    FX_UNFENCE,       /* * undo it (switchover aborted) */
    FX_STOP_RECEIVER, /* * primary_conninfo = '' and reload on node, until its receiver is gone */
    FX_DEMOTE, /* * demote_command hook: stop the old writer cleanly, restart as replica (when configured) */
    /* * demote = sql: the old writer is stopped cleanly and started as a replica of `to`. Its answer may be lost in the stop:
     * the machine waits for what probes see */
    FX_STEP_DOWN,
    /* * node_command stops the old writer. DONE carries the position of its shutdown checkpoint */
    FX_STOP,
    /* * node_command starts it as the primary again; with `to` as a replica of that node, and no answer is awaited */
    FX_START,
    /* * In quorum mode first the plan of memory as synchronous_standby_names, until it is seen in force; then pg_promote. DONE
     * means that the server took the request, the machine waits for what probes see */
    FX_PROMOTE,
    FX_ANNOUNCE,    /*   publish writer = node, epoch >= effect.epoch */
    FX_CREATE_SLOT, /* * on `to`, physical slot for node */
    FX_REPOINT,     /* * primary_conninfo of node -> `to`, with its slot, reload */
    FX_CHECKPOINT,  /*   CHECKPOINT on node, no answer awaited */
    FX_UNFENCE_NEW, /*   reset default_transaction_read_only on node, if a soft fence is found there */
    FX_SET_SYNC, /*   synchronous_standby_names of the writer, by the shell's care for the quorum only */
    FX_FENCE_HOOK, /* * fence_command for the old writer (when configured) */
    FX_VETO,       /* * pre_promote_command for the candidate (when configured); FAILED is a veto */
    FX_REJOIN,     /*   rejoin_command, by the shell's repairs only */
    FX_WITNESS, /*   wal_receiver_timeout of a replica, likewise: it asks the primary for a sign of life */
    FX_SLOTS, /*   on node, a plan of decide/slots_plan.h, likewise */
    FX_REPORT_LOSS, /*   log: WAL from lsn_from to lsn_to of the old writer may be lost (equal: nothing known) */
    FX_NOTIFY, /*   notify hook: the run ended (effect.result) */
    FX_END_SENDERS, /* * end the physical walsenders of node, but for the one of `to` if its slot tells it */
    FX_SHUT_OUT, /*   after a switchover: replica `to`, which is away, shall not stream from node again */
    FX_STATEMENT,    /*   one statement of the shell, outside of runs */
    FX_CLEAR_TARGET, /*   take a left-over recovery target out of the files of node, likewise */
    /* Terminates the sessions that block the replay of `node` (decide/blocked_replay.h). The
     * failover's state machine never emits this effect; only its caller does. */
    FX_END_READERS,
    /* Resets the wal_receiver_timeout that FX_WITNESS has lowered, once the node is the primary.
     * Only the repairs between failovers use this effect. */
    FX_RESET_WITNESS,
    /* Replaces the keywords of TLS in the primary_conninfo of `node` (decide/weak_stream.h). */
    FX_RAISE_TLS,
    FX_NR
};

enum failover_result {
    FAILOVER_RESULT_NONE = 0,
    FAILOVER_PROMOTED, /* a new writer serves */
    FAILOVER_KEPT,     /* aborted; the old writer serves */
    FAILOVER_GAVE_UP,  /* aborted; no writer */
    FAILOVER_RESULT_NR
};

struct failover_effect {
    enum failover_effect_kind kind;
    int node;        /* -1 when it concerns none */
    int to;          /* REPOINT, CREATE_SLOT */
    usec_t deadline; /* monotonic */
    usec_t
        grace; /* HOLD, DRAIN: transactions in flight may finish for so long (0: close at once) */
    uint64_t epoch; /* HOLD, DRAIN, ANNOUNCE */
    lsn_t lsn_from, lsn_to;
    uint64_t lost_bytes;
    enum failover_result result;
};

enum { FAILOVER_EFFECTS_MAX = 4 * TOPO_NODES_MAX };

struct failover_effects {
    int n;
    struct failover_effect e[FAILOVER_EFFECTS_MAX];
};

enum failover_event_kind {
    FAILOVER_EV_TICK = 1, /* time passed, or the view changed */
    FAILOVER_EV_DONE,
    FAILOVER_EV_FAILED,
    FAILOVER_EV_CANCEL, /* the operator wants it stopped; honoured before STEP_DOWN and PROMOTING only */
    FAILOVER_EV_NR
};

struct failover_event {
    enum failover_event_kind kind;
    enum failover_effect_kind effect; /* DONE, FAILED */
    int node, to;                     /* DONE, FAILED: of the effect */
    uint64_t epoch;                   /* DONE of DRAIN: the epoch that is drained */
    char detail[OBSERVE_TEXT_MAX];    /* FAILED: why, for people */
    bool canceled;                    /* FAILED: by tanist itself, as for a later action */
    lsn_t lsn;                        /* DONE of STOP; 0: the shutdown was not clean */
};

/* What a switchover does to the old primary before it promotes. */
enum step_down {
    STEP_DOWN_OFF = 0, /* it stays fenced */
    STEP_DOWN_SQL,     /* demote = sql: it restarts as a replica */
    STEP_DOWN_STOP,    /* node_command stops it */
};

/* Progress of STEP_DOWN_STOP (failover_stop.c). Only ABORTING goes beyond the stop.
 *
 *   NONE -> SENT -> CLEAN or FAILED -> STARTING -> STARTED or NOT_STARTED */
enum failover_stop {
    STOP_NONE = 0,
    STOP_SENT,
    STOP_CLEAN,
    STOP_FAILED,
    STOP_STARTING,
    STOP_STARTED,
    STOP_NOT_STARTED,
};

/* The steps within a state of the failover. Each state starts with PHASE_BEGIN, and goes through
 * its own phases in the order below. A phase is named after the event that it waits for. */
enum failover_phase {
    PHASE_BEGIN = 0,
    PHASE_HOLD_JOURNAL,
    PHASE_HOLD_DRAIN,
    PHASE_REVOKE_ANSWERS,
    PHASE_CHOOSE_PROBES,
    /* The phases of FAILOVER_CATCHUP when the candidate fetches WAL from another replica. */
    PHASE_FETCH_REPOINT,
    PHASE_FETCH_RECEIVE,
    PHASE_FETCH_DETACH,
    /* The phases of FAILOVER_CATCHUP in a switchover. The second and third occur only with
     * STEP_DOWN_SQL or STEP_DOWN_STOP, and the fourth only in quorum mode. */
    PHASE_SWITCH_REPLAY,
    PHASE_SWITCH_JOURNAL,
    PHASE_SWITCH_STEP_DOWN,
    PHASE_SWITCH_DETACH,
    PHASE_PROMOTE_JOURNAL,
    PHASE_PROMOTE_TIMELINE,
    PHASE_ANNOUNCE_JOURNAL,
    PHASE_REPOINT_REPLICAS,
    PHASE_REPOINT_JOURNAL,
    /* The phases of FAILOVER_ABORTING. If the old primary is gone, only the last one occurs. */
    PHASE_ABORT_JOURNAL,
    PHASE_ABORT_UNFENCE,
    PHASE_ABORT_REPOINT,
    PHASE_ABORT_LAST_JOURNAL,
    PHASE_NR
};

struct failover_policy {
    usec_t drain_timeout; /* switchover: transactions in flight may finish for so long */
    usec_t hold_timeout;  /* barrier: workers must confirm within (after drain_timeout) */
    usec_t revoke_timeout;
    usec_t
        catchup_timeout; /* replay of received WAL; in switchover: receiving the old writer's last WAL too */
    usec_t promote_timeout;
    usec_t repoint_timeout;
    usec_t
        wait_timeout; /* WAITING for a candidate before giving up the run (no writer is published, holding off) */
    uint64_t failover_max_lag;
    enum step_down step_down;
    bool has_fence; /* fence_command */
    bool has_veto;  /* pre_promote_command */
    usec_t hook_timeout;
    struct quorum_policy quorum;
};

void failover_policy_default(struct failover_policy *p);

/* The world at this step. */
struct failover_input {
    const struct view *view;
    const struct topology *topology; /* published last */
    const struct failover_policy *policy;
    enum authority authority;
    uint64_t random; /* for the names of a new quorum */
    /* Another tanist may read from the old primary for so long after its replicas are detached (quorum_lease.h). */
    usec_t lease_wait;
    usec_t now;
};

struct failover_move {
    usec_t at;
    enum failover_state from, to;
    char reason[64];
};

enum { FAILOVER_MOVES_MAX = 10 };

struct failover {
    struct sm sm;
    enum failover_kind kind;
    usec_t started_at, since, deadline; /* deadline of the state */
    int old_writer;                     /* -1 none */
    int candidate;                      /* -1 none yet */
    int named;                          /* operator's wish; -1 any */
    int source;                         /* it gives the candidate what that lacks; -1 nobody */
    bool accept_loss, force;            /* of the request */
    enum failover_result result;        /* of this or the last run */
    lsn_t old_lsn;                      /* last known flush position of the old writer */
    lsn_t goal_lsn;      /* CATCHUP: candidate's replay must reach it; 0 not known yet */
    lsn_t candidate_lsn; /* what the candidate had when it was promoted */
    lsn_t shared_lsn;    /* the part of that which is known to be the old primary's WAL */
    /* The quorum of the promotion needed no replica that may have come back from a snapshot. */
    bool has_every_commit;
    uint32_t old_timeline;
    uint64_t hold_epoch;     /* no-writer epoch of this run */
    uint64_t announce_epoch; /* epoch of the new (or kept) writer */
    uint64_t drained_epoch;  /* barrier seen for this epoch */
    uint64_t excluded;       /* candidates whose promotion failed */
    uint64_t hung;           /* candidates that were given up once for their restore_command */
    uint64_t level;          /* of the request */
    uint64_t attempted;      /* nodes that were told to promote */
    uint64_t superseded;     /* targets, also of an earlier run, that another one has replaced */
    uint64_t remote;         /* nodes of standby sites, for which the run does not wait */
    uint64_t stopped;        /* receivers that were told to stop */
    uint64_t revoked;        /* ... and durably have */
    usec_t revoked_at[TOPO_NODES_MAX];
    /* What FX_JOURNAL writes. It is a copy of the cluster's record, which the cluster makes when a run
     * starts and takes back after each step (cluster_failover.c). Between runs it is stale. */
    struct decide_memory memory;
    struct candidate_list candidates; /* of the last CHOOSING, with reasons */
    int n_moves;
    struct failover_move moves[FAILOVER_MOVES_MAX]; /* newest last */

    /* Private: progress inside the state. */
    enum failover_phase phase;
    uint64_t only; /* CHOOSING: revoked and asked since; 0 no restriction */
    bool cancel;
    int journal_step;
    bool journaling, journal_failed;
    uint64_t journaled;             /* bit n: state n was journaled in this run */
    bool vetted;                    /* pre_promote_command was asked for this candidate */
    bool stepped_down;              /* the old writer was told to become a replica */
    bool hook_pending, hook_failed; /* fence_command, pre_promote_command */
    bool step_down_failed;
    /* A run lets one node fetch WAL, unless the operator has named it. */
    enum { FETCH_NOT_TRIED = 0, FETCH_TRIED, FETCH_FAILED } fetch;
    bool drain_failed, fence_pending, fence_failed, fenced, promote_failed;
    uint64_t pending, repoint_sent;   /* nodes */
    uint64_t slots_asked, slots_made; /* ... that have a slot on slots_on, or will */
    int slots_on;
    usec_t asked_at; /* of the last extra probe */
    /* A switchover's CATCHUP: FX_END_SENDERS, and since when only the candidate receives WAL (0: not yet). */
    enum { SENDERS_RUN = 0, SENDERS_ENDING, SENDERS_ENDED, SENDERS_REFUSED } senders;
    usec_t senders_at, alone_at;
    /* The pending nodes whose FX_STOP_RECEIVER has failed, and when that was last repeated. */
    uint64_t stop_failed;
    usec_t stop_repeated_at;
    lsn_t seen_replay;
    usec_t seen_at, failed_at;
    int stalls;
    /* Quorum mode: how often REVOKING has doubled its time in this run, because it timed out. */
    int revoke_doublings;
    /* When the run gives up unless it has chosen a candidate; 0: it has not waited since its last choice. */
    usec_t waits_until;
    /* The stop of the old writer, its last move, and where the shutdown checkpoint begins. */
    enum failover_stop stop;
    usec_t stop_at;
    lsn_t stop_lsn;
    /* An answer to a probe of this time or later shows that the stop is undone; 0: not yet. */
    usec_t back_after;
};

void failover_init(struct failover *f, const struct decide_memory *m);

struct failover_request {
    enum failover_kind kind;
    int named;      /* -1 any */
    uint64_t level; /* switchover: the candidates that keep up (prepare.h); 0: any */
    /* The failover needs no proof that the candidate has every acknowledged commit. */
    bool accept_loss;
    /* Only with accept_loss: it also passes over a living primary, failover_max_lag and a more
     * advanced replica. */
    bool force;
};
/* Starts a run. ERR_REFUSED with the reason when it cannot (one runs already, no authority, TILT, no writer for a
 * switchover, named node not eligible: dry run with fx NULL asks only). */
int failover_start(struct failover *f, const struct failover_request *r,
                   const struct failover_input *in, struct failover_effects *fx, struct err *e)
    MUST_CHECK;

/* One event. fx is overwritten. Nothing happens in STEADY. */
void failover_step(struct failover *f, const struct failover_event *ev,
                   const struct failover_input *in, struct failover_effects *fx);

bool failover_running(const struct failover *f);
/* Returns, as a bit mask, the nodes whose WAL replay the failover, and with it all writes, may be
 * waiting for. The mask may include nodes that are not replicas. */
uint64_t failover_awaited_replicas(const struct failover *f);
enum failover_state failover_state_of(const struct failover *f);
const char *failover_state_name(enum failover_state s);
const char *failover_effect_name(enum failover_effect_kind k);
const char *failover_result_name(enum failover_result r);
extern const struct sm_state
    failover_states[FAILOVER_STATE_NR]; /* the edge table; index is the state */

/* Invariants of the state; BUGs when broken. */
void failover_check(const struct failover *f);

#endif
