/* Finds out whether a node that answers its probes still takes new sessions
 * (core/observe/login_refusal.h). Logins cost a process each, so they begin only after a hint, and
 * go on while they fail. */
#ifndef TANIST_LOGIN_CHECK_H
#define TANIST_LOGIN_CHECK_H

struct cluster;
struct manager;

/* Any thread: the node has refused a server connection with a fault or damage. */
void login_check_hint(struct manager *m, int cluster, int node);
/* Manager's loop, about once a second: starts a round of logins if one is due. */
void login_check_tick(struct manager *m, struct cluster *c);

#endif
