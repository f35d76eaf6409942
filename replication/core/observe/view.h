/* Everything known about one cluster at one moment: the decider's only input besides policy and memory. Pure.
 *
 * The manager owns one view and updates it with finished probes; then it marks itself dirty and decides at its own pace. */
#ifndef TANIST_CORE_VIEW_H
#define TANIST_CORE_VIEW_H

#include "acknowledged.h"
#include "exposed.h"
#include "clock_offset.h"
#include "health.h"
#include "lag.h"
#include "mark.h"
#include "observe.h"
#include "outlier.h"
#include "patroni.h"
#include "stall.h"
#include "timeline.h"
#include "visible.h"
#include "replication/core/reused_lsns.h"

/* No postmaster is started, recovers, commits, streams to a replica and ends within that. */
#define VIEW_GAP USEC_PER_SEC
/* An archive that works delivers a segment, or says that it has none, within this time. */
#define VIEW_RESTORE_HANGS (5 * USEC_PER_SEC)

/* A replica's slot on the primary (core/decide/slots_withheld.h). */
enum node_slot {
    NODE_SLOT_FREE = 0,
    NODE_SLOT_WITHHELD,
    /* The slot is withheld, and yet the replica has more WAL than the primary had at its start. */
    NODE_SLOT_DIVERGED
};

/* How far a replica had replayed while it received a timeline. */
struct view_replayed {
    uint32_t timeline;
    lsn_t lsn;
};

/* See core/decide/minimum_lsn.h. Zeroed: none is known. */
struct minimum_lsn {
    uint32_t timeline;
    int64_t incarnation;
    lsn_t lsn;
};

struct view_node {
    /* Configured; set by the manager at start and reload. */
    char name[TOPO_NAME_MAX];
    char zone[TOPO_NAME_MAX];
    char host[TOPO_HOST_MAX];
    char addr[64];
    uint16_t port;
    uint32_t weight;
    int priority; /* higher is preferred for promotion */
    int site;     /* core/decide/sites.h */
    bool promotable;
    bool drained;
    bool rolling; /* it is drained for its restart by a roll, not by the operator */
    /* The node is one address of a name (discover = on). It is never promoted, counted in a quorum or changed. */
    bool found;
    /* A found node whose address the name no longer has (discovery.h). */
    bool leaving;

