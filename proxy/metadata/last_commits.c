#include "last_commits.h"

void last_commits_begin(struct proxy *p, int cluster, uint32_t timeline, int64_t incarnation,
                        lsn_t from)
{
    (void)p, (void)cluster, (void)timeline, (void)incarnation, (void)from;
}

void last_commits_apply(struct proxy *p, int cluster, const struct wal_commit *commit)
{
    (void)p, (void)cluster, (void)commit;
}

void last_commits_advance(struct proxy *p, int cluster, lsn_t seen)
{
    (void)p, (void)cluster, (void)seen;
}

void last_commits_end(struct proxy *p, int cluster)
{
    (void)p, (void)cluster;
}

struct table_commits last_commits_of(const struct proxy *p, int cluster,
                                     const struct catalog_ref *catalog,
                                     const struct table_reads *reads)
{
    (void)p, (void)cluster, (void)catalog, (void)reads;
    return (struct table_commits){0};
}

bool last_commits_await(struct worker *w, int cluster, lsn_t lsn)
{
    (void)w, (void)cluster, (void)lsn;
    return false;
}
