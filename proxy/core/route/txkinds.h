/* Kinds of transactions that always go on to write, recognised by the shape of their first statement. Pure; one table per worker.
 *
 * Such a transaction begins on the primary, which saves it a move. The table only affects speed: a kind that is displaced by
 * another one is learned again. */
#ifndef TANIST_CORE_TXKINDS_H
#define TANIST_CORE_TXKINDS_H

#include <stdint.h>

enum {
    TXKINDS_SLOTS = 1024,
    /* A kind always writes after this many of its transactions in a row have written. */
    TXKINDS_RUN = 4,
};

/* All zero is an empty table. */
struct txkinds {
    uint32_t kind[TXKINDS_SLOTS];
    uint8_t writes[TXKINDS_SLOTS];
};

/* Returns the kind for the hash of a statement's shape; never 0. */
uint32_t txkinds_of(uint64_t shape);

/* Records the outcome of one transaction. One that has only read makes the table forget its kind. */
void txkinds_learn(struct txkinds *t, uint32_t kind, bool wrote);

/* True if the last TXKINDS_RUN transactions of this kind have written. */
bool txkinds_writes(const struct txkinds *t, uint32_t kind);

#endif
