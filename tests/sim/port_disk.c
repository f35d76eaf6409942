/* A daemon's state_dir: files that are replaced whole, on a disk that may refuse that. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/statefile.h"
#include "sim.h"

/* Returns NULL if there is no such file. "" finds a free place. */
static struct sim_disk_file *find_file(struct sim_daemon *d, const char *path)
{
    for (int i = 0; i < SIM_FILES_MAX; i++)
        if (strcmp(d->disk.files[i].path, path) == 0)
            return &d->disk.files[i];
    return NULL;
}

void sim_disk_remove(struct sim_daemon *d, const char *ending)
{
    for (int i = 0; i < SIM_FILES_MAX; i++)
        if (strstr(d->disk.files[i].path, ending))
            d->disk.files[i].path[0] = '\0';
}

WRAP(statefile_lock);
int __wrap_statefile_lock(const char *dir, const char *name, int *lock, struct err *e)
{
    (void)dir;
    (void)name;
    (void)e;
    *lock = -1;
    return 0;
}

WRAP(statefile_replace);
int __wrap_statefile_replace(const char *dir, const char *path, struct slice text, struct err *e)
{
    struct sim_daemon *d = sim_current();
    (void)dir;
    if (!d->alive || sim_chance(sim_world, (uint32_t)sim_world->journal_fail_percent))
        return err_set(e, ERR_IO, "the disk is full");
    struct sim_disk_file *f = find_file(d, path) ? find_file(d, path) : find_file(d, "");
    BUG_ON(!f || text.n > sizeof(f->text) || !str_copy(f->path, sizeof(f->path), path));
    memcpy(f->text, text.p, text.n);
    f->n = text.n;
    return 0;
}

WRAP(fopen);
FILE *__wrap_fopen(const char *path, const char *mode)
{
    if (!slice_starts(slice_of(path), SIM_STATE_DIR))
        return __real_fopen(path, mode);
    struct sim_disk_file *f = find_file(sim_current(), path);
    errno = ENOENT;
    return f ? fmemopen(f->text, f->n, "r") : NULL;
}

WRAP(truncate);
int __wrap_truncate(const char *path, off_t length)
{
    struct sim_disk_file *f = find_file(sim_current(), path);
    if (f && (size_t)length < f->n)
        f->n = (size_t)length;
    return f ? 0 : -1;
}

WRAP(journal_load);
int __wrap_journal_load(const char *dir, const char *cluster, struct journal_record *out,
                        struct err *e)
{
    char path[sizeof(((struct sim_disk_file *)0)->path)];
    (void)snprintf(path, sizeof(path), "%s/%s.journal", dir, cluster);
    const struct sim_disk_file *f = find_file(sim_current(), path);
    return f ? journal_decode(f->text, f->n, out, e) : err_set(e, ERR_NOTFOUND, "no journal yet");
}

/* The real function writes the file. The checks get the record from here. */
WRAP(journal_store);
int __wrap_journal_store(const char *dir, const struct journal_record *r, struct err *e)
{
    struct sim_daemon *d = sim_current();
    if (!d->alive || (d->cluster && sim_bugs_journal_lies(sim_world, d, &r->memory)))
        return 0;
    const int rc = __real_journal_store(dir, r, e);
    const struct decide_memory *was = &d->disk.written, *is = &r->memory;
    if (d->cluster && (was->step != is->step || was->n_marks != is->n_marks ||
                       was->writer_start != is->writer_start))
        sim_faults_order(sim_world, view_find(&sim_world->names, is->target));
    d->disk.written = r->memory;
    d->disk.refused = rc != 0;
    if (rc == 0) {
        d->disk.durable = r->memory;
        d->disk.mark = r->mark;
    }
    return rc;
}
