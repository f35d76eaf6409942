#include "exposed.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/str.h"

EMBED_SQL(EXPOSED_LIST_SQL, SQL_FILE("exposed_list"));
EMBED_SQL(EXPOSED_CHECK_SQL, SQL_FILE("exposed_check"));

/* No transaction is visible in this snapshot. */
static const char FIRST_SNAPSHOT[] = "1:1:";

void exposed_follow(struct exposed *e, const char *primary, uint32_t timeline)
{
    if (e->timeline == timeline && strcmp(e->primary, primary) == 0)
        return;
    *e = (struct exposed){.timeline = timeline};
    (void)str_copy(e->primary, sizeof(e->primary), primary);
}

void exposed_copy_snapshot(const char *text, char out[EXPOSED_SNAPSHOT_MAX])
{
    const int length = text ? (int)strspn(text, "0123456789:,") : 0;
    const int xmin = text ? (int)strspn(text, "0123456789") : 0;
    if (xmin == 0)
        out[0] = '\0';
    else if (length < EXPOSED_SNAPSHOT_MAX)
        snprintf(out, EXPOSED_SNAPSHOT_MAX, "%.*s", length, text);
    else
        snprintf(out, EXPOSED_SNAPSHOT_MAX, "%.*s:%.*s:", xmin, text, xmin, text);
}

/* A restart shows the commits that had waited, and may give a transaction id out again. So no earlier snapshot applies after it. */
const char *exposed_list_since(const struct exposed *e, const struct observation *o,
                               lsn_t confirmed)
{
    if (confirmed >= o->flush_lsn)
        return NULL;
    if (o->postmaster_start != e->incarnation)
        return FIRST_SNAPSHOT;
    if (confirmed >= e->next.lsn || o->sent_at < e->next.due)
        return NULL;
    return e->safe[0] ? e->safe : FIRST_SNAPSHOT;
}

void exposed_dismiss(struct exposed *e)
{
    memcpy(e->safe, e->listed, sizeof(e->safe));
    e->list = (struct exposed_list){0};
}

void exposed_take(struct exposed *e, const struct observation *o, const struct exposed_sample *s,
                  usec_t check_interval)
{
    if (o->postmaster_start != e->incarnation) {
        e->incarnation = o->postmaster_start;
        e->next.snapshot[0] = e->listed[0] = '\0';
        e->next.lsn = 0;
    }
    if (s->confirmed >= e->next.lsn) {
        memcpy(e->safe, e->next.snapshot, sizeof(e->safe));
        memcpy(e->next.snapshot, s->snapshot, sizeof(e->next.snapshot));
        /* A commit with synchronous_commit = off shows before its flush. */
        e->next.lsn = lsn_of_insert(o->insert_lsn);
        /* The next regular probe may come a little early. */
        e->next.due = o->sent_at + check_interval * 3 / 4;
    }
    if (s->list.at) {
        e->list = s->list;
        memcpy(e->listed, s->snapshot, sizeof(e->listed));
        if (!s->list.ids[0] && !s->list.failed)
            exposed_dismiss(e);
    }
    /* The snapshot does not become safe by this, because a listed commit may not have been flushed. */
    if (e->list.at && s->confirmed >= e->list.lsn)
        e->list = (struct exposed_list){0};
}

/* A stream can stall within a record, but only at the end of a page, whose size is a multiple of 1 kB. */
enum exposed_verdict exposed_judge_absence(const struct exposed *e, const struct observation *o,
                                           lsn_t replayed_before)
{
    const bool torn =
        o->receive_lsn % 1024 == 0 && o->replay_lsn == replayed_before && !o->replay_paused;
    const bool replayed_all = !o->unread_wal && (o->replay_lsn >= o->receive_lsn || torn);
    return replayed_all && o->sent_at >= e->list.at ? EXPOSED_LACKS_SOME : EXPOSED_UNDECIDED;
}
