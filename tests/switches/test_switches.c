/* The switches of tanist-test, in its environment:
 *
 *     TANIST_CHECK_LABELS      asks each released server connection whether its state is the tracked one
 *     TANIST_SHARE_AT_ONCE     reads share a connection without a history of short calls
 *     TANIST_NO_WRITE_LEASE=FILE    the first cluster has no write lease while the file exists */
#include "proxy/context/test_switches.h"

#include <stdlib.h>
#include <unistd.h>

#include "proxy/context/proxy.h"
#include "replication/publish/publish.h"

void test_switches_start(struct proxy *p)
{
    p->check_labels = getenv("TANIST_CHECK_LABELS") != NULL;
    p->shares_at_once = getenv("TANIST_SHARE_AT_ONCE") != NULL;
}

void test_switches_tick(struct proxy *p)
{
    const char *file = getenv("TANIST_NO_WRITE_LEASE");
    const bool has = publish_write_lease_until(p->publish, 0) == USEC_NEVER;
    if (file && has == (access(file, F_OK) == 0))
        publish_write_lease(p->publish, 0, has ? clock_now(clock_real()) : USEC_NEVER);
}
