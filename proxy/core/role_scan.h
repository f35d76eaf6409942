/* When the last scan of the catalogs of roles (metadata/roles.h) still holds, so that the primary
 * need not read every role again. Pure.
 *
 * The result of a scan changes only with a commit to a shared catalog, a reload, or a VALID UNTIL
 * that passes. The WAL stream shows those commits, but not at the moment when the primary does:
 *
 * - A commit that waits for its quorum is streamed first. So a scan covers only the commits that the
 *   primary was known to show before the scan began.
 * - A weak commit is shown first. So the stream proves nothing until it has reached a position that
 *   covers all commits which the primary shows. */
#ifndef TANIST_CORE_ROLE_SCAN_H
#define TANIST_CORE_ROLE_SCAN_H

#include "replication/core/topology.h"

/* What the WAL stream says about the shared catalogs: no commit that ends above `last` and at or
 * below `seen` has changed them. All members are 0 without a stream. */
struct shared_commits {
    uint32_t timeline;
    int64_t incarnation;
    lsn_t seen, last;
};

/* The primary at the time of a query. The times are by its clock, in microseconds. */
struct role_moment {
    uint32_t timeline;
    int64_t incarnation;
    int64_t now, reloaded_at;
};

/* A zeroed scan never holds. */
struct role_scan {
    struct role_moment at;
    /* The scan has seen every commit up to here. */
    lsn_t visible;
    /* No VALID UNTIL passes before this time. */
    int64_t valid_until;
};

enum role_scan_verdict { ROLE_SCAN_OUTDATED = 0, ROLE_SCAN_AWAITS_STREAM, ROLE_SCAN_HOLDS };

/* Returns true if the scan has all that the stream has brought. */
bool role_scan_covers(const struct role_scan *scan, const struct shared_commits *shared);
/* Returns whether a scan at a later moment would have had the same result. All commits that the
 * primary showed then end at or below `shown`, which is 0 if that is not known. */
enum role_scan_verdict role_scan_judge(const struct role_scan *scan,
                                       const struct shared_commits *shared,
                                       const struct role_moment *later, lsn_t shown);

#endif
