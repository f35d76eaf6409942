/* The takeover of a cluster by a standby site. Pure.
 *
 * A takeover only marks the nodes of all other sites as HISTORY_ABANDONED. An announced primary with
 * that mark never serves again, and any leader replaces it (decide.c). So a takeover that was
 * recorded is finished also after an interruption, and also if the lost site comes back. */
#ifndef TANIST_CORE_SITE_TAKEOVER_H
#define TANIST_CORE_SITE_TAKEOVER_H

#include "decide.h"
#include "replication/base/err.h"

struct site_takeover {
    /* Any node of the site that takes over. */
    int node;
    /* The cluster can have a leader without a takeover: its etcd answers, or it needs none. */
    bool can_decide;
    /* The plan is only for status, and takes the active site for lost. */
    bool assumes_loss;
    const struct decide_policy *policy;
    usec_t now;
};

/* Returns true if a takeover is recorded in m, and its primary is not announced yet. */
bool site_takeover_is_pending(const struct decide_memory *m);
/* The pending takeover of m has told the operator how much WAL it keeps. Returns true if the candidate has that much, or no other
 * node may have it. */
bool site_takeover_keeps_promise(const struct view *v, const struct decide_memory *m,
                                 int candidate);

/* Turns m into the record of the takeover, and gives v its marks. Returns the node that is to be the
 * primary. On a refusal it returns -1 and sets e, and m and v are of no more use. */
int site_takeover_plan(const struct site_takeover *t, struct view *v, struct decide_memory *m,
                       struct err *e);

#endif
