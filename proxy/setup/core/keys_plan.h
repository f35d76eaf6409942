/* The plan of `tanist keys renew`. Pure.
 *
 * All places first accept the new keys beside the old ones, then use the new ones, and at last refuse
 * all others. So each key that is in use is accepted everywhere, wherever a run stops. A run never
 * continues an earlier one, whose keys may be on a host that was lost since: it makes its own. */
#ifndef TANIST_CORE_KEYS_PLAN_H
#define TANIST_CORE_KEYS_PLAN_H

#include "init_facts.h"

enum keys_kind {
    KEYS_ETCD = 1 << 0,
    KEYS_NODES = 1 << 1,
    KEYS_SSH = 1 << 2,
    KEYS_PASSWORD = 1 << 3,
    KEYS_TOKENS = 1 << 4,
    /* The self-signed certificate that clients see. */
    KEYS_CERTIFICATE = 1 << 5
};

enum keys_role { KEYS_ROLE_HERE = 1 << 0, KEYS_ROLE_TANIST = 1 << 1, KEYS_ROLE_SERVER = 1 << 2 };

/* Each host, and this machine if it is none of them. */
enum { KEYS_PLACES_MAX = INIT_HOSTS_MAX + 1 };

struct keys_place {
    /* Borrowed. */
    const char *name;
    /* Sets of enum keys_role, and of the keys_kind that init or tanist has made there. */
    unsigned roles, has;
};

struct keys_facts {
    /* The option --all. */
    bool all;
    /* tanist shows its clients a certificate that init has copied from the server. */
    bool copied_certificate;
    int n_places;
    struct keys_place places[KEYS_PLACES_MAX];
};

enum keys_step {
    KEYS_STEP_MAKE = 0,
    KEYS_STEP_ACCEPT,
    KEYS_STEP_USE,
    KEYS_STEP_PASSWORD,
    KEYS_STEP_REFUSE,
    KEYS_STEP_NR
};

/* What the command itself does for a task, before it runs the action at a place. */
enum keys_duty {
    KEYS_DUTY_NONE = 0,
    /* All members of etcd must answer. */
    KEYS_DUTY_AWAIT_ETCD,
    /* Finds the role's present password, and makes a new one. */
    KEYS_DUTY_MAKE_PASSWORD,
    KEYS_DUTY_ALTER_ROLE,
    /* The action runs only if all nodes accept the new password. */
    KEYS_DUTY_AWAIT_PASSWORD
};

struct keys_task {
    enum keys_step step;
    enum keys_duty duty;
    /* The function renew_ACTION of setup.d/renew.sh, and a line of the plan. Each may be NULL. */
    const char *action, *title;
    /* Bit i stands for place i. */
    unsigned places;
};

enum { KEYS_TASKS_MAX = 32 };

/* The tasks, in their order. There are none if init has made no key. */
struct keys_plan {
    int n;
    struct keys_task tasks[KEYS_TASKS_MAX];
};

/* Returns the kind with that name in the answer of renew_look, or 0. */
unsigned keys_plan_kind(struct slice name);

/* Returns the plan. Exactly one place must have KEYS_ROLE_HERE. */
struct keys_plan keys_plan_make(const struct keys_facts *f);

/* Returns the number of the plan's steps up to and including that one. */
int keys_plan_count(const struct keys_plan *p, enum keys_step last);

/* Returns what the step does. */
const char *keys_plan_title(enum keys_step step);

/* Appends the plan, and then the keys that stay. */
void keys_plan_report(const struct keys_facts *f, const struct keys_plan *p, struct strbuf *b);

#endif
