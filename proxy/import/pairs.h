/* The "name = value" lines of another program's file. The last line of a name counts, as in
 * pgbouncer and Pgpool-II. Allocates; one thread. */
#ifndef TANIST_PROXY_IMPORT_PAIRS_H
#define TANIST_PROXY_IMPORT_PAIRS_H

#include "replication/base/attrs.h"

struct map;
struct source_line;

struct pair {
    char *name, *value;
    const struct source_line *at;
};

/* Zeroed when empty. The pairs are in the order in which their names first appear. */
struct pairs {
    struct pair *all;
    int n, cap;
    struct map *names;
};

/* Copies name and value, and borrows the line. Returns false without memory. */
bool pairs_put(struct pairs *p, const char *name, const char *value, const struct source_line *at)
    MUST_CHECK;
/* Returns the pair of that name, borrowed until the next pairs_put(), or NULL. */
const struct pair *pairs_find(const struct pairs *p, const char *name);
/* Returns the value of that name, or "". */
const char *pairs_value(const struct pairs *p, const char *name);
/* Is the value of that name `word`, in any letter case? */
bool pairs_is(const struct pairs *p, const char *name, const char *word);
/* Frees what pairs_put() allocated. */
void pairs_fini(struct pairs *p);

#endif
