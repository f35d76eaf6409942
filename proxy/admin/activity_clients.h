/* A member's part of SHOW ACTIVITY: its clients that run a request, wait, have a transaction or keep
 * a server connection. */
#ifndef TANIST_PROXY_ADMIN_ACTIVITY_CLIENTS_H
#define TANIST_PROXY_ADMIN_ACTIVITY_CLIENTS_H

struct proxy;
struct table;

/* Members exchange these columns by name. A transaction that has lent a read to a replica has a
 * second backend, which the last two name. */
#define ACTIVITY_CLIENTS_COLUMNS                                                                \
    "id", "cluster", "database", "user", "application_name", "addr", "port", "state", "age_ms", \
        "transaction_ms", "waits_for", "statement", "node", "pid", "parked_node", "parked_pid"

/* Collects the rows of all workers, and passes them to done as proxy_gather() does. Manager's thread. */
void activity_clients_gather(struct proxy *p, void (*done)(void *arg, struct table *t), void *arg);

#endif
