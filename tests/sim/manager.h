/* Between the files of the manager's shell (manager*.c, member.c). */
#ifndef TANIST_SIM_MANAGER_H
#define TANIST_SIM_MANAGER_H

#include "sim.h"

/* What the manager journals. Among several daemons a run has a copy of its own, as in the real shell. */
static inline struct decide_memory *sim_memory(const struct sim *s, struct sim_daemon *d)
{
    return s->store.on ? &d->m.memory : &d->m.run.memory;
}

/* manager.c */
bool sim_manager_publish(struct sim *s, struct sim_daemon *d, int writer, bool holding,
                         uint64_t epoch_min, usec_t grace);
void sim_manager_work(struct sim *s, struct sim_daemon *d);
bool sim_manager_workers_drained(const struct sim_daemon *d, uint64_t epoch);

/* manager_run.c */
void sim_run_step(struct sim *s, struct sim_daemon *d, const struct failover_event *ev);
void sim_run_tick(struct sim *s, struct sim_daemon *d);
/* The store answered: is the step recorded? */
void sim_run_recorded(struct sim *s, struct sim_daemon *d);
/* Another daemon decides. */
void sim_run_drop(struct sim *s, struct sim_daemon *d);
void sim_run_begin(struct sim *s, struct sim_daemon *d, enum failover_kind kind);

/* manager_actions.c */
struct sim_action *sim_action_new(struct sim *s, struct sim_daemon *d,
                                  const struct failover_effect *fx, bool of_run);
void sim_action_push(struct sim *s, struct sim_daemon *d, const struct sim_action *a,
                     enum sim_event_kind kind, usec_t delay);
void sim_action_send(struct sim *s, struct sim_daemon *d, const struct failover_effect *fx,
                     bool of_run);
void sim_action_at(struct sim *s, struct sim_daemon *d, const struct sim_event *ev);
void sim_action_done(struct sim *s, struct sim_daemon *d, const struct sim_event *ev, bool ok);
void sim_probe(struct sim *s, struct sim_daemon *d, int i);
void sim_probe_done(struct sim *s, struct sim_daemon *d, int i, struct observation *o);
void sim_probe_at(struct sim *s, struct sim_daemon *d, const struct sim_event *ev);

/* manager_repair.c */
void sim_manager_repair(struct sim *s, struct sim_daemon *d);

/* member.c: without a store as for one daemon */
void sim_member_tick(struct sim *s, struct sim_daemon *d);
/* The writer from now on, for all; published when it is recorded. */
void sim_member_assign(struct sim *s, struct sim_daemon *d, int writer, bool holding,
                       uint64_t epoch_min);
void sim_member_assigned(const struct sim *s, const struct sim_daemon *d,
                         struct decide_publish *what);
/* Is m recorded for all? If not it will be: ask again. */
bool sim_member_recorded(struct sim *s, struct sim_daemon *d, const struct decide_memory *m);
void sim_member_hear(struct sim *s, struct sim_daemon *d);
/* Does node let somebody of this term change it? Not after one of a higher term did. */
bool sim_member_entitled(struct sim *s, int node, uint64_t term);
bool sim_member_all_drained(const struct sim *s, const struct sim_daemon *d);

/* bugs.c */
void sim_bugs_mislead(struct sim *s, struct sim_daemon *d, bool on);
/* Spoils a step of the quorum's record. Returns true if the step is not recorded. */
bool sim_bugs_yield(struct sim *s, struct sim_daemon *d, struct quorum_step *step);
void sim_bugs_seen(const struct sim *s, const struct sim_daemon *d, int i, struct observation *o);

/* bugs_coord.c */
void sim_bugs_ask(struct sim *s, struct sim_daemon *d, struct register_txn *t);
void sim_bugs_answer(struct sim *s, struct sim_daemon *d, struct register_answer *r);
void sim_bugs_learned(struct sim *s, struct sim_daemon *d, enum coord_ask asked, bool done);
void sim_bugs_bell(struct sim *s, struct sim_daemon *d, bool of_state);
void sim_bugs_list(struct sim_daemon *d);
bool sim_bugs_barrier(const struct sim *s, const struct sim_daemon *d);

#endif
