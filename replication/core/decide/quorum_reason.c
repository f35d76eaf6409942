/* Tokens and sentences for enum quorum_reason. */
#include <string.h>

#include "quorum.h"

static const struct {
    const char *name, *text;
} reasons[QUORUM_REASON_NR] = {
    [QUORUM_OK] = {"ok", "every acknowledged write is on enough replicas that can be detached"},
    [QUORUM_OFF] = {"off", "replication is asynchronous (failover.synchronous)"},
    [QUORUM_NO_WRITER] = {"no-writer", "there is no healthy primary"},
    [QUORUM_FEW] = {"few", "fewer replicas stream than the quorum needs: writes are not protected"},
    [QUORUM_CHANGING] = {"changing",
                         "the quorum is being changed, or its members have not caught up yet"},
    [QUORUM_FOREIGN] =
        {"foreign", "synchronous_standby_names was changed outside of tanist: setting it again"},
    [QUORUM_SHORT] = {"short", "fewer members stream than the quorum needs: commits wait for them"},
    [QUORUM_WEAK] = {"weak", "clients commit with synchronous_commit below on: the quorum may not "
                             "have the last of these commits"},
    [QUORUM_UNREACHED] = {"unreached",
                          "too few members answer: they could not be detached for a failover"},
    [QUORUM_UNTOLD] = {"untold", "the leader has not reported it yet"},
    [QUORUM_YIELDED] = {"unprotected",
                        "commits are unprotected because the quorum has yielded (quorum_yield): "
                        "no automatic failover until replicas have caught up"},
    [QUORUM_ZONE] = {"zone", "a member of the quorum is still in the primary's zone (quorum_zone)"},
    [QUORUM_NAMESAKE] = {"namesake",
                         "another server streams under the application name of a replica, "
                         "as a copy does: the replicas get new names"},
    [QUORUM_OWN_LIST] = {"own-list", "synchronous_standby_names is the operator's own, so tanist "
                                     "cannot tell which replica has every commit"},
    [QUORUM_RIGHTS] = {"rights", "the role of monitor lacks rights that quorum mode needs"},
};

const char *quorum_reason_name(enum quorum_reason r)
{
    return (unsigned)r < QUORUM_REASON_NR ? reasons[r].name : "invalid";
}

const char *quorum_reason_text(enum quorum_reason r)
{
    return (unsigned)r < QUORUM_REASON_NR ? reasons[r].text : "is in an invalid state";
}

enum quorum_reason quorum_reason_of(const char *name)
{
    for (int r = 0; r < QUORUM_REASON_NR; r++)
        if (strcmp(reasons[r].name, name) == 0)
            return (enum quorum_reason)r;
    return QUORUM_UNTOLD;
}
