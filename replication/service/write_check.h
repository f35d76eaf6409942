/* Confirms two suspicions about a primary that answers its probes: that its data disk is full,
 * and that it is read-only by default. Each needs a query that is too costly for every probe, so
 * it runs only after a hint, and again for as long as it confirms it. Manager's loop only.
 *
 * manager.h declares the two entry points. */
#ifndef TANIST_WRITE_CHECK_H
#define TANIST_WRITE_CHECK_H

#include <stdbool.h>

#include "replication/base/clock.h"

enum write_check_kind { WRITE_CHECK_DISK = 0, WRITE_CHECK_READ_ONLY, WRITE_CHECK_NR };

struct cluster;

/* One check of one cluster. Zeroed at first. */
struct write_check {
    /* A query is under way for this cluster; NULL: none is. */
    struct cluster *running;
    /* The node that was queried last. */
    int node;
    bool confirmed;
    usec_t not_before;
};

/* Returns true if the suspicion was confirmed for the present primary. */
bool write_check_confirmed(const struct cluster *c, enum write_check_kind kind);

#endif
