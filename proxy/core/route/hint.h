/* Comment hints: SELECT ... with a comment that begins with "tanist:" and then holds words. Pure.
 *
 *   primary            to the primary
 *   replica            it is taken for a read, whatever it calls
 *   node=NAME          a read goes to this node if that may serve it, else to the primary
 *   max_lag=2s         a read goes to no replica that is known to be further behind; us ms s min h, a bare number is ms
 *   consistency=LEVEL  a read has this level
 *
 * Words stand apart by blanks or commas. What is not understood is left out, and told. */
#ifndef TANIST_CORE_HINT_H
#define TANIST_CORE_HINT_H

#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "freshness.h"

#define HINT_WORDS "primary, replica, node=NAME, max_lag=2s, consistency=LEVEL"

struct hint {
    bool primary, replica;
    struct slice node;      /* borrowed; n is 0: none */
    usec_t max_lag;         /* 0: none */
    enum consistency level; /* 0: none */
    /* The last word that was not understood. It is borrowed, and empty if there is none. */
    struct slice unknown;
};

/* The text behind "tanist:". */
struct hint hint_parse(struct slice text);

/* Returns the level of a batch whose hints ask for `hinted`, which may be 0. A hint must not weaken
 * other statements, so it replaces the session's level only if its statement runs alone. */
static inline enum consistency hint_level(enum consistency hinted, enum consistency session,
                                          bool alone)
{
    return hinted && alone ? hinted : consistency_join(hinted, session);
}

#endif
