/* etcd comes back from a backup, and some time later an operator does what doc/members.md says: stop all daemons, delete the
 * keys, start the daemon with the newest journal, then the others. All other faults go on meanwhile. */
#include "replication/base/bug.h"
#include "sim.h"

/* A restore takes longer than a write lease lasts. */
#define OUTAGE (7 * SIM_SEC)

static void go_on(struct sim *s, enum sim_restore phase, usec_t after)
{
    s->store.restore = phase;
    sim_push(s, after, (struct sim_event){.kind = SIM_EV_RESTORE});
}

void sim_restore_init(struct sim *s)
{
    if (!s->store_only && !s->sites.etcds && !s->sites.takes_over && sim_chance(s, 30))
        go_on(s, RESTORE_NOT, SIM_SEC + (usec_t)sim_below(s, 8000) * SIM_MS);
}

/* The daemon whose journal has the last state. -1 where nothing is promised (doc/guarantees.md): no journal has it, or one is no
 * newer than the backup. */
static int founder(const struct sim *s)
{
    int found = -1;
    for (int i = 0; i < s->n_daemons; i++) {
        const struct coord_mark has = s->daemons[i].disk.mark;
        if (!coord_mark_before(s->store.backup_mark, has))
            return -1;
        if (!coord_mark_before(has, s->store.mark))
            found = i;
    }
    return s->store.backup_mark.generation ? found : -1;
}

static void restore(struct sim *s)
{
    s->store.founder = founder(s);
    s->store.restore = RESTORE_NOT;
    if (s->store.founder < 0)
        return;
    sim_trace(s, "the store is restored: reign %llu",
              (unsigned long long)s->store.backup_mark.generation);
    sim_etcd_restore(s);
    s->check.restores++;
    go_on(s, RESTORE_DONE, 4 * SIM_SEC + (usec_t)sim_below(s, 4000) * SIM_MS);
    /* A restart is what an operator tries first. */
    if (sim_chance(s, 50))
        sim_faults_crash(s, &s->daemons[sim_below(s, (uint32_t)s->n_daemons)]);
}

static void begin_anew(struct sim *s)
{
    sim_trace(s, "the registers are deleted; t%d starts first", s->store.founder);
    for (int i = 0; i < s->n_daemons; i++)
        sim_faults_crash(s, &s->daemons[i]);
    /* Terms count from one again: no session is left that holds an older one. */
    for (int i = 0; i < s->n_nodes; i++)
        s->nodes[i].term = 0;
    s->check.reign.term = 0;
    s->decider = s->store.founder;
    sim_files_correct(s);
    sim_etcd_clear(s);
    /* The founder's journal is the record now. It may have a decision whose write to etcd was lost. */
    s->store.record = s->daemons[s->store.founder].disk.durable;
    s->store.restore = RESTORE_CLEARED;
}

void sim_restore_event(struct sim *s)
{
    switch (s->store.restore) {
    case RESTORE_NOT:
        s->store.backup = s->store.now[0];
        s->store.backup_mark = s->store.mark;
        go_on(s, RESTORE_SAVED, 15 * SIM_SEC);
        break;
    case RESTORE_SAVED:
        if (founder(s) >= 0)
            go_on(s, RESTORE_AWAY, OUTAGE);
        break;
    case RESTORE_AWAY:
        restore(s);
        break;
    case RESTORE_DONE:
        begin_anew(s);
        break;
    case RESTORE_CLEARED:
        BUG("a restore has no further step");
    }
}

bool sim_restore_may_start(const struct sim *s, int daemon)
{
    return s->store.restore != RESTORE_CLEARED || daemon == s->store.founder ||
           s->store.state.generation != 0;
}
