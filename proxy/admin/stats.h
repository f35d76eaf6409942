/* The SHOW rows that are made of a worker's objects and counters, on its thread (proxy_gather). */
#ifndef TANIST_PROXY_STATS_H
#define TANIST_PROXY_STATS_H

#include "replication/base/table.h"

struct proxy;

enum stats_table {
    STATS_POOLS = 1,  /* pgbouncer's SHOW POOLS */
    STATS_DATABASES,  /* database, the totals of pgbouncer's SHOW STATS, then ours */
    STATS_USERS,      /* database, user, then as SHOW STATS */
    STATS_STATEMENTS, /* SHOW STATEMENTS */
    STATS_CLIENTS,    /* pgbouncer's SHOW CLIENTS, then pin, node */
    STATS_SERVERS,    /* pgbouncer's SHOW SERVERS, then node */
    STATS_SOCKETS,    /* pgbouncer's SHOW SOCKETS: clients and servers */
    STATS_NODES,      /* cluster, node, reads, writes, in_flight, servers, connects, failures */
    STATS_TRAFFIC,    /* cluster, and sums over all that it has */
    STATS_ROUTES,     /* reason, count, meaning */
    STATS_MEMORY,     /* pgbouncer's SHOW MEM */
    STATS_TIMES,      /* name, sum, and each bucket of struct time_counts */
    STATS_READS,      /* READ_SHARE_COLUMNS of read_share.h */
    STATS_REASONS,    /* READ_REASON_COLUMNS of read_share.h */
    STATS_RULES,      /* rule, and RULE_COUNTS_COLUMNS of rule_counts.h */
};

/* Collects a table with one row for each object of each worker, and passes it to done as
 * proxy_gather() does. Manager's thread only. */
void stats_gather(struct proxy *p, enum stats_table which, void (*done)(void *arg, struct table *t),
                  void *arg);

/* Appends the cells `addr` and `port` of a peer's name. Any thread. */
void stats_address_cells(struct table *t, const char *peer);

#endif
