/* SHOW RULES: the routing rules in their order, with the counters of all workers. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_RULE_COUNTS_H
#define TANIST_PROXY_ADMIN_RULE_COUNTS_H

struct console_call;
struct proxy;
struct table;
struct worker;

/* Calls `done` with the table, now or later. `done` takes the table, which is NULL without memory. */
void rule_counts_gather(struct proxy *p, void (*done)(void *arg, struct table *t), void *arg);

/* A worker's row has the column `rule`, and then these. */
#define RULE_COUNTS_COLUMNS \
    "requests", "primary", "refused", "waited", "rejected", "timeouts", "in_flight", "waiting"
/* Appends a row for each rule that the worker has used. Worker's thread. */
void rule_counts_rows(struct worker *w, struct table *t);
/* Makes the answer of SHOW RULES of such rows, as the functions of traffic.h do. */
struct table *rule_counts_answer(const struct console_call *call, struct table *t);

#endif
