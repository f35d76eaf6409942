/* The plan of `tanist init` or of a command for hosts: the missing steps, in their order. Pure.
 *
 * init keeps no record of its own. Each step shows in the facts when it is done, or can be repeated,
 * so the plan after an interruption is the rest of the first one. */
#ifndef TANIST_CORE_INIT_PLAN_H
#define TANIST_CORE_INIT_PLAN_H

#include "init_facts.h"

enum init_step_kind {
    /* The password is stored before the role gets it, so that no interruption can lose it. */
    INIT_STEP_PASSWORD = 0,
    INIT_STEP_ROLE,
    INIT_STEP_GRANT,
    INIT_STEP_HBA,
    INIT_STEP_SETTINGS,
    /* A replica must raise its limits before the primary does. */
    INIT_STEP_RESTART_REPLICA,
    INIT_STEP_RESTART_PRIMARY,
    INIT_STEP_ROLL,
    INIT_STEP_CERTIFICATE,
    INIT_STEP_SERVER_CERTIFICATE,
    INIT_STEP_KEY,
    INIT_STEP_VACATE,
    INIT_STEP_FILES,
    /* All hosts trust an authority before a server shows its certificate. */
    INIT_STEP_NODES_AUTHORITY,
    INIT_STEP_NODES_SHARE,
    INIT_STEP_ISSUE,
    INIT_STEP_STREAM,
    INIT_STEP_ACCESS,
    /* Any member may be the leader, which makes the copies. */
    INIT_STEP_HOST_KEYS,
    INIT_STEP_NEW_AUTHORITY,
    /* The key is passed on before its host can leave. */
    INIT_STEP_AUTHORITY,
    INIT_STEP_SWITCHOVER,
    INIT_STEP_DRAIN,
    INIT_STEP_PURGE,
    INIT_STEP_STOP_HERE,
    /* Commits must stop waiting for the replicas before those stop. */
    INIT_STEP_RESET,
    INIT_STEP_DROP_ROLE,
    INIT_STEP_HALT,
    INIT_STEP_DROP_SLOTS,
    /* etcd takes no new member while it has a dead one. */
    INIT_STEP_ETCD_REMOVE,
    INIT_STEP_ETCD_ERASE,
    INIT_STEP_REVOKE,
    INIT_STEP_HBA_REMOVE,
    /* A tanist that leaves may have led until now, and one that joins may lead soon. */
    INIT_STEP_RESTRICT,
    INIT_STEP_ETCD_ADD,
    /* The leader makes no copy at a site whose etcd does not answer. */
    INIT_STEP_SITE_ETCD,
    /* A member that is remembered would delay the new list of nodes. */
    INIT_STEP_FORGET,
    /* This machine's file is the last to lose a host, because a second run reads it. */
    INIT_STEP_CONF_OTHERS,
    INIT_STEP_CONF,
    INIT_STEP_START,
    INIT_STEP_RELOAD,
    /* Commits do not wait for the copies: a quorum is formed only once a replica streams. */
    INIT_STEP_COPY,
    INIT_STEP_ETCD,
    INIT_STEP_COORDINATION,
    /* The daemon that knows the cluster enters etcd first. */
    INIT_STEP_JOIN,
    INIT_STEP_MEMBER,
    /* A new host would take the address if the member that has it did not know of that host. */
    INIT_STEP_ADDRESS_CHANGE,
    INIT_STEP_ADDRESS,
    INIT_STEP_PURGE_HERE,
    INIT_STEP_NR
};

struct init_step {
    enum init_step_kind kind;
    /* The places of the step: bit i stands for host i. 0 stands for this machine. */
    unsigned hosts;
};

struct init_plan {
    int n;
    struct init_step steps[INIT_STEP_NR];
    /* Further steps need a daemon that init cannot start, or a member that is away. */
    bool incomplete;
};

/* Returns the plan for facts that init_refusal() accepts. */
struct init_plan init_plan_make(const struct init_facts *f);

/* Returns the plan's step of that kind (borrowed), or NULL. */
const struct init_step *init_plan_find(const struct init_plan *p, enum init_step_kind kind);

/* Returns the action of hooks/setup that does the step, or NULL if init does it itself. */
const char *init_plan_action(enum init_step_kind kind);

/* Appends where the step runs and what it does, as a part of one line. */
void init_plan_title(const struct init_facts *f, struct init_step step, struct strbuf *b);

#endif
