/* A transaction's now() cannot move with it. These additions to the classifier find what asks for
 * it, and avoid needless moves. Worker's thread. */
#ifndef TANIST_CLIENT_TRANSACTION_TIME_H
#define TANIST_CLIENT_TRANSACTION_TIME_H

#include <stddef.h>
#include <stdint.h>

#include "proxy/core/sql/classify.h"

struct client;

/* Adds FACT_TELLS_TIME to the batch if a parameter is 'now' or the like. rest: the n bytes of a
 * Bind behind its names. */
void txn_time_note_values(struct client *c, const uint8_t *rest, size_t n);

/* Returns k, the class of a text in a READ ONLY transaction; or *copy, which calls it a read. That
 * is for a text such as SELECT random(), which every node answers alike and which leaves nothing,
 * once the transaction has read on a replica. The copy of SHOW port and the like has FACT_NODAL.
 * k may be copy. */
const struct classification *txn_time_reclassify(const struct client *c, struct slice sql,
                                                 const struct classify_opts *opts,
                                                 const struct classification *k,
                                                 struct classification *copy);

#endif
