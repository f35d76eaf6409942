/* Asynchronous mode with several members: how close the writes that this member acknowledges come to failover_max_lag. Pure.
 *
 * A member that is cut off together with the primary keeps its write lease for `patience`. The leader does not see what is written in
 * that time, and promotes a replica that was current when contact was lost. So a member watches the lag itself, and shortens its
 * write lease (coord_watch_lag) when the lag nears the bound. */
#ifndef TANIST_CORE_LOSS_BOUND_H
#define TANIST_CORE_LOSS_BOUND_H

#include "replication/core/observe/view.h"

enum loss_risk {
    LOSS_RISK_NONE = 0,
    /* Over a quarter of the bound: the write lease is renewed more often. */
    LOSS_RISK_RISING,
    /* Over three quarters: only a recent renewal counts. The rest is for what is written between two samples. */
    LOSS_RISK_HIGH
};

struct loss_facts {
    const struct view *view;
    /* The node that gets the writes, or TOPO_NO_WRITER. */
    int primary;
    uint64_t max_lag;
    /* The primary's position that this member has reported to etcd; 0: none. */
    lsn_t reported;
};

/* Judges the lag of the best promotable replica, and that of each one which is within the bound of the reported position: the leader
 * may promote it, and the better ones may be on this side of a partition. A replica that does not answer counts with its last known
 * position. Without a promotable replica there is no risk. */
enum loss_risk loss_risk_of(const struct loss_facts *f);

#endif
