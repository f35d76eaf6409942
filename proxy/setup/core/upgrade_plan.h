/* The plan of `tanist postgres upgrade`. Pure.
 *
 * pg_upgrade --link converts the primary, and rsync makes the same links on as many replicas as the
 * quorum needs. One more replica keeps the old version, and the others get new copies.
 *
 * Each host records its stage, from which a second command knows what an interrupted one has left:
 *
 *   none -> prepared -> begun -> stopped -> converted -> switched -> none     the primary, which `leads`
 *   none -> prepared -> begun -> stopped --------------> switched -> none     a linked replica
 *   none -> prepared ----------------------------------> emptied --> none     a replica that gets a copy
 *
 * Until the primary is switched, the way leads back. From then on it leads forward. */
#ifndef TANIST_SETUP_UPGRADE_PLAN_H
#define TANIST_SETUP_UPGRADE_PLAN_H

#include "init_facts.h"

enum upgrade_course {
    UPGRADE_ANEW = 1,
    UPGRADE_BACK,
    UPGRADE_ON,
    /* The primary has the version, and the other hosts get it too. */
    UPGRADE_FINISH
};

enum upgrade_step_kind {
    UPGRADE_STEP_BEGIN = 0,
    UPGRADE_STEP_HOLD,
    UPGRADE_STEP_CONVERT,
    UPGRADE_STEP_LINK,
    UPGRADE_STEP_START_PRIMARY,
    UPGRADE_STEP_START_REPLICA,
    UPGRADE_STEP_ADOPT,
    UPGRADE_STEP_BACK,
    UPGRADE_STEP_RELEASE,
    UPGRADE_STEP_FORGET,
    UPGRADE_STEP_ANALYZE,
    UPGRADE_STEP_COPY,
    UPGRADE_STEP_CLEAN,
    UPGRADE_STEP_NR
};

/* The command, and what the daemon shows. */
struct upgrade_request {
    uint64_t version;
    /* The node that takes writes; empty: none. */
    char writer[INIT_NAME_MAX];
    bool held, maintenance;
    uint64_t system_id;
};

struct upgrade_step {
    enum upgrade_step_kind kind;
    /* Bit i stands for host i, and 0 for the daemon. */
    unsigned hosts;
};

struct upgrade_plan {
    enum upgrade_course course;
    int primary;
    /* Sets of hosts. */
    unsigned linked, spare, copied;
    int n;
    struct upgrade_step steps[UPGRADE_STEP_NR];
};

/* Makes the plan from the servers of f. Returns false after it has appended a line for each obstacle. */
bool upgrade_plan_make(const struct init_facts *f, const struct upgrade_request *r,
                       struct upgrade_plan *p, struct strbuf *why) MUST_CHECK;
/* Returns the step of the script `setup` that does it, or NULL. */
const char *upgrade_plan_action(enum upgrade_step_kind kind);
/* Appends where the step runs and what it does, as a part of one line. */
void upgrade_plan_title(const struct init_facts *f, struct upgrade_step step, struct strbuf *b);
/* Appends the plan, and what it means for clients. `losses` has the rehearsal's lines. */
void upgrade_plan_report(const struct init_facts *f, const struct upgrade_plan *p,
                         const char *losses, struct strbuf *b);

#endif
