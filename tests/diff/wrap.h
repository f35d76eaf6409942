/* Generated statements, hidden in functions, defaults, triggers, views and other objects. A client
 * then sends a text that shows nothing of what it does. */
#ifndef TANIST_DIFF_WRAP_H
#define TANIST_DIFF_WRAP_H

#include <stdint.h>

#include "buf.h"
#include "prng.h"

enum { WRAPPERS_PER_CLIENT = 10, WRAP_CLIENTS_MAX = 9 };

struct wrapper {
    /* The SQL that creates its objects in the schema app, and the statement that runs it. */
    struct buf definition, call;
    /* The innermost statement, and its enum pin_bits. */
    struct buf hidden;
    unsigned pins;
};

struct wrappers {
    struct wrapper of[WRAP_CLIENTS_MAX][WRAPPERS_PER_CLIENT];
    /* All definitions, ended by a NUL. */
    struct buf sql;
};

/* Returns the features of one round, a random part of `allowed`. With all at once, some pin or DDL
 * would keep each session on the primary, where nothing goes wrong. */
uint64_t wrap_choose_features(struct prng *prng, uint64_t allowed);

/* Fills *w, which must be zeroed, with wrappers of statements that have these features. */
void wrappers_make(struct wrappers *w, struct prng *prng, uint64_t features, int n_clients);

/* Appends the hidden statement of each of the client's wrappers that sql calls behind `from`. */
void wrappers_reveal(const struct wrappers *w, int client, struct buf *sql, size_t from);

/* Prints the definition of each of the client's wrappers whose call occurs in `bytes`. */
void wrappers_print(const struct wrappers *w, int client, const struct buf *bytes);

/* Frees the texts. *w may be only zeroed. */
void wrappers_free(struct wrappers *w);

#endif
