/* The counts behind SHOW READS and SHOW PRIMARY_READS. Pure; each worker has its own for each
 * cluster, of a fixed size.
 *
 * Reads on the primary are counted by reason, database and object. Those that find no row are
 * counted by their reason alone, so the sum of a reason is exact and never falls. */
#ifndef TANIST_CORE_READ_COUNTS_H
#define TANIST_CORE_READ_COUNTS_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "primary_advice.h"
#include "route.h"

enum {
    /* The recent reads are those of the present period and of the minute before it. */
    READ_PERIOD_US = 5 * 1000 * 1000,
    READ_PERIODS = 13,
    READ_ROWS = 256,
    READ_REASONS = RR_NR + REASON_NR + PRIMARY_CONTEXT_NR + 2 * REFUSAL_NR,
    READ_DATABASE_MAX = 64,
    READ_OBJECT_MAX = 128
};

struct read_count {
    uint64_t total;
    /* The number of the last period that had a read. Period n is at n % READ_PERIODS. */
    int64_t newest;
    uint64_t periods[READ_PERIODS];
};

struct reason_count {
    struct primary_call why;
    /* The reads, and their microseconds on the primary. */
    struct read_count count, time;
};

struct read_row {
    struct reason_count reason;
    char database[READ_DATABASE_MAX], object[READ_OBJECT_MAX];
};

/* All zero is the state without any read. */
struct read_counts {
    struct read_count on_replicas, on_primary;
    /* A free row has the key 0. */
    uint64_t keys[READ_ROWS];
    struct read_row rows[READ_ROWS];
    struct reason_count without_row[READ_REASONS];
};

struct primary_reads {
    /* The object is the table, function or pin behind the reason, or "". */
    const char *database, *object;
    struct primary_call why;
    uint32_t n;
    usec_t took;
};

/* Adds n reads that have ended now. */
void read_count_add(struct read_count *c, uint64_t n, usec_t now);

/* Returns the reads of the last minute. */
uint64_t read_count_recent(const struct read_count *c, usec_t now);

/* Adds reads that the primary has answered. They may take a row that has no recent reads. */
void read_counts_add_primary(struct read_counts *c, const struct primary_reads *reads, usec_t now);

#endif
