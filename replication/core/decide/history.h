/* Finds the nodes whose WAL has diverged from the cluster's; proof.h acts on the findings. The
 * rule: a primary must have all WAL that is known to have been acknowledged, less the loss that the
 * failover mode allows. This module does no I/O.
 *
 * Fork points are compared, not present positions, because a diverged node writes WAL of its own. A
 * finding about a node is called a mark. Marks are kept in decide_memory.marks, and so in the
 * journal and in etcd, because the evidence may be gone after a restart. observe/mark.c says what
 * each mark permits and what ends it. history_change.h sets the marks for a change of the
 * primary.
 *
 * Ordinary failures can leave a node protected without need, because they destroy the evidence
 * that no snapshot was involved, or the record of what was given up:
 *   - The primary restarts, and fails before a replica was seen to replay its new WAL.
 *   - A replica reconnects to a primary that tanist cannot reach, gets less WAL than the primary
 *     had, and is promoted.
 *   - No leader has judged a restart of the primary, as in failsafe mode.
 *   - The record of a failover is lost, or two promotions get the same timeline number.
 *   - A failover goes to another site, so that no bound holds for its loss. */
#ifndef TANIST_CORE_HISTORY_H
#define TANIST_CORE_HISTORY_H

#include "decide.h"

/* Returns the highest position of the announced primary's timeline that tanist or a replica knows of. */
lsn_t history_acknowledged(const struct view *v, const struct decide_memory *m);
/* Returns false if nothing shows where node i, a primary, has left `timeline`: its history file cannot be read, and its present
 * incarnation was not promoted from there. */
bool history_is_known(const struct view *v, int i, uint32_t timeline);
/* Returns the position up to which node i, a primary, is proven to have the WAL of `timeline`. That is 0 if it descends from another
 * one, or if its history is not known. */
lsn_t history_shared(const struct view *v, int i, uint32_t timeline);
/* Returns true if node i, which runs as a primary, may be a predecessor of the announced primary.
 * Its timeline must be older. Besides, either a failover to another site has marked the node, or no
 * replica follows it and its timeline may be an ancestor of the announced one. */
bool history_may_precede(const struct view *v, const struct decide_memory *m, int i);
/* The rule. Returns true if the history of node i, a primary, contains enough of what was acknowledged. */
bool history_suffices(const struct view *v, const struct decide_memory *m,
                      const struct decide_policy *p, int i);

/* What history_judge() has found besides marks. */
enum history_finding {
    HISTORY_UNCHANGED = 0,
    HISTORY_MARKED,
    /* The primary lacks WAL that it had, and stays: no node has more, and the loss is allowed or deliberate. */
    HISTORY_SET_BACK_ACCEPTED
};

/* Marks the nodes that the rule refuses, and removes marks that have ended. Only the leader calls it, outside of failovers. Unless
 * it returns HISTORY_UNCHANGED, m has changed: journal it, and call history_mark_nodes(). */
enum history_finding history_judge(struct decide_memory *m, const struct view *v,
                                   const struct decide_policy *p);
/* Copies the marks of m into the nodes of v. A replica of a node that is marked HISTORY_ABANDONED
 * gets that mark too, even if m lacks it. Returns the nodes whose mark has changed, as a bit
 * mask. */
uint64_t history_mark_nodes(struct view *v, const struct decide_memory *m);
/* Returns the mark of a node (borrowed), or NULL. */
const struct history_mark *history_mark_of(const struct decide_memory *m, const char *node);
/* Returns true if m has a mark for the node. The view may show a mark earlier, because
 * history_mark_nodes() derives some marks that m does not have yet. */
bool history_is_recorded(const struct decide_memory *m, const char *node);
/* Returns the position up to which node i, a primary, has the announced primary's WAL. */
lsn_t history_kept_by(const struct view *v, const struct decide_memory *m, int i);
/* Returns the LSN to which the announced primary has fallen back, if it has lost WAL (as after a
 * restore from a disk snapshot). */
lsn_t history_set_back_to(const struct view *v, const struct decide_memory *m);
/* Returns true if node i, a primary that tanist refuses to use, may have forked from a different
 * timeline with the same number as the announced one. Neither its history file nor its replicas
 * show then how much WAL it shares with the cluster. */
bool history_may_have_other_parent(const struct view *v, const struct decide_memory *m, int i);
/* Marks a node as HISTORY_UNCOMPARED: its WAL is yet to be compared with that of the primary, which
 * has restarted at LSN `start` of `timeline`. */
void history_mark_uncompared(struct decide_memory *m, const char *node, uint32_t timeline,
                             lsn_t start);
/* Returns true if replica i need not be compared with the restarted primary, although it has the
 * HISTORY_UNCOMPARED mark `due`. That is so if all its WAL is on timelines that had ended before
 * the restart. The promotion that ended them has either discarded their later WAL or left its own
 * mark. `primary` may be -1. */
bool history_is_waived(const struct view *v, int i, int primary, const struct history_mark *due);
/* Sets the mark of a node. HISTORY_SHARED removes it. */
void history_set_mark(struct decide_memory *m, const char *node, enum node_history history,
                      lsn_t lsn);

/* The node is about to be announced as the primary, so no finding against it holds any more. */
void history_admit(struct decide_memory *m, const char *node);

/* Node `primary` is about to be announced. If its timeline is older than the announced one, marks the nodes of the timelines that
 * are given up, which a failover would prefer. A node that was not seen is taken to be on the announced timeline. */
void history_refuse_newer(struct decide_memory *m, const struct view *v, int primary);
/* A twin is another primary whose timeline has the same number as that of `primary`. Returns the twin from which replica i has that
 * timeline, also by way of other replicas, or -1. */
int history_twin_behind(const struct view *v, int i, int primary);
/* Returns true if history_twin_behind() finds a twin for replica i, and the twin's timeline is
 * known to differ from that of `primary`. A node whose disk has merely been moved to `primary` does
 * not count. */
bool history_follows_twin(const struct view *v, int i, int primary);
/* Call this when another node becomes the primary under the announced timeline's number. It marks the replicas that are known to have
 * other WAL of that number. */
void history_refuse_twins(struct decide_memory *m, const struct view *v, int primary);

/* The second guard. Node `primary` is about to be announced without a failover or a command, so nothing records what the other nodes
 * may lose. Marks those that may have more than the allowed loss as HISTORY_UNVERIFIED. */
void history_protect(struct decide_memory *m, const struct view *v, const struct decide_policy *p,
                     int primary);

/* Returns the replicas that have more than the announced primary, which has gone back, and are still pointed at it. A WAL receiver
 * starts at the beginning of a segment, so it would overwrite their newest commits with that primary's other WAL. */
uint64_t history_endangered(const struct view *v, const struct decide_memory *m);

/* Returns a refused node that answers as a primary, the announced one if it is such a node; -1 if there is none. */
int history_rival(const struct view *v, const struct decide_memory *m, const struct decision *d);
/* Appends the history of that node, the acknowledged one, and the commands that choose. */
void history_describe(const struct view *v, const struct decide_memory *m, int rival,
                      struct strbuf *b);

/* Returns a static sentence, without its subject, that describes a node with mark h. There is none
 * for HISTORY_SHARED and HISTORY_UNCOMPARED. */
const char *history_text(enum node_history h);
/* Return the token of a mark in the journal and in events, and the mark of a token (HISTORY_SHARED: unknown). */
const char *history_name(enum node_history h);
enum node_history history_of_name(const char *name);

#endif
