#include "role_scan.h"

bool role_scan_covers(const struct role_scan *scan, const struct shared_commits *shared)
{
    return shared->seen != 0 && shared->timeline == scan->at.timeline &&
           shared->incarnation == scan->at.incarnation && shared->last <= scan->visible;
}

enum role_scan_verdict role_scan_judge(const struct role_scan *scan,
                                       const struct shared_commits *shared,
                                       const struct role_moment *later, lsn_t shown)
{
    const bool same_primary = later->timeline == scan->at.timeline &&
                              later->incarnation == scan->at.incarnation &&
                              later->reloaded_at == scan->at.reloaded_at;
    /* A clock that was set back can make an expired password valid again. */
    const bool none_expired = later->now >= scan->at.now && later->now < scan->valid_until;
    if (!same_primary || !none_expired || shown == 0 || !role_scan_covers(scan, shared))
        return ROLE_SCAN_OUTDATED;
    return shared->seen >= shown ? ROLE_SCAN_HOLDS : ROLE_SCAN_AWAITS_STREAM;
}
