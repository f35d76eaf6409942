/* SHOW RULES: the routing rules in their order, with the counters of all workers. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_RULE_COUNTS_H
#define TANIST_PROXY_ADMIN_RULE_COUNTS_H

struct console_call;
struct proxy;
struct table;

/* Calls `done` with the table, now or later. `done` takes the table, which is NULL without memory. */
void rule_counts_gather(struct proxy *p, void (*done)(void *arg, struct table *t), void *arg);

void rule_counts_show(struct console_call *call);

#endif
