/* Daemons whose files differ: a mistake in one file, or a change that reaches the files one by one.
 * All other faults go on meanwhile. */
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "sim.h"

/* By a generator of its own, so that the other faults of a seed stay the same. */
void sim_files_init(struct sim *s)
{
    struct sim_files *f = &s->store.files;
    struct prng prng;
    prng_init(&prng, s->seed ^ UINT64_C(0x66696c6573));
    if (s->n_daemons == 1 || prng_below(&prng, 100) >= 45)
        return;
    f->edit = (enum sim_file)(FILE_OTHER_MODE + prng_below(&prng, 3));
    /* The daemon with the mistake may be the only one that is left after a takeover. */
    if (s->sites.takes_over)
        f->edit = FILE_CHANGED;
    const int mistaken = 1 + (int)prng_below(&prng, (uint32_t)s->n_daemons - 1);
    for (int i = 0; i < s->n_daemons; i++)
        if (f->edit == FILE_CHANGED || i == mistaken)
            f->edit_at[i] = SIM_SEC + (usec_t)prng_below(&prng, 20000) * SIM_MS;
}

bool sim_files_mistaken(const struct sim *s)
{
    return s->store.files.edit == FILE_OTHER_MODE || s->store.files.edit == FILE_OTHER_TTL;
}

void sim_files_correct(struct sim *s)
{
    struct sim_files *f = &s->store.files;
    f->edit = f->edit == FILE_CHANGED ? FILE_CHANGED : FILE_COMMON;
    for (int i = 0; i < s->n_daemons; i++) {
        f->of[i] = f->edit;
        f->edit_at[i] = 0;
    }
}

/* A mistake is told from a change by the members that do not share it. So it is made only once its daemon knows the recorded
 * settings and t0. */
static bool may_edit(const struct sim *s, const struct sim_daemon *d)
{
    const struct coord *k = d->cluster->coord;
    bool knows_t0 = false;
    for (int i = 0; i < k->n_members; i++)
        knows_t0 = knows_t0 || strcmp(k->members[i].name, "t0") == 0;
    /* I6 is about equal files: a daemon that is told to be asynchronous needs etcd. */
    if (s->store_only && s->store.files.edit == FILE_OTHER_MODE)
        return false;
    return k->agreement.revision && (!sim_files_mistaken(s) || knows_t0);
}

void sim_files_tick(struct sim *s, struct sim_daemon *d)
{
    struct sim_files *f = &s->store.files;
    const usec_t edit_at = f->edit_at[d->index];
    enum sim_file file = f->of[d->index];
    if (s->healed)
        file = f->edit == FILE_CHANGED ? FILE_CHANGED : FILE_COMMON;
    else if (edit_at && s->now >= edit_at && may_edit(s, d))
        file = f->edit;
    if (file == f->of[d->index] || !d->alive || d->stopped ||
        failover_running(&d->cluster->failover))
        return;
    sim_trace(s, "t%d reloads file %d", d->index, (int)file);
    f->of[d->index] = file;
    sim_daemon_reload(s, d);
}

static bool is_of_file(const struct sim *s, const char *text, enum sim_file file)
{
    char *shared = cluster_shared_settings(sim_settings(s, file, 0), s->names.cluster);
    const bool same = strcmp(text, shared) == 0;
    free(shared);
    return same;
}

void sim_files_check_recorded(struct sim *s, const char *text)
{
    static char plain[COORD_SETTINGS_MAX];
    BUG_ON(!str_copy(plain, sizeof(plain), text));
    (void)coord_settings_cut_guard(plain);
    s->store.files.recorded = text = plain;
    sim_trace(s, "settings are recorded");
    if (!is_of_file(s, text, FILE_COMMON) && !is_of_file(s, text, FILE_CHANGED))
        sim_check_fail(s, "I8: a mistake in one file is never recorded", "file %d is",
                       (int)s->store.files.edit);
}

void sim_files_check_leader(struct sim *s, const struct sim_daemon *d)
{
    const struct sim_files *f = &s->store.files;
    if (!f->edit || !d->alive || d->stopped || s->clock_stood || !sim_daemon_leads(d) ||
        sim_sites_is_outdated(s, d))
        return;
    if (!f->recorded || strcmp(d->cluster->coord->agreement.own, f->recorded) != 0)
        sim_check_fail(s, "I8: only a daemon with the recorded settings decides", "t%d has file %d",
                       d->index, (int)f->of[d->index]);
}
