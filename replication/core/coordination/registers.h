/* What several tanists agree by: a few small registers in a store, changed only by transactions that compare before they
 * write. The store is etcd (../store.h), or the simulator's. Keys are relative to the cluster's place in it. */
#ifndef TANIST_CORE_REGISTERS_H
#define TANIST_CORE_REGISTERS_H

#include <stdbool.h>
#include <stdint.h>

enum {
    REGISTER_KEY_MAX = 96,
    REGISTER_VALUE_MAX = 20000,
    REGISTER_OPS_MAX = 4,
    REGISTER_WHY_MAX = 400,
    REGISTER_ROWS_MAX = 80 /* more than a picture may have (COORD_MEMBERS_MAX) */
};

struct register_compare {
    char key[REGISTER_KEY_MAX];
    int64_t revision; /* of its last change; 0: it must not exist */
};

struct register_change {
    char key[REGISTER_KEY_MAX];
    const char *value; /* borrowed until the answer; NULL: delete */
};

/* All comparisons hold: all changes are made, at once; else none. Either way the answer shows all registers of the cluster as
 * they are right after. Without comparisons and changes it is a reading. */
struct register_txn {
    int n_compares, n_changes;
    struct register_compare compares[REGISTER_OPS_MAX];
    struct register_change changes[REGISTER_OPS_MAX];
};

enum register_outcome {
    REGISTER_DONE = 1, /* every comparison held, every change is made */
    REGISTER_REFUSED,  /* a comparison said no, nothing was changed */
    REGISTER_UNKNOWN /* no answer that counts: the changes may have been made, or may be made yet */
};

struct register_row {
    const char *key, *value; /* borrowed for the call */
    int64_t revision;
};

struct register_answer {
    enum register_outcome outcome;
    uint64_t store;   /* the store's own identity: another one is another store */
    int64_t revision; /* of the whole store, at this answer: it never goes back */
    int n_rows;       /* 0 with REGISTER_UNKNOWN */
    struct register_row rows[REGISTER_ROWS_MAX];
    char why[REGISTER_WHY_MAX]; /* REGISTER_UNKNOWN: for people */
};

#endif
