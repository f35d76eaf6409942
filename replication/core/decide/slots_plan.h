/* Which slots to create, advance and drop on one node (slots.h says which it shall have). Pure.
 *
 * A slot is advanced only into a later WAL segment, so an idle cluster needs no step. An active slot is never changed. Neither is a
 * slot of another program on the primary, nor one without a mark on a replica.
 *
 * Without a leader, every member that may lead advances the slots. */
#ifndef TANIST_CORE_SLOTS_PLAN_H
#define TANIST_CORE_SLOTS_PLAN_H

#include "slots.h"

/* A client that reconnects is back within this time. */
#define SLOTS_IDLE_FOR (10 * USEC_PER_SEC)
/* An unused slot of ours on the primary keeps its xmin for this long, for the queries of a replica that comes back. */
#define SLOTS_XMIN_FOR (30 * USEC_PER_SEC)
/* A member that has seen no leader for this long, with etcd or without, advances slots itself. */
#define SLOTS_LEADERLESS_AFTER (10 * USEC_PER_SEC)

enum {
    SLOTS_STEPS_MAX = 32,
    /* Slots that stay free for pg_basebackup and the first copy of a subscription. */
    SLOTS_SPARE = 2
};

enum slots_action {
    SLOTS_CREATE = 1,
    /* Drop and create: nothing else removes an xmin or an invalidation. */
    SLOTS_RENEW,
    SLOTS_ADVANCE,
    SLOTS_DROP,
    /* Copy and drop, unless the slot is beyond `lsn` by then. */
    SLOTS_RENAME,
    SLOTS_ACTION_NR
};

struct slots_step {
    enum slots_action action;
    char name[TOPO_NAME_MAX], new_name[TOPO_NAME_MAX];
    /* The slot is advanced to this position, if it is behind it. CREATE, RENEW: 0 reserves no WAL. */
    lsn_t lsn;
};

struct slots_plan {
    /* No step may be taken if the node has another role by then. */
    enum topo_role role;
    /* New slots begin as copies of this one. Empty: at the node's last checkpoint. */
    char source[TOPO_NAME_MAX];
    /* To be taken in this order, also after one has failed (slots_step_is_safe). The next plan has those that did not fit. */
    int n;
    struct slots_step steps[SLOTS_STEPS_MAX];
    /* synchronized_standby_slots is to be set, after the steps, unless it is not the old value any more. */
    bool set_standby_slots;
    char standby_slots[OBSERVE_STANDBY_SLOTS_MAX], old_standby_slots[OBSERVE_STANDBY_SLOTS_MAX];
};

/* Who advances the slots, as far as this member knows. */
enum slots_keeper {
    SLOTS_BY_THIS_LEADER = 1,
    SLOTS_BY_OTHER_LEADER,
    /* This member does, with policy.leaderless. */
    SLOTS_BY_THIS_MEMBER,
    /* There is no leader, and this member may not. */
    SLOTS_BY_NO_MEMBER,
    SLOTS_IN_FOLLOW_MODE,
    SLOTS_KEEPER_NR
};

struct slots_member {
    bool follow_mode, leads;
    /* Its configuration lets it lead, and is the cluster's. */
    bool may_lead;
    /* The node that gets its clients' writes, or TOPO_NO_WRITER. */
    int primary;
    /* When it last saw a leader renew its lease; its start if it never did. */
    usec_t leader_seen_at;
};

/* Returns who advances the slots. The work and the advice both follow this answer, so that they cannot disagree. */
enum slots_keeper slots_keeper(const struct slots_look *l, const struct slots_member *m);

/* Returns the redo point of the newest checkpoint that every replica which may be promoted now has replayed. After a promotion
 * pg_rewind needs the WAL from there on, on both sides. slots_known() must hold for the primary. */
lsn_t slots_rewind_lsn(const struct slots_look *l);
/* Returns how many more slots fit on the node, after the logical ones that it has yet to synchronize. The same must hold. */
int slots_room(const struct slots_look *l, int node);
/* Fills all bytes of *out. Returns true if the plan shall be sent. It may be empty: its connection wakes the postmaster
 * (slots_sync_is_late). */
bool slots_plan(const struct slots_look *l, int node, struct slots_plan *out);
/* Returns true if the step may be taken although those in `failed` (bit i: step i) were not. Only a missing marker stops others:
 * without it, no copy is made and no old marker is dropped. */
bool slots_step_is_safe(const struct slots_plan *plan, int step, uint64_t failed);

#endif
