#include "wal_stream_plan.h"

#include "replication/base/bug.h"
#include "replication/base/fnv.h"

static const usec_t CHECK_INTERVAL = USEC_PER_SEC, CHECK_INTERVAL_STREAMING = 10 * USEC_PER_SEC;
/* The end of a stream that has run for so long is no repeated failure. */
static const usec_t STEADY_AFTER = USEC_PER_SEC;

/* The pause after an outcome doubles from the first value to the second. The server logs each
 * refusal, and a new line in pg_hba.conf needs a reload, which ends the pause. */
static const struct {
    const char *name, *text;
    usec_t pause_min, pause_max;
} states[WAL_STREAM_NR] = {
    [WAL_STREAM_OFF] = {.name = "off", .text = "wal_stream is off"},
    [WAL_STREAM_NO_PRIMARY] = {.name = "no-primary", .text = "no primary answers"},
    [WAL_STREAM_NO_POSITIONS] =
        {.name = "no-positions",
         .text = "the servers report no WAL positions, so all reads use the primary"},
    [WAL_STREAM_REMOTE] = {.name = "remote", .text = "the primary is at another site"},
    [WAL_STREAM_NO_CLIENTS] = {.name = "no-clients",
                               .text = "this tanist has had no clients for ten minutes"},
    [WAL_STREAM_STARTING] = {.name = "starting", .text = "the stream is starting"},
    [WAL_STREAM_STREAMING] = {"streaming", NULL, 50 * USEC_PER_MS, 5 * USEC_PER_SEC},
    [WAL_STREAM_UNSUPPORTED] = {.name = "unsupported",
                                .text = "tanist cannot read the WAL of this PostgreSQL version"},
    [WAL_STREAM_NO_PRIVILEGE] = {.name = "no-privilege",
                                 .text = "the monitoring role lacks REPLICATION"},
    [WAL_STREAM_REFUSED] = {"refused", "the replication login was refused", 3600 * USEC_PER_SEC,
                            3600 * USEC_PER_SEC},
    [WAL_STREAM_NO_PLACE] = {"no-place", "the free walsenders are kept for replicas and a backup",
                             200 * USEC_PER_MS, 5 * USEC_PER_SEC},
    [WAL_STREAM_FAILED] = {"failed", "the last attempt failed", 50 * USEC_PER_MS,
                           60 * USEC_PER_SEC},
};

const char *wal_stream_state_name(enum wal_stream_state state)
{
    BUG_ON(state >= WAL_STREAM_NR);
    return states[state].name;
}

const char *wal_stream_state_text(enum wal_stream_state state)
{
    BUG_ON(state >= WAL_STREAM_NR);
    return states[state].text;
}

enum wal_stream_state wal_stream_need(const struct topology *t)
{
    if (!t || t->writer < 0 || t->nodes[t->writer].unreadable == READ_DOWN ||
        t->nodes[t->writer].incarnation == 0)
        return WAL_STREAM_NO_PRIMARY;
    return WAL_STREAM_STARTING;
}

static void schedule_check(struct wal_stream_plan *p, usec_t now)
{
    const usec_t regular =
        now + (p->state == WAL_STREAM_STREAMING ? CHECK_INTERVAL_STREAMING : CHECK_INTERVAL);
    p->check_at = p->retry_at > now && p->retry_at < regular ? p->retry_at : regular;
}

void wal_stream_observed(struct wal_stream_plan *p, const struct topology *t)
{
    BUG_ON(t->writer < 0);
    const uint64_t version = fnv_add(t->nodes[t->writer].senders_version, t->n_nodes);
    if (p->state != WAL_STREAM_STREAMING || version == p->senders_version)
        return;
    p->senders_version = version;
    p->senders_changed = true;
}

bool wal_stream_check_is_due(const struct wal_stream_plan *p, usec_t now)
{
    return p->state >= WAL_STREAM_STARTING && (p->senders_changed || now >= p->check_at);
}

void wal_stream_check_begins(struct wal_stream_plan *p)
{
    p->senders_changed = false;
    p->check_at = 0;
}

/* Every stream that sees a shortage ends, and applies for a place again. */
bool wal_stream_checked(struct wal_stream_plan *p, const struct wal_senders *senders, usec_t now)
{
    BUG_ON(p->state < WAL_STREAM_STARTING);
    schedule_check(p, now);
    /* Another version needs a restart of the primary, and that brings a new plan. */
    if (senders->unsupported) {
        *p = (struct wal_stream_plan){.state = WAL_STREAM_UNSUPPORTED, .check_at = USEC_NEVER};
        return false;
    }
    if (!senders->may_replicate || senders->spare < (p->active ? 0 : 1)) {
        *p = (struct wal_stream_plan){.state = senders->may_replicate ? WAL_STREAM_NO_PLACE
                                                                      : WAL_STREAM_NO_PRIVILEGE,
                                      .check_at = now + CHECK_INTERVAL};
        return false;
    }
    if (p->active || (now < p->retry_at && senders->configuration == p->configuration))
        return false;
    if (p->state == WAL_STREAM_REFUSED)
        p->pause = 0;
    p->configuration = senders->configuration;
    p->active = true;
    return true;
}

void wal_stream_reported(struct wal_stream_plan *p, enum wal_stream_state outcome, usec_t now,
                         uint32_t chance)
{
    BUG_ON(!p->active || outcome >= WAL_STREAM_NR);
    const bool was_steady =
        p->state == WAL_STREAM_STREAMING && now - p->streams_since >= STEADY_AFTER;
    /* A stream that has worked, as before a bulk load, is likely to work again soon. */
    const enum wal_stream_state ended = p->state == WAL_STREAM_STREAMING ? p->state : outcome;
    p->state = was_steady ? WAL_STREAM_STARTING : outcome;
    if (outcome == WAL_STREAM_STREAMING) {
        p->streams_since = now;
        return;
    }
    const usec_t least = states[ended].pause_min, most = states[ended].pause_max;
    BUG_ON(least == 0);
    p->pause = was_steady || 2 * p->pause < least ? least : 2 * p->pause;
    if (p->pause > most)
        p->pause = most;
    p->active = false;
    p->retry_at = now + p->pause - chance % (p->pause / 2);
    schedule_check(p, now);
}
