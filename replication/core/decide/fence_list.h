/* The synchronous_standby_names of an old primary that keeps running after a switchover, and had none. No replica has these names, so
 * a commit that passes default_transaction_read_only is never acknowledged. Pure.
 *
 * The list begins as one of quorum_text() does, so a promotion by any version of tanist replaces it. */
#ifndef TANIST_CORE_FENCE_LIST_H
#define TANIST_CORE_FENCE_LIST_H

#include <string.h>

/* The second one has replaced an empty value of ALTER SYSTEM, which may hide a list in postgresql.conf. */
#define FENCE_LIST            "ANY 1 (tanist_000000000000_00000000, tanist_fence)"
#define FENCE_LIST_OVER_EMPTY "ANY 1 (tanist_000000000000_00000001, tanist_fence)"

/* Returns true if `names` is one of these. */
static inline bool fence_list_is(const char *names)
{
    return strcmp(names, FENCE_LIST) == 0 || strcmp(names, FENCE_LIST_OVER_EMPTY) == 0;
}

#endif
