/* The switches of tanist-test, in its environment:
 *
 *     TANIST_CHECK_LABELS      asks each released server connection whether its state is the tracked one
 *     TANIST_SHARE_AT_ONCE     reads share a connection without a history of short calls
 *     TANIST_STRETCH=N         makes these times N times as long: a login's wait for the first
 *                              catalog, the time until a statement is checked for lock waits, and
 *                              the time until an idle transaction counts as stuck, or a reader as long
 *     TANIST_NO_WRITE_LEASE=FILE    the first cluster has no write lease while the file exists */
#include "proxy/context/test_switches.h"

#include <stdlib.h>
#include <unistd.h>

#include "proxy/context/proxy.h"
#include "proxy/core/poolpolicy.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/publish/publish.h"

#define WRAP(name) typeof(name) __real_##name, __wrap_##name

enum { STRETCH_MAX = 1000000 };

/* It is written before the workers start. */
static int64_t stretch = 1;

void test_switches_start(struct proxy *p)
{
    p->check_labels = getenv("TANIST_CHECK_LABELS") != NULL;
    p->shares_at_once = getenv("TANIST_SHARE_AT_ONCE") != NULL;
    const char *factor = getenv("TANIST_STRETCH");
    BUG_ON(factor && !str_to_i64(factor, &stretch));
    BUG_ON(stretch < 1 || stretch > STRETCH_MAX);
}

void test_switches_tick(struct proxy *p)
{
    const char *file = getenv("TANIST_NO_WRITE_LEASE");
    const bool has = publish_write_lease_until(p->publish, 0) == USEC_NEVER;
    if (file && has == (access(file, F_OK) == 0))
        publish_write_lease(p->publish, 0, has ? clock_now(clock_real()) : USEC_NEVER);
}

usec_t test_switches_stretch(usec_t threshold)
{
    return threshold * stretch;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names */
WRAP(poolpolicy_stuck);

/* Pure code cannot ask a switch, so it gets a shorter idle time instead of a longer threshold. */
enum poolpolicy_stuck __wrap_poolpolicy_stuck(struct poolpolicy_use use,
                                              const struct poolpolicy_lock_wait *w, usec_t now)
{
    if (use.kind != USE_RUNNING)
        use.since = now - (now - use.since) / stretch;
    return __real_poolpolicy_stuck(use, w, now);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
