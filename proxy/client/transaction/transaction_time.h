/* A transaction's now() is that of its backend. These additions to the classifier find what asks
 * for it, and what needs no particular backend. Worker's thread. */
#ifndef TANIST_CLIENT_TRANSACTION_TIME_H
#define TANIST_CLIENT_TRANSACTION_TIME_H

#include <stddef.h>
#include <stdint.h>

#include "proxy/core/sql/classify.h"

struct client;

/* Returns true if a parameter is 'now' or the like. rest: a Bind behind its names. */
bool txn_time_in_values(struct slice rest);

/* Returns k, the class of a text in a READ ONLY transaction; or *copy, which calls it a read. That
 * is for a text such as SELECT random(), which every node answers alike and which leaves nothing,
 * if the transaction lends all reads or has read on its replica. SHOW port and the like need the
 * primary all the same. k may be copy. */
const struct classification *txn_time_reclassify(const struct client *c, struct slice sql,
                                                 const struct classify_opts *opts,
                                                 const struct classification *k,
                                                 struct classification *copy);

#endif
