/* The SHOW rows that are made of a worker's objects and counters, on its thread (proxy_gather). */
#ifndef TANIST_PROXY_STATS_H
#define TANIST_PROXY_STATS_H

#include "replication/base/table.h"

struct worker;

extern const char *const stats_cols_pools[]; /* pgbouncer's SHOW POOLS */
extern const int stats_n_cols_pools;
extern const char
    *const stats_cols_stats[]; /* database, the totals of pgbouncer's SHOW STATS, then ours */
extern const int stats_n_cols_stats;
extern const char *const stats_cols_clients[]; /* pgbouncer's SHOW CLIENTS, then pin, node */
extern const int stats_n_cols_clients;
extern const char *const stats_cols_sockets[]; /* pgbouncer's SHOW SOCKETS: clients and servers */
extern const int stats_n_cols_sockets;
extern const char *const stats_cols_servers[]; /* pgbouncer's SHOW SERVERS, then node */
extern const int stats_n_cols_servers;
extern const char *const
    stats_cols_nodes[]; /* cluster, node, reads, writes, in_flight, servers, connects, failures */
extern const int stats_n_cols_nodes;
extern const char *const stats_cols_traffic[]; /* cluster, and sums over all that it has */
extern const int stats_n_cols_traffic;
extern const char *const stats_cols_routes[]; /* reason, count, meaning */
extern const int stats_n_cols_routes;
extern const char *const stats_cols_memory[]; /* pgbouncer's SHOW MEM */
extern const int stats_n_cols_memory;
extern const char *const stats_cols_times[]; /* name, sum, and each bucket of struct time_counts */
extern const int stats_n_cols_times;

extern const char *const stats_cols_users[]; /* database, user, then as SHOW STATS */
extern const int stats_n_cols_users;
extern const char *const stats_cols_statements[];
extern const int stats_n_cols_statements;

/* Worker's thread: one row an object, for the console to sum by its key columns. */
void stats_rows_pools(struct worker *w, struct table *t);
void stats_rows_stats(struct worker *w, struct table *t);
void stats_rows_users(struct worker *w, struct table *t);
void stats_rows_statements(struct worker *w, struct table *t);
void stats_rows_clients(struct worker *w, struct table *t);
void stats_rows_sockets(struct worker *w, struct table *t);
void stats_rows_servers(struct worker *w, struct table *t);
void stats_rows_nodes(struct worker *w, struct table *t);
void stats_rows_traffic(struct worker *w, struct table *t);
void stats_rows_routes(struct worker *w, struct table *t);
void stats_rows_memory(struct worker *w, struct table *t);
void stats_rows_times(struct worker *w, struct table *t);

#endif
