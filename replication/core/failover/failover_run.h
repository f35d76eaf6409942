/* The states of the failover machine, one function each. Pure; private to failover.c, which owns starting, events and
 * names. */
#ifndef TANIST_CORE_FAILOVER_RUN_H
#define TANIST_CORE_FAILOVER_RUN_H

#include "failover.h"

/* Between extra probes: while clients are held and one answer is awaited, and while nobody can be promoted. */
#define FAILOVER_RUN_ASK_AGAIN   (10 * USEC_PER_MS)
#define FAILOVER_RUN_ASK_WAITING (200 * USEC_PER_MS)
/* The end of FX_PROMOTE brings a probe by itself; more of them would only slow the candidate down. */
#define FAILOVER_RUN_ASK_PROMOTING (40 * USEC_PER_MS)

/* One step's surroundings; fx may be NULL only for failover_run_rank. */
struct failover_ctx {
    struct failover *f;
    const struct failover_input *in;
    struct failover_effects *fx;
};

/* Goes on as far as what is known allows. */
void failover_run_advance(const struct failover_ctx *c);

void failover_run_move(const struct failover_ctx *c, enum failover_state to, usec_t timeout,
                       const char *reason);
/* Best candidate by the run's rules, or -1; reasons go to f->candidates. */
int failover_run_rank(const struct failover_ctx *c);
/* The best of all when the operator named one that may be promoted but lacks what that one has; else -1. */
int failover_run_ahead(const struct failover_ctx *c);
/* Above everything published or journaled. */
uint64_t failover_run_next_epoch(const struct failover_ctx *c);

/* ---- between the failover_*.c files: helpers, then the states that live in failover_promote.c and failover_end.c ---- */
const struct view_node *failover_run_node(const struct failover_ctx *c, int i);
struct failover_effect *failover_run_emit(const struct failover_ctx *c,
                                          enum failover_effect_kind kind, int node);
void failover_run_abort(const struct failover_ctx *c, const char *reason);
void failover_run_journal(const struct failover_ctx *c, int step);
/* Quorum mode, and the operator has not accepted a loss. */
bool failover_run_strict(const struct failover_ctx *c);
/* Returns the detached replicas that have told since then how much WAL they have. That cannot grow any more. */
uint64_t failover_run_known(const struct failover_ctx *c);
bool failover_run_proven(const struct failover_ctx *c, uint64_t known);
/* An operator's command; absorbed into hook_pending and hook_failed. */
void failover_run_hook(const struct failover_ctx *c, enum failover_effect_kind kind, int node);
bool failover_run_late(const struct failover_ctx *c);
void failover_run_ask(const struct failover_ctx *c, int node);
usec_t failover_run_ask_at(const struct failover *f); /* when the next extra probe is due */
void failover_run_ask_again(const struct failover_ctx *c, int node);
bool failover_run_ours(const struct failover_ctx *c, int i);
bool failover_run_ready(const struct failover_ctx *c, int i);
/* Bit i: node i does not answer, and may be a replica of the old writer. */
uint64_t failover_run_absent(const struct failover_ctx *c);
/* Returns the nodes that are remote from `node`, and in no quorum of the old writer. */
uint64_t failover_run_outsiders(const struct failover *f, const struct view *v, int node);
/* Returns the remote replicas that answer, and are still pointed at the old writer. */
uint64_t failover_run_relays(const struct failover_ctx *c);
bool failover_run_old_back(const struct failover_ctx *c, usec_t after);
bool failover_run_old_fits(const struct failover_ctx *c);
int failover_run_promoted(const struct failover_ctx *c);
bool failover_run_adopt(const struct failover_ctx *c, const char *reason);
void failover_run_stop(const struct failover_ctx *c, int but);
/* Sets f->candidate (-1: none), and f->source if the candidate must first fetch WAL from that node (else -1). */
void failover_fetch_choose(const struct failover_ctx *c);
/* Enters CATCHUP with a source. */
void failover_fetch_begin(const struct failover_ctx *c);
/* One step of that CATCHUP; returns true if the run has moved. */
bool failover_fetch_step(const struct failover_ctx *c);
void failover_promote_announce(const struct failover_ctx *c, int node);
bool failover_promote_catchup(const struct failover_ctx *c);
bool failover_promote_promoting(const struct failover_ctx *c);
bool failover_promote_announcing(const struct failover_ctx *c);
/* Tells node_command to stop the old writer. The journal must name it as demoted. */
void failover_stop_send(const struct failover_ctx *c);
/* Takes the answer to FX_STOP or FX_START, and ignores other events. */
void failover_stop_absorb(struct failover *f, const struct failover_event *ev, usec_t now);
/* Returns why CATCHUP waits for the stop in vain, or NULL. */
const char *failover_stop_trouble(const struct failover_ctx *c);
/* ABORTING: starts a stopped old writer again. Returns false while it may still come back. */
bool failover_stop_undo(const struct failover_ctx *c);
/* Slots on `to` for those that have none yet. */
void failover_end_slots(const struct failover_ctx *c, uint64_t nodes, int to);
/* Who can follow the candidate. */
uint64_t failover_end_followers(const struct failover_ctx *c, lsn_t candidate_lsn);
/* Slots on `to`, then the nodes are pointed there; true when nobody is awaited any more. */
void failover_end_point(const struct failover_ctx *c, uint64_t nodes, int to);
bool failover_end_pointed(const struct failover_ctx *c, int to);
bool failover_end_repointing(const struct failover_ctx *c);
bool failover_end_waiting(const struct failover_ctx *c);
bool failover_end_aborting(const struct failover_ctx *c);
/* Returns true if the run must revoke a quorum of the old primary before it promotes. */
bool failover_run_counts_quorum(const struct failover *f, const struct failover_input *in);

#endif
