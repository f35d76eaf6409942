/* The evidence for proof.h: which nodes have left the cluster's history. A primary must contain what is known to have been
 * acknowledged, less the loss that the mode allows. Pure.
 *
 * Fork points are compared, not present positions, because a copy writes WAL of its own. What the rule has found is kept in
 * memory.marks, and so in the journal and in etcd: the evidence may be gone after a restart. observe/mark.c says what each mark permits
 * and what ends it. history_change.h has the marks that a change of the primary sets. */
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
/* Returns true if node i, a primary, may be one that the announced primary has replaced. Either a failover to another site has marked
 * it, or no replica follows it and its timeline is not known to lie outside of the announced one's past. */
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
/* Copies the marks of m into the view's nodes. A replica of an abandoned node gets that mark at once. Returns the nodes whose
 * mark has changed. */
uint64_t history_mark_nodes(struct view *v, const struct decide_memory *m);
/* Returns the mark of a node (borrowed), or NULL. */
const struct history_mark *history_mark_of(const struct decide_memory *m, const char *node);
/* Returns true if m records a mark for the node. history_mark_nodes() gives some nodes a mark before that. */
bool history_is_recorded(const struct decide_memory *m, const char *node);
/* Returns the position up to which node i, a primary, has the announced primary's WAL. */
lsn_t history_kept_by(const struct view *v, const struct decide_memory *m, int i);
/* Returns the position to which the announced primary has gone back, if it has. */
lsn_t history_set_back_to(const struct view *v, const struct decide_memory *m);
/* Returns true if node i, a refused primary, may have forked from other WAL with the announced timeline's number. Its history file and
 * its replicas prove nothing then. */
bool history_may_have_other_parent(const struct view *v, const struct decide_memory *m, int i);
/* Removes from the marks of m what a member older than 0.4 cannot read. */
void history_strip_timelines(struct decide_memory *m);
/* Marks a node as HISTORY_UNCOMPARED with a primary that has restarted at this position. */
void history_mark_uncompared(struct decide_memory *m, const char *node, uint32_t timeline,
                             lsn_t start);
/* Returns true if the restart behind `due`, the HISTORY_UNCOMPARED mark of replica i, cannot concern it: all its WAL is known to be of
 * timelines that had ended before. What ended them has given up the rest, or has left a mark of its own. `primary` may be -1. */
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
/* Returns true if there is such a twin, and its timeline is known to be another one. A disk that has only moved to `primary` is none. */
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

/* Returns a sentence (static) about a node that has got this mark, without its subject. HISTORY_SHARED and HISTORY_UNCOMPARED have none. */
const char *history_text(enum node_history h);
/* Return the token of a mark in the journal and in events, and the mark of a token (HISTORY_SHARED: unknown). */
const char *history_name(enum node_history h);
enum node_history history_of_name(const char *name);

#endif
