/* Verdicts of texts that came before. Texts that differ only in numbers and plain strings share one, so a statement that a
 * program sends again and again with other values is looked at once. Pure; one worker's own, in memory of fixed size.
 *
 * The answer is always that of classify_sql. What could depend on a value is not remembered: see is_lasting. */
#ifndef TANIST_CORE_CLASSIFY_MEMO_H
#define TANIST_CORE_CLASSIFY_MEMO_H

#include <stddef.h>
#include <stdint.h>

#include "classify.h"

enum { MEMO_SETS = 256, MEMO_WAYS = 2, MEMO_SHAPE_WORDS = 128 };

/* A text whose numbers are 0 and whose strings are a quote, padded with NUL to whole words. */
struct memo_shape {
    size_t n;
    uint64_t words[MEMO_SHAPE_WORDS];
};

struct memo_entry {
    uint64_t key; /* of the catalog and the options; 0: free */
    struct classification cls;
    struct memo_shape shape; /* cls.token points into it */
};

/* Zeroed at first. */
struct classify_memo {
    uint8_t last[MEMO_SETS]; /* the way that was used last: the other one goes */
    struct memo_entry entries[MEMO_SETS][MEMO_WAYS];
};

/* False: too long, or with something in it that is not worth the trouble, such as a comment. */
bool memo_shape_of(struct slice sql, struct memo_shape *out);

/* Its hash; 0: it has none. */
uint64_t memo_shape_hash(struct slice sql);

/* Of the names by which texts are judged. */
static inline uint64_t memo_key(const struct catalog *cat, const struct classify_opts *opts)
{
    return catalog_id(cat) ^ (opts ? catalog_id(opts->override) * 3 : 0) ^
           (opts && opts->tables ? opts->tables->id : 0);
}

/* As classify_sql. What it returns is *fresh, or lent until the next call. */
const struct classification *classify_again(struct classify_memo *m, struct slice sql,
                                            const struct catalog *cat,
                                            const struct classify_opts *opts,
                                            struct classification *fresh);

#endif