    /* Known. */
    int64_t server; /* as in struct topo_node */
    struct health health;
    char sqlstate[6];       /* of the last probe, if the node gave one */
    bool seen;              /* obs is valid */
    struct observation obs; /* the last good one, however old (see health) */
    uint32_t timeline;      /* best knowledge: a stopped wal receiver does not make us forget */
    /* The newest timeline that the node's present postmaster has shown. `timeline` may come from an earlier
     * postmaster. */
    uint32_t shown_timeline;
    /* The node's position when IDENTIFY_SYSTEM last confirmed its timeline; 0: never under the present postmaster. */
    lsn_t identified_lsn;
    /* Its timeline is known to be from no takeover if it is this one (decide/sites.h). */
    uint32_t noted_timeline;
    enum node_history history; /* set by history_mark_nodes() */
    /* Its position at the last probe. A sample renews the positions in obs, but not the timeline. */
    lsn_t probed_lsn;
    /* Of the last two timelines that its present incarnation was seen to receive, the newer one first. */
    struct view_replayed replayed[2];
    struct lag lag;
    usec_t fresh_at; /* a replica: has all that the writer had then; 0: not known */
    /* The same by view.inserted. */
    usec_t complete_at;
    /* The same for the WAL that it has received. This outlasts a change of the writer. */
    usec_t received_until;
    /* As in struct topo_node. */
    usec_t visible_at;
    struct exposed_reply exposed;
    struct clock_offset clock;
    struct outlier outlier;
    struct stall stall;
    /* Set by the manager: the state of the node's smart shutdown (shutdown.h). */
    enum topo_shutdown shutdown;
    /* Set by the manager: the node accepts no new connections (login_outage.h). */
    bool no_logins;
    /* Set by the manager. other_collations: the libraries (collation_versions.h) whose versions are
     * not known to equal the primary's. sorts_otherwise: some database may use one of them. */
    uint8_t other_collations;
    bool sorts_otherwise;
    /* Likewise: for a library in use, the primary's version is known, and this node has not shown an equal one. */
    bool needs_reindex;
    /* Set by the manager: bits of enum node_fault (core/decide/objection.h). */
    uint8_t faults;
    /* A replica: since its start, a primary had higher limits than it has (OBSERVE_LIMITS). */
    bool outgrown;
    /* Since when each probe has found it in restore_command, at the same replay position; else 0. */
    usec_t restoring_since;
    /* See core/decide/promotion_order.h. counted_as_target: the count covers the recorded promotion. */
    int promotion_orders;
    bool counted_as_target;
    /* Slots of other programs on the primary that this node could not continue. */
    int slots_lacking;
    enum node_slot slot;
    enum patroni_verdict patroni; /* set by the manager before decide */
    bool patroni_leader;          /* likewise: its Patroni is the leader, and nothing contradicts */
    enum topo_unreadable lag_class; /* READ_OK or a lag reason; with hysteresis */
    /* Without a gap over VIEW_GAP it was heard in between what runs there, or that nothing does. */
    usec_t watched_from, watched_to;
    /* When a replica last showed WAL from this node that it had got while the node seemed to be down. */
    usec_t ran_unseen_at;
    /* The replica has shown such WAL at `resumed_at`, and its stream had ended at `resumed_from`. */
    usec_t resumed_at;
    lsn_t resumed_from;
    /* The replica is known to have received WAL after this moment. A running WAL receiver is no proof, because its request may still
     * be refused. */
    usec_t streamed_at;
    usec_t clock_asked;   /* when the probe was sent that brought obs.clock; samples bring none */
    usec_t primary_since; /* first observed as a primary on this timeline; 0: it is none */
    /* When the first answer of its present incarnation came. */
    usec_t incarnation_since;
    /* The postmaster_start of the incarnation that answered before that one; 0: none did. */
    int64_t previous_start;
    /* A replica had WAL up to `wal_end` at `wal_end_at`. It has replayed WAL that it still lacked at `extended_after`. 0: not known. */
    lsn_t wal_end;
    usec_t wal_end_at, extended_after;
    /* The replica's last source was a primary. This outlasts its detachment. */
    bool followed_primary;
    /* When the first probe was sent that found its present role, timeline and upstream. */
    usec_t upstream_since;
    /* node_command has found a primary of this timeline on its disk, by a call that began at `disk_read_at`. 0: it has not. */
    uint32_t disk_timeline;
    usec_t disk_read_at;
    uint32_t restarts; /* how often it was seen to have started again as a primary */
};

struct view {
    char cluster[TOPO_NAME_MAX];
    uint16_t n_nodes;
    bool tilt;
    /* The first lookup of a name with discover = on has not ended: nodes may be missing. */
    bool looking;
    bool follows; /* another manager promotes; set by the manager before decide */
    bool
        drained; /* set by the manager before decide: every worker has drained the newest published epoch */
    usec_t heard_at;            /* set likewise: the writer answered a client of ours; 0 never */
    struct lag_history history; /* of the present writer */
    /* Its insert positions, for commits that do not wait for the flush. */
    struct lag_history inserted;
    int history_of;            /* node whose positions history holds; -1 none */
    uint64_t history_system;   /* its system identifier then */
    struct topo_sample sample; /* newest of the present writer */
    struct visible visible;    /* of the present writer */
    struct timeline_history
        lineage; /* of the present writer, or of the last one; timeline 0: not known */
    struct acknowledged acknowledged; /* of the announced writer; kept by the manager */
    int peers_of;                     /* node that peers belong to; -1 none */
    struct observe_peers peers;
    struct minimum_lsn minimum;
    struct exposed exposed;
    struct reused_lsns reused;
    struct view_node nodes[TOPO_NODES_MAX];
};

/* Returns the row of the node's mark in the table of marks (static). */
static inline const struct mark_row *view_mark(const struct view_node *n)
{
    return mark_row(n->history);
}

/* Returns true if the node's mark permits this without a further condition. */
static inline bool view_may(const struct view_node *n, enum mark_verb verb)
{
    return view_mark(n)->may[verb] == MARK_YES;
}

/* Returns true if the node's mark forbids this under any condition. */
static inline bool view_must_not(const struct view_node *n, enum mark_verb verb)
{
    return view_mark(n)->may[verb] == MARK_NO;
}

/* Returns true if the node's WAL is known to have diverged from the cluster's. Only code that sets
 * or describes marks should call this; other code calls view_may(). */
static inline bool view_is_refused(const struct view_node *n)
{
    return !view_may(n, MARK_TESTIFY);
}

/* Returns true if the node may have the last copy of a commit. Only code that sets or describes
 * marks should call this. */
