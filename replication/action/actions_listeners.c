/* The last step of a fence. A connection that listens for notifications polls for snapshots while
 * there is no primary (service/channels.h). A commit that its last snapshot does not see counts as a
 * gap, so the old primary must stay until every tanist has a snapshot from after the fence. */
#include "actions_pg_private.h"

#include <stdio.h>

#include "replication/base/str.h"

static const usec_t WAIT_MAX = USEC_PER_SEC;

/* The first round only takes the time. In the second, each connection begins a poll. Its next poll
 * proves that its tanist has received the answer. */
enum { ROUNDS = 3 };

enum { COL_BEHIND = 0, COL_POLLING, COL_NOW };

static uint64_t number_in(const struct pgresult *res, int col)
{
    const char *text = res && pgresult_rows(res) == 1 ? pgresult_text(res, 0, col) : nullptr;
    uint64_t n;
    return text && str_to_u64(text, &n) ? n : 0;
}

enum actions_verdict actions_await_listeners(struct actions_run *r, const struct pgresult *prev)
{
    struct actions_listeners *l = &r->listeners;
    const usec_t now = clock_now(r->owner->clock);
    const bool is_first = l->until == 0;
    if (is_first) {
        const usec_t spare = (r->deadline - now) / 2;
        l->until = now + (spare < WAIT_MAX ? spare : WAIT_MAX);
    } else if (number_in(prev, COL_BEHIND) == 0) {
        l->since = number_in(prev, COL_NOW);
        l->rounds++;
    }
    if (now >= l->until || l->rounds == ROUNDS || (!is_first && number_in(prev, COL_POLLING) == 0))
        return STEP_DONE;
    (void)snprintf(r->sql, sizeof(r->sql),
                   "SELECT pg_catalog.count(*) FILTER (WHERE extract(epoch FROM query_start) * 1e6 "
                   "<= %llu) AS behind, pg_catalog.count(*),"
                   " (extract(epoch FROM pg_catalog.clock_timestamp()) * 1e6)::pg_catalog.int8"
                   " FROM pg_catalog.pg_sleep(%s), pg_catalog.pg_stat_activity"
                   " WHERE usename = session_user AND query = '" ACTIONS_LISTENER_POLL "'",
                   (unsigned long long)l->since, is_first ? "0" : "0.005");
    return STEP_OPTIONAL;
}
