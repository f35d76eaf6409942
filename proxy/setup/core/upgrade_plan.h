/* The plan of `tanist postgres upgrade`. Pure.
 *
 * pg_upgrade --link converts the primary, and rsync makes the same links on as many replicas as the
 * quorum needs. One more replica keeps the old version, and the others get new copies.
 *
 * Each host records its stage, so that a later command knows where an interrupted one has stopped:
 *
 *   none <-> prepared -> begun <-> stopped <-> converted -> switched -> none     the primary, which `leads`
 *   none <-> prepared -> begun <-> stopped ---------------> switched -> none     a linked replica
 *   none <-> prepared ------------------------------------> emptied --> none     a replica that gets a copy
 *   none <-------------- begun                                                   either of the first two
 *
 * These steps of setup.d/upgrade.sh take the edges:
 *
 *   none      -> prepared    rehearse
 *   prepared  -> begun       begin
 *   begun     -> stopped     convert on the primary, stop on a replica
 *   stopped   -> converted   convert, after the proof of setup.d/linked.sh
 *   converted -> switched    start_primary
 *   stopped   -> switched    start_replica
 *   prepared  -> emptied     empty
 *   switched  -> none        clean
 *   emptied   -> none        clean
 *   converted -> stopped     back, before it removes the new cluster
 *   stopped   -> begun       back; also start_replica, if the old server has run meanwhile
 *   begun     -> none        forget, which first does what back does
 *   prepared  -> none        forget
 *
 * An interrupted upgrade goes back until the primary is switched, and forward from then on. */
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

/* What Ctrl-C does during a step. */
enum upgrade_interrupt {
    /* The command rolls the upgrade back before the next step. */
    UPGRADE_INTERRUPT_GOES_BACK = 1,
    /* Ctrl-C is ignored, because stopping here would leave writes held. */
    UPGRADE_INTERRUPT_IGNORED,
    UPGRADE_INTERRUPT_ENDS
};

/* What the command does if a step fails. */
enum upgrade_failure {
    /* An upgrade that this command began is rolled back, unless the primary is switched. Otherwise
     * writes may stay held. */
    UPGRADE_FAILURE_GOES_BACK = 1,
    UPGRADE_FAILURE_KEEPS_HOLD,
    UPGRADE_FAILURE_ENDS
};

/* One row of the table of steps. */
struct upgrade_step_rule {
    /* The step of the script `setup` that does the work; NULL: the daemon does it. */
    const char *action;
    enum upgrade_interrupt interrupt;
    enum upgrade_failure failure;
    /* The primary's stage decides the course, so it changes first, and is removed last. */
    bool primary_is_last;
    const char *title;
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
    uint64_t version;
    int primary;
    /* Sets of hosts. */
    unsigned linked, spare, copied;
    int n;
    struct upgrade_step steps[UPGRADE_STEP_NR];
};

/* Makes the plan from the servers of f. Returns false after it has appended a line for each obstacle. */
bool upgrade_plan_make(const struct init_facts *f, const struct upgrade_request *r,
                       struct upgrade_plan *p, struct strbuf *why) MUST_CHECK;
/* Returns the rule of a step (borrowed). */
const struct upgrade_step_rule *upgrade_plan_rule(enum upgrade_step_kind kind);
/* Appends where the step runs and what it does, as a part of one line. */
void upgrade_plan_title(const struct init_facts *f, struct upgrade_step step, struct strbuf *b);
/* Appends the plan, and what it means for clients. `losses` has the rehearsal's lines. */
void upgrade_plan_report(const struct init_facts *f, const struct upgrade_plan *p,
                         const char *losses, struct strbuf *b);

#endif
