/* Finds out whether a node that answers its probes accepts new connections at all (core/observe/login_outage.h). A test
 * login costs the server a process, so it runs only after a hint, or once a minute. */
#ifndef TANIST_OUTAGE_CHECK_H
#define TANIST_OUTAGE_CHECK_H

struct cluster;
struct manager;

/* The outcome of a pool's login, or that it needs none. */
enum outage_hint {
    OUTAGE_HINT_TROUBLE = 0,
    OUTAGE_HINT_TLS,
    OUTAGE_HINT_CONNECTED,
    /* The pool has an idle connection, or has just given one to a client. */
    OUTAGE_HINT_POOLED,
    OUTAGE_HINT_NR
};

/* Any thread: records the hint for the next tick. */
void outage_check_hint(struct manager *m, int cluster, int node, enum outage_hint hint);
/* Manager's loop, about once a second: takes the hints, and starts the logins that are due. */
void outage_check_tick(struct manager *m, struct cluster *c);

#endif
