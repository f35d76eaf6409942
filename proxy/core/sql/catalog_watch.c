#include "catalog_watch.h"

enum {
    CHANGED_SEC = 1,
    PAUSE_FACTOR = 4,
    MISSED_DOUBLED_MAX = 3,
    FAILED_SEC_MAX = 600,
    KEPT_SEC = 600,
    /* The loads that a doubt causes keep a backend busy for at most this part of the time. */
    DOUBT_PAUSE_FACTOR = 16,
    /* An empty database has about 3,500 rows. */
    SMALL_ROWS = 10000,
    TOO_EARLY_SEC_MAX = 4,
    BURST_SEC = 10,
    /* One large catalog delays the others by at most this time. */
    SHARED_PAUSE_SEC_MAX = 10,
    /* An asynchronous commit is flushed within three times wal_writer_delay. */
    FLUSH_SEC = 1
};

static usec_t doubled(usec_t first, unsigned times, usec_t max)
{
    usec_t t = first;
    while (times-- > 0 && t < max)
        t *= 2;
    return t < max ? t : max;
}

/* A second after the first failure, then twice as long each time. An old catalog that no client awaits is in no hurry. What took long
 * before it was given up has cost the node a lot. */
static usec_t pause_of(const struct catalog_watch *w)
{
    const usec_t costs = PAUSE_FACTOR * w->took;
    const usec_t pause =
        w->loaded_at && !w->awaited && !w->behind_stream
            ? doubled(CATALOG_WATCH_FRESH, w->failures - 1, FAILED_SEC_MAX * USEC_PER_SEC)
            : doubled(USEC_PER_SEC, w->failures - 1, CATALOG_WATCH_FRESH);
    return pause > costs ? pause : costs;
}

static usec_t pause_for_load(usec_t took)
{
    const usec_t costs = PAUSE_FACTOR * took, most = CHANGED_SEC * USEC_PER_SEC;
    return costs + (costs < most ? costs : most);
}

/* Time in which nothing was loaded counts toward later pauses, up to those of one burst. */
static usec_t after_pause(usec_t paused_until, usec_t pause, usec_t now)
{
    const usec_t earliest = now - BURST_SEC * USEC_PER_SEC * PAUSE_FACTOR;
    return (paused_until > earliest ? paused_until : earliest) + pause;
}

void catalog_watch_loaded(struct catalog_watch *w, usec_t now)
{
    w->loaded_at = now;
    w->paused_until = after_pause(w->paused_until + w->took, pause_for_load(w->took), now);
}

usec_t catalog_watch_load_at(const struct catalog_watch *w)
{
    const usec_t whole = pause_for_load(w->took), most = CHANGED_SEC * USEC_PER_SEC;
    const usec_t at = w->loaded_at + doubled(whole < most ? whole : most, w->too_early,
                                             TOO_EARLY_SEC_MAX * USEC_PER_SEC);
    if (!w->loaded_at)
        return 0;
    return at > w->paused_until ? at : w->paused_until;
}

bool catalog_watch_may_load(const struct catalog_watch *w, usec_t now)
{
    return now >= catalog_watch_load_at(w);
}

usec_t catalog_watch_charge(usec_t stream_load_at, usec_t took, usec_t now)
{
    const usec_t latest = now + SHARED_PAUSE_SEC_MAX * USEC_PER_SEC;
    const usec_t next = after_pause(stream_load_at, PAUSE_FACTOR * took, now);
    return next < latest ? next : latest;
}

/* A replica shows what it has replayed, also a commit that still waits for its quorum. */
bool catalog_watch_prefers_replica(const struct catalog_watch *w)
{
    return w->failures == 0 && (w->n_rows > SMALL_ROWS || w->too_early > 0);
}

bool catalog_watch_is_fresh(const struct catalog_watch *w, usec_t now)
{
    return w->loaded_at > 0 && w->failures == 0 && now - w->checked_at < CATALOG_WATCH_FRESH;
}

bool catalog_watch_due(const struct catalog_watch *w, usec_t now)
{
    const usec_t since = now - w->checked_at;
    if (now - w->used_at >= CATALOG_WATCH_FRESH)
        return false;
    if (w->failures > 0 && since < pause_of(w))
        return false;
    if (w->awaited)
        return true;
    if (w->changed || (w->behind_stream && now >= w->stream_load_at))
        return catalog_watch_may_load(w, now);
    if (w->doubted && now >= w->stream_load_at &&
        now - w->loaded_at >= CHANGED_SEC * USEC_PER_SEC + DOUBT_PAUSE_FACTOR * w->took)
        return true;
    if (w->missed)
        return since >= doubled(USEC_PER_SEC, w->vain, USEC_PER_SEC << MISSED_DOUBLED_MAX);
    return w->moved && since >= CATALOG_WATCH_FRESH;
}

bool catalog_watch_is_over(const struct catalog_watch *w, usec_t now)
{
    return now - w->used_at > KEPT_SEC * USEC_PER_SEC;
}

bool catalog_watch_replayed(usec_t code_at, usec_t fresh_at, usec_t complete_at)
{
    return complete_at > code_at || fresh_at > code_at + FLUSH_SEC * USEC_PER_SEC;
}
