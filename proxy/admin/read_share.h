/* SHOW READS and SHOW PRIMARY_READS: the share of reads that replicas serve, and what keeps the
 * others on the primary. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_READ_SHARE_H
#define TANIST_PROXY_ADMIN_READ_SHARE_H

struct console_call;
struct table;
struct worker;

#define READ_SHARE_COLUMNS \
    "cluster", "total_reads", "total_replica_reads", "recent_reads", "recent_replica_reads"
#define READ_REASON_COLUMNS                                                             \
    "cluster", "reason", "database", "object", "advice", "total_reads", "recent_reads", \
        "not_lent", "total_time_us", "recent_time_us"

/* Adds a row of READ_SHARE_COLUMNS for each cluster. It runs on the worker's thread. */
void read_share_rows(struct worker *w, struct table *t);

/* Adds the rows of READ_REASON_COLUMNS. It runs on the worker's thread. */
void read_reason_rows(struct worker *w, struct table *t);

/* Returns the merged rows of read_share_rows with their percentages, or NULL without memory. */
struct table *read_share_answer(const struct console_call *call, struct table *t);

/* Returns the merged rows of read_reason_rows, the most reads first and with their rank by time, or NULL without memory. */
struct table *read_reason_answer(const struct console_call *call, struct table *t);

#endif
