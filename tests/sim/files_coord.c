/* Daemons whose files differ: a mistake in one file, or a change that reaches the files one by one. All other faults go on meanwhile.
 *
 * Only the coordination sees the file. What a leader with a wrong file would do to the nodes is not modelled: I8 says that there is none. */
#include <string.h>

#include "replication/base/bug.h"
#include "manager.h"

#define PATIENCE (5 * SIM_SEC)

enum { FILE_TEXT_MAX = 1024 };

/* By a generator of its own, so that the other faults of a seed stay the same. */
void sim_files_init(struct sim *s)
{
    struct sim_files *f = &s->store.files;
    struct prng prng;
    prng_init(&prng, s->seed ^ UINT64_C(0x66696c6573));
    if (s->n_daemons == 1 || prng_below(&prng, 100) >= 45)
        return;
    f->edit = (enum sim_file)(FILE_OTHER_MODE + prng_below(&prng, 3));
    const int mistaken = 1 + (int)prng_below(&prng, (uint32_t)s->n_daemons - 1);
    for (int i = 0; i < s->n_daemons; i++)
        if (f->edit == FILE_CHANGED || i == mistaken)
            f->edit_at[i] = SIM_SEC + (usec_t)prng_below(&prng, 20000) * SIM_MS;
}

bool sim_files_mistaken(const struct sim *s)
{
    return s->store.files.edit == FILE_OTHER_MODE || s->store.files.edit == FILE_OTHER_PATIENCE;
}

static struct coord_lease_rules lease_of(const struct sim *s, enum sim_file file)
{
    return (struct coord_lease_rules){.quorum_mode = (s->quorum.k > 0) != (file == FILE_OTHER_MODE),
                                      .patience =
                                          file == FILE_OTHER_PATIENCE ? 4 * PATIENCE : PATIENCE};
}

static const char *text_of(const struct sim *s, enum sim_file file, char text[FILE_TEXT_MAX])
{
    struct strbuf b;
    strbuf_init(&b, text, FILE_TEXT_MAX);
    coord_settings_add_lease(&b, lease_of(s, file));
    strbuf_addf(&b, "failover.fence_command %s\n", file == FILE_CHANGED ? "set" : "empty");
    for (int i = 0; i < s->names.n_nodes; i++)
        coord_settings_add_node(&b, s->names.nodes[i].name, "promotable=on",
                                s->names.nodes[i].name);
    BUG_ON(b.truncated);
    return text;
}

void sim_files_load(struct sim *s, struct sim_daemon *d)
{
    char text[FILE_TEXT_MAX];
    const enum sim_file file = s->store.files.of[d->index];
    const struct coord_lease_rules lease = lease_of(s, file);
    struct coord *k = &d->m.member_status.k;
    k->policy.counted = lease.quorum_mode;
    k->policy.patience = lease.patience;
    coord_set_settings(k, text_of(s, file, text));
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
    const struct coord *k = &d->m.member_status.k;
    bool knows_t0 = false;
    for (int i = 0; i < k->n_members; i++)
        knows_t0 = knows_t0 || strcmp(k->members[i].name, "t0") == 0;
    /* I6 is about equal files: a daemon that is told to be asynchronous needs the store. */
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
    if (file == f->of[d->index])
        return;
    sim_trace(s, "t%d reloads file %d", d->index, (int)file);
    f->of[d->index] = file;
    sim_files_load(s, d);
}

void sim_files_check_recorded(struct sim *s, const char *text)
{
    char common[FILE_TEXT_MAX], changed[FILE_TEXT_MAX];
    static char plain[FILE_TEXT_MAX];
    BUG_ON(!str_copy(plain, sizeof(plain), text));
    (void)coord_settings_cut_guard(plain);
    s->store.files.recorded = text = plain;
    sim_trace(s, "settings are recorded");
    if (strcmp(text, text_of(s, FILE_COMMON, common)) != 0 &&
        strcmp(text, text_of(s, FILE_CHANGED, changed)) != 0)
        sim_check_fail(s, "I8: a mistake in one file is never recorded", "file %d is",
                       (int)s->store.files.edit);
}

void sim_files_check_leader(struct sim *s, const struct sim_daemon *d)
{
    const struct sim_files *f = &s->store.files;
    if (!f->edit || !d->m.alive || d->stopped || s->clock_stood ||
        sim_member_authority(s, d) != AUTHORITY_HELD)
        return;
    if (!f->recorded || strcmp(d->m.member_status.k.agreement.own, f->recorded) != 0)
        sim_check_fail(s, "I8: only a daemon with the recorded settings decides", "t%d has file %d",
                       d->index, (int)f->of[d->index]);
}
