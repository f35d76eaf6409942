/* Which reads are worth a gate (gate.h), judged by their recent calls. Pure.
 *
 * A statement is lent if that saves the primary time on average. tanist sees only how long an answer takes, which on a busy machine is
 * mostly waiting. So the average must stand out from the times of batches that do no work, unless even the best call was slow. */
#ifndef TANIST_CORE_GATE_HISTORY_H
#define TANIST_CORE_GATE_HISTORY_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "proxy/core/sql/locked_relations.h"

enum {
    /* A gate costs the primary about as much as a point read. Without this limit the row
     * pages-in-transactions of `make bench-pages` loses. */
    GATE_WORTH_US = 500,
    /* DDL can wait for so short a read. Locking the tables of lent reads ahead of each one costs the
     * row tenant-pages-read-only a tenth. */
    GATE_BRIEF_US = 20000,
    /* The first calls of a statement fill caches. */
    GATE_CALLS_MIN = 4,
    GATE_CALLS_KEPT = 16,
    /* After n declined loans in a row, the next 2^n - 1 calls stay on the primary. */
    GATE_MISSES_MAX = 8,
    GATE_PATIENCE_MAX = 500 * USEC_PER_MS,
    /* A replica's answer is buffered until it is verified, so a read with a large answer must run
     * again on the primary. If such a call lasts this long, the next GATE_CALLS_KEPT calls start there. */
    GATE_SLOW_US = 100 * USEC_PER_MS,
    /* The primary can lock this many of the relations that a replica lists within one round trip.
     * Each further relation takes 200 us if it has 20 columns, and is counted as GATE_WORTH_US. */
    GATE_RELATIONS_FREE = 4,
    /* To make that list, the replica reads the locks of all its sessions. Each lock beyond this number takes about 1
     * us. */
    GATE_LOCKS_FREE = 1000
};

/* Why a read of an ordinary transaction was not lent. */
enum loan_refusal {
    REFUSAL_NONE = 0,
    REFUSAL_AFTER_WRITE,
    REFUSAL_TIME,
    REFUSAL_CHEAP,
    REFUSAL_NEW,
    REFUSAL_LARGE,
    REFUSAL_BUSY_TABLE,
    /* The WAL stream does not show what it reads, or its messages do not allow a gate. */
    REFUSAL_UNPROVEN,
    REFUSAL_NO_REPLICA,
    /* Listing and taking the read's locks would cost more than the read. This applies to READ ONLY
     * transactions too. */
    REFUSAL_LOCKS,
    REFUSAL_NR
};

/* The times of batches on the primary that do next to nothing. Zero: none. */
struct gate_baseline {
    /* The best recent time of any batch, and how much longer such batches take on average. */
    usec_t round_trip, noise;
};

/* The recent calls of one kind of statement. Zero: none. */
struct gate_history {
    /* The best time bounds the cost, and the last one on the primary also tells its load. */
    usec_t best, last;
    /* What a loan of each of the last calls has saved, or would have; the sum of these; bit 0: the newest answer was too large. */
    uint32_t saved[GATE_CALLS_KEPT], sum;
    /* The extra time that the locks took when the statement was last lent, in microseconds. It shrinks with each call on the
     * primary. */
    uint32_t lock_cost;
    uint16_t large;
    uint8_t calls, next, misses, skips;
    /* enum loan_refusal of the last declined loan. */
    uint8_t missed;
};

/* Adds a batch on the primary. An `idle` one has asked for no real work. */
void gate_baseline_add(struct gate_baseline *b, usec_t took, bool idle);

/* Adds a call that ran on the primary. A `large` answer could not have been held. */
void gate_history_ran(struct gate_history *h, const struct gate_baseline *b, usec_t took,
                      bool large);
/* Adds a call that a replica has answered after `took`, of which it has `worked` for so long. */
void gate_history_lent(struct gate_history *h, usec_t took, usec_t worked);
/* Records the cost of a lent read's locks, from its replica's report. */
void gate_history_listed(struct gate_history *h, const struct gate_baseline *b,
                         const struct lock_report *r);
/* Adds a loan that was in vain. The call then runs on the primary. */
void gate_history_missed(struct gate_history *h, enum loan_refusal why);

/* Returns REFUSAL_NONE if the statement is worth `trips` round trips to the primary, else REFUSAL_NEW, REFUSAL_CHEAP, REFUSAL_LARGE or REFUSAL_LOCKS. */
enum loan_refusal gate_history_judge(const struct gate_history *h, const struct gate_baseline *b,
                                     int trips);
/* Returns true if the statement takes longer than its locks would if it were lent. */
bool gate_pays_for_locks(const struct gate_history *h, const struct gate_baseline *b);
/* Returns true if the primary would need longer to lock the reported relations than to run the
 * read. */
bool gate_locks_cost_more(const struct lock_report *r);
/* Returns how long a verdict is worth waiting for: about as long as the primary would take. */
usec_t gate_patience(const struct gate_history *h, usec_t at_least);
/* Returns true if the statement is known to end soon. */
bool gate_is_brief(const struct gate_history *h, const struct gate_baseline *b);

#endif
