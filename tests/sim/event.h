/* What happens in a run, at its time. */
#ifndef TANIST_SIM_EVENT_H
#define TANIST_SIM_EVENT_H

#include "proxy/core/commit/doubt.h"
#include "replication/core/topology.h"

enum sim_event_kind {
    SIM_EV_NONE = 0,
    SIM_EV_TIMER,      /* a = place of the timer, id */
    SIM_EV_WAKE,       /* a worker's message reaches the manager */
    SIM_EV_RESOLVED,   /* the lookup of a name ends */
    SIM_EV_PROBE_AT,   /* a probe or a sample reaches its node: a = place of the probe, id */
    SIM_EV_PROBE_BACK, /* its answer reaches the manager */
    SIM_EV_PROBE_LATE, /* its deadline */
    SIM_EV_PROBE_LOST, /* a = node: the manager learns that its connections have ended */
    SIM_EV_ACTION_AT,  /* an action reaches a node: a = slot of the action, id */
    SIM_EV_ACTION_BACK,
    SIM_EV_ACTION_LATE,
    SIM_EV_PROMOTED, /* a = node, id = incarnation: promotion completes */
    SIM_EV_STREAM,   /* all nodes: replication goes on */
    SIM_EV_UP,       /* a = node, id = incarnation: start-up is done */
    SIM_EV_STOP,     /* likewise: a slow or late stop ends */
    /* Those from here to SIM_EV_GRACE are of clients and workers. */
    SIM_EV_CLIENT,   /* a = worker, b = client: next write */
    SIM_EV_WRITE_AT, /* a = worker, b = client, c = node, id = connection */
    SIM_EV_WRITE_BACK,
    SIM_EV_TX_NEXT, /* a = worker, b = committer: next transaction, or recheck of one in doubt */
    SIM_EV_TX_AT,   /* its COMMIT with the query for its id: c = node, id = connection */
    SIM_EV_TX_XID,  /* lsn = the id */
    SIM_EV_TX_COMMIT,
    SIM_EV_TX_BACK,
    SIM_EV_ASK_AT,   /* what became of an id (lsn)? id = query */
    SIM_EV_ASK_BACK, /* status = the answer */
    SIM_EV_BYPASS,   /* a client that does not come through us writes where it can */
    SIM_EV_ADOPT,    /* a = worker: reads its mailbox */
    SIM_EV_GRACE,    /* a = worker: in-flight transactions end */
    SIM_EV_FAULT,
    SIM_EV_UNDO,       /* a = fault, b = object: the fault ends */
    SIM_EV_HEAL,       /* all faults end for good */
    SIM_EV_RESTART,    /* the daemon starts again */
    SIM_EV_OPERATOR,   /* a switchover is asked for */
    SIM_EV_ETCD_AT,    /* a transaction reaches etcd: a = request, id */
    SIM_EV_ETCD_BACK,  /* its answer reaches the daemon */
    SIM_EV_ETCD_LATE,  /* nobody waits for it any more */
    SIM_EV_MESSAGE_AT, /* a connect or a query of failsafe mode reaches its node: id */
    SIM_EV_MESSAGE_BACK,
    SIM_EV_MESSAGE_LATE,
    SIM_EV_TROUBLE,    /* a fault of several daemons begins or ends */
    SIM_EV_ETCD_WATCH, /* something changed in etcd */
    SIM_EV_RESTORE,    /* the next step of restore.c */
    SIM_EV_NR
};

struct sim_event {
    usec_t at;
    enum sim_event_kind kind;
    int daemon; /* whose event it is */
    int a, b, c;
    uint64_t id;
    lsn_t lsn;
    uint32_t branch;
    uint64_t inc;
    enum doubt_status status;
};

#endif
