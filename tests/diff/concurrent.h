/* The concurrent mode: many sessions send at the same moment, so that tanist lets their reads share server connections. Each session
 * has a twin on a direct connection, and every answer is compared (compare.h).
 *
 * In a round each session sends one request, first all through the port, then all directly. A period is a number of plain rounds and
 * then trouble for its favourite shape (workload.h): rare values, cancels and a client that does not read, or a lock on its table.
 *
 * Twice in a run the tester prints a line, "kill a replica" or "kill the primary", and goes on. Its caller writes one byte to the tester's
 * standard input when it has done so, and another when the cluster is ready again. Until then these requests may fail, and no others:
 *
 * - any statement of a transaction, with 40001. The transaction must then be without effect.
 * - a SET, with 40001 or 08007. It must then be without effect.
 * - if the primary is killed, a write or a COMMIT, with 40001 (it must be without effect) or 08007 (its rows are not read again).
 *
 * No acknowledged write may be lost, so the cluster must be in quorum mode. The seed decides all requests up to the first kill; the
 * later ones also depend on its moment.
 *
 * Whether a read is sent behind a blocked one depends on the moments at which the requests arrive, and only tanist's counters show it.
 * So the tester ends by printing "another lock?", and plays a further period with a lock for each answer 'y'. */
#ifndef TANIST_DIFF_CONCURRENT_H
#define TANIST_DIFF_CONCURRENT_H

#include <stdint.h>

#include "tester.h"

enum { CONCURRENT_SESSIONS_MIN = 16, CONCURRENT_SESSIONS_MAX = 64 };

struct concurrent_options {
    uint64_t seed, statements;
    int n_sessions;
    /* The number of plain rounds in a period. */
    unsigned period;
};

/* Runs on a twin and a cluster whose database app is empty, and prints a summary. At the first difference it prints the seed, the
 * session and its last requests, and ends the program with status 1. */
void concurrent_run(const struct tester_options *world, const struct concurrent_options *o);

#endif
