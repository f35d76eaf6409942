/* Commands that look at the data plane: rows gathered from the workers, summed, in pgbouncer's columns and order with
 * ours behind. Each function borrows those rows and returns the command's answer, which is either the same
 * table or a new one that the caller owns. It is NULL without memory. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_TRAFFIC_H
#define TANIST_PROXY_ADMIN_TRAFFIC_H

struct console_call;
struct table;

struct table *traffic_pools(const struct console_call *call, struct table *t);
struct table *traffic_stats(const struct console_call *call, struct table *t);
struct table *traffic_pins(const struct console_call *call, struct table *t);
struct table *traffic_databases(const struct console_call *call, struct table *pools);
struct table *traffic_lists(const struct console_call *call, struct table *pools);
struct table *traffic_memory(const struct console_call *call, struct table *t);
/* The statements that took the most time come first. */
struct table *traffic_statements(const struct console_call *call, struct table *t);
/* The workers' counters follow the manager's columns. */
struct table *traffic_nodes(const struct console_call *call, struct table *t);

#endif
