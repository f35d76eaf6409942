#include "crashes.h"

#include "replication/base/bug.h"

void crashes_add(struct crashes *all, struct crash crash)
{
    BUG_ON(crash.node < 0 || crash.node >= UINT8_MAX);
    if (crash.sign == CRASH_NONE)
        return;
    /* The allowed time grows with the first run: a statement that needs minutes to exhaust one
     * server needs about as long for the next. */
    const bool soon = crash.ran <= CRASHES_WITHIN + 2 * all->ran;
    if (all->last != crash.node + 1 && soon)
        all->before = all->last;
    all->last = (uint8_t)(crash.node + 1);
    all->ran = crash.ran;
}
