/* The names and texts of the verdicts. */
#include "decide.h"

static const struct {
    const char *name, *text;
} verdicts[DECIDE_NR] = {
    [DECIDE_STEADY] = {"steady", "the primary serves"},
    [DECIDE_SUSPECT] = {"suspect",
                        "the primary does not answer as it should; not yet declared down"},
    [DECIDE_DISCOVERED] = {"discovered", "found the primary"},
    [DECIDE_SUCCEEDED] = {"succeeded", "another node was promoted and takes over as the primary"},
    [DECIDE_FAILOVER] = {"failover", "the primary is down and a replica can take over"},
    [DECIDE_DOWN_VETOED] = {"down-vetoed", "the primary does not answer probes, but a replica "
                                           "still streams from it, or it answers others"},
    [DECIDE_DOWN_MANUAL] = {"down-manual",
                            "the primary is down; waiting for the operator (failover.mode)"},
    [DECIDE_DOWN_PLANNED] = {"down-planned",
                             "the primary is away for planned work (PAUSE): no failover by itself"},
    [DECIDE_DOWN_NO_CANDIDATE] = {"down-no-candidate",
                                  "the primary is down and no replica may be promoted"},
    [DECIDE_DEMOTED] = {"demoted", "the primary became a replica and no other node was promoted"},
    [DECIDE_NOT_LEADER] = {"not-leader", "Patroni does not confirm the primary as its leader"},
    [DECIDE_DOWN_QUORUM] = {"down-quorum",
                            "the primary is down and too few replicas of its quorum can be "
                            "detached: a promotion could lose acknowledged writes"},
    [DECIDE_DOWN_TOO_SOON] =
        {"down-too-soon",
         "the primary is down, but a failover waits for min_interval after the last one, or for "
         "a few seconds after one that was aborted"},
    [DECIDE_DOWN_STARTING] =
        {"down-starting", "the primary is being started, or may be restarting: a failover waits"},
    [DECIDE_REFILLING] =
        {"refilling",
         "the primary was restarted; clients wait until its synchronous replicas have caught up"},
    [DECIDE_NONE] = {"none", "no primary has been found yet"},
    [DECIDE_MANY] = {"many", "there are several primaries and no rule shows which one is right"},
    [DECIDE_MIXED] = {"mixed", "the nodes belong to different clusters"},
    [DECIDE_FENCED] = {"fenced",
                       "the only primary is not on the newest known timeline and may not serve"},
    [DECIDE_SUPERSEDED] = {"superseded",
                           "another node was promoted: the old primary takes no writes any more"},
    [DECIDE_CONFLICT] = {"conflict", "the primary lacks WAL that was acknowledged: writes wait "
                                     "until an operator chooses a history"},
    [DECIDE_TILT] = {"tilt", "time jumped: observing only"},
    [DECIDE_NO_AUTHORITY] = {"no-authority", "this tanist is not the leader of the cluster"},
};

const char *decide_verdict_name(enum decide_verdict v)
{
    return v >= 1 && v < DECIDE_NR ? verdicts[v].name : "invalid";
}

const char *decide_verdict_text(enum decide_verdict v)
{
    return v >= 1 && v < DECIDE_NR ? verdicts[v].text : "is in an invalid state";
}