static inline bool view_is_protected(const struct view_node *n)
{
    return !view_may(n, MARK_OVERWRITE);
}

/* Returns true if the node is a replica that answers, and whose restore_command has brought no WAL for VIEW_RESTORE_HANGS. */
static inline bool view_restore_hangs(const struct view_node *n)
{
    return n->health.verdict == HEALTH_OK && n->restoring_since &&
           n->obs.sent_at - n->restoring_since >= VIEW_RESTORE_HANGS;
}

void view_init(struct view *v, const char *cluster);
/* Returns the new index, or -1 when full. The caller fills the configured fields but the name. */
int view_add_node(struct view *v, const char *name);
/* Removes node i. The last node takes its index. */
void view_remove_node(struct view *v, int i);
/* It answered once, with that identifier; 0: with any. */
bool view_of_cluster(const struct view_node *n, uint64_t system_identifier);
int view_find(const struct view *v, const char *name); /* index or -1 */

/* Takes one finished probe of node i: health, observation, timeline. Returns true if anything that decide looks at
 * changed (a reason to decide now instead of at the next tick). */
bool view_observe(struct view *v, int i, const struct health_policy *p,
                  const struct observation *o);

/* At every tick: is it in TILT? Then whoever is silent has been so since now, whatever the clock said before. */
void view_tilt(struct view *v, bool tilt, usec_t now);

/* What an earlier run knew of node i, before its first probe: that it was on `timeline` at `lsn`. */
void view_recall(struct view *v, int i, uint64_t system_identifier, uint32_t timeline, lsn_t lsn);
/* Bit i: node i is a replica on that timeline, by what is known or was recalled. */
uint64_t view_on_timeline(const struct view *v, uint32_t timeline);

/* Recomputes lag of all nodes for `now`, given the present writer (TOPO_NO_WRITER keeps the last history). Also takes the
 * writer's newest position into history and sample. Call before decide. */
void view_refresh(struct view *v, int writer, const struct lag_policy *p, usec_t now);

/* Node that i's wal receiver streams from, matched by host or address and port; -1 unknown or none. */
int view_upstream(const struct view *v, int i);
/* Returns the node that the primary_conninfo of node i names, or -1. */
int view_pointed_at(const struct view *v, int i);
/* Returns the node from which replica i streams or, without a WAL receiver, would stream. That is -1 if it is unknown. */
int view_source(const struct view *v, int i);
/* Node at this address (host or numeric address, and port), other than `but`; -1 none. Found nodes count only in follow mode. */
int view_at(const struct view *v, const char *host, uint16_t port, int but);
/* i's last position in the WAL: primary flush, replica max(receive, replay). */
lsn_t view_position(const struct view *v, int i);
/* The same, as of the moment of which its timeline is known. A replica may have changed its timeline before a later sample. */
lsn_t view_position_on_timeline(const struct view *v, int i);
/* The same for a comparison with the flush position of node `primary`: see observe_discount_switch(). */
lsn_t view_position_against(const struct view *v, int i, int primary);
/* The same without the WAL of timelines after `timeline`. A node that has left it counts with what it was seen to replay there, or 0. */
lsn_t view_position_within(const struct view *v, int i, uint32_t timeline);
/* Returns true if `o`, an observation of node i, is of the primary that v->exposed watches. A postmaster counts only once it is known
 * to have all its WAL, because a disk snapshot shows commits of another history. */
bool view_shows_exposed(const struct view *v, int i, const struct observation *o);
/* Whether one of replica i's limits is below that of `primary`, as last seen. False if `primary` is -1 or no primary. */
bool view_limits_below(const struct view *v, int i, int primary);
/* Returns the nodes that were found by a name: bit i is node i. */
uint64_t view_found(const struct view *v);
/* Returns the nodes at other sites than `node`; none if that is -1. */
uint64_t view_remote(const struct view *v, int node);
/* Returns true if node i is one of them. */
static inline bool view_is_remote(const struct view *v, int node, int i)
{
    return node >= 0 && v->nodes[i].site != v->nodes[node].site;
}
/* Configured replicas that answer and can be cut off by ALTER SYSTEM, without `but`: bit i is node i. */
uint64_t view_ready(const struct view *v, int but);
/* Bit i: the configured node i, other than `but`, does not answer and was not last seen as a primary. */
uint64_t view_absent(const struct view *v, int but);
/* Replicas that stream from node i, by their own wal receivers. */
int view_followers(const struct view *v, int i);

#endif
