#include "freshness.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static const char *const names[CONSISTENCY_NR] = {
    [CONSISTENCY_EVENTUAL] = "eventual", [CONSISTENCY_SESSION] = "session",
    [CONSISTENCY_BOUNDED] = "bounded",   [CONSISTENCY_GLOBAL] = "global",
    [CONSISTENCY_PRIMARY] = "primary",   [CONSISTENCY_ACKNOWLEDGED] = "acknowledged",
};

const char *consistency_name(enum consistency c)
{
    return c > 0 && c < CONSISTENCY_NR ? names[c] : "?";
}

enum consistency consistency_join(enum consistency a, enum consistency b)
{
    const enum consistency lower = a < b ? a : b, higher = a < b ? b : a;
    if (a == b || lower <= CONSISTENCY_SESSION)
        return higher;
    return a == CONSISTENCY_PRIMARY || b == CONSISTENCY_PRIMARY ? CONSISTENCY_PRIMARY
                                                                : CONSISTENCY_GLOBAL;
}

bool consistency_parse(struct slice text, enum consistency *out)
{
    for (int c = CONSISTENCY_EVENTUAL; c < CONSISTENCY_NR; c++)
        if (slice_ieq(text, names[c])) {
            *out = (enum consistency)c;
            return true;
        }
    return false;
}

void freshness_primary(struct freshness *f, bool async, usec_t now)
{
    f->dirty = true;
    f->async_of_others |= async;
    f->dirty_async |= f->async_commit;
    f->dirty_since = now;
    f->met = false;
    f->open = false; /* the primary has all that replicas have */
}

void freshness_only_saw(struct freshness *f)
{
    BUG_ON(!f->dirty);
    f->saw_unflushed = true;
}

void freshness_notified(struct freshness *f, usec_t now)
{
    freshness_primary(f, false, now);
    f->notified = true;
}

/* Notes the last write as lost if the primary has given its id to another transaction. */
static void check_write(struct freshness *f, const struct topology *t)
{
    /* Nearly always the writer is the one that it was. */
    if (UNLIKELY(f->xid && t->n_terms && t->terms[t->n_terms - 1].by > f->xid_at) &&
        topology_term_of(t, f->xid, f->xid_at) == TOPO_TERM_OTHER) {
        f->lost_xid = f->xid;
        f->xid = 0;
    }
}

void freshness_wrote(struct freshness *f, const struct topology *t, uint64_t xid, usec_t learned)
{
    check_write(f, t);
    f->xid = xid;
    f->xid_at = learned;
}

void freshness_replica(struct freshness *f, int node, int64_t incarnation, usec_t now)
{
    BUG_ON(node < 0 || node >= TOPO_NODES_MAX);
    /* A read at level eventual may follow an open one elsewhere. Only the primary's position bounds both. */
    if (f->open && (f->node != node || f->incarnation != incarnation))
        incarnation = 0;
    f->seen_on_several = f->seen_at && !f->met &&
                         (f->seen_on_several || f->node != node || f->incarnation != incarnation);
    f->open = true;
    f->node = (int16_t)node;
    f->incarnation = incarnation;
    f->read_at = f->seen_at = now;
    f->seen_upto = 0;
}

/* The position that bounds all acknowledged commits before the sample. async: somebody may commit without a flush. */
static lsn_t freshness_position(const struct topo_sample *s, bool async)
{
    return s->flush_covers && !async ? s->flush_lsn : lsn_of_insert(s->insert_lsn);
}

bool freshness_flushed(struct unflushed *u, const struct topo_sample *s)
{
    const lsn_t end = lsn_of_insert(s->insert_lsn);
    if (s->sent_at <= u->at)
        return false;
    if (u->upto == 0 || end < u->upto) /* a crash or a failover has cut the WAL */
        u->upto = end;
    return s->flush_lsn >= u->upto;
}

/* On the timeline of the snapshot. */
static void raise_to(struct freshness *f, const struct topology *t, lsn_t lsn)
{
    if (f->lsn == 0 || f->timeline != t->timeline || lsn > f->lsn) {
        f->lsn = lsn;
        f->timeline = t->timeline;
    }
    if (f->margin > f->lsn - lsn)
        f->margin = f->lsn - lsn;
    if (f->others_bytes > f->lsn - lsn)
        f->others_bytes = f->lsn - lsn;
}

/* After raise_to: raises the floor to `end` by bytes whose loss is not reported. */
static void add_margin(struct freshness *f, lsn_t end)
{
    if (end > f->lsn - f->others_bytes)
        f->others_bytes = end < f->lsn ? f->lsn - end : 0;
    if (end <= f->lsn)
        return;
    f->margin += end - f->lsn;
    f->lsn = end;
}

/* The primary's flush position includes heartbeats and commits that still wait for the quorum. A failover drops those although no
 * client has seen them. */
static void raise_to_flushed(struct freshness *f, const struct topology *t,
                             const struct topo_sample *s)
{
    raise_to(f, t,
             s->has_quorum && s->confirmed_lsn < s->flush_lsn ? s->confirmed_lsn : s->flush_lsn);
    add_margin(f, s->flush_lsn);
}

/* A write in the margin keeps its id, which shows whether a forced failover has lost it. */
static void close_dirty(struct freshness *f, const struct topology *t, const struct topo_sample *s)
{
    const bool own_flushed = s->flush_covers && !f->dirty_async;
    const bool flushed = own_flushed && !f->async_of_others;
    const lsn_t before = f->lsn - f->others_bytes;
    const lsn_t certain = before > s->flush_lsn ? before : s->flush_lsn;
    check_write(f, t);
    if (!flushed || !s->has_quorum)
        f->xid = 0;
    if (flushed)
        raise_to_flushed(f, t, s);
    else
        raise_to(f, t, freshness_position(s, true));
    f->flush_expected = (flushed || (own_flushed && f->saw_unflushed)) && !f->notified &&
                        (f->flush_expected || before <= s->flush_lsn);
    if (f->notified)
        add_margin(f, freshness_position(s, true));
    else if (f->async_of_others && own_flushed && f->lsn > certain)
        f->others_bytes = f->lsn - certain;
    /* No statement tells the tables of a direct commit, so these bytes are not inferred. */
    if (f->saw_unflushed)
        add_margin(f, s->shown.upto);
    f->dirty = f->dirty_async = f->async_of_others = f->notified = f->saw_unflushed = false;
}

void freshness_bound(struct freshness *f, const struct topology *t, const struct positions *primary)
{
    BUG_ON(!f->dirty);
    const struct position *p = positions_after(primary, f->dirty_since);
    if (!p || (f->lsn && f->timeline != t->timeline) ||
        (f->system_identifier && f->system_identifier != t->system_identifier))
        return;
    struct topo_sample s = t->sample;
    s.flush_lsn = p->lsn;
    s.insert_lsn = p->inserted;
    s.shown = p->shown;
    f->system_identifier = t->system_identifier;
    close_dirty(f, t, &s);
}

static const struct topo_fork *fork_of(const struct topology *t, uint32_t timeline)
{
    for (int i = 0; i < t->n_forks; i++)
        if (t->forks[i].timeline == timeline)
            return &t->forks[i];
    return NULL;
}

/* A floor of another timeline than the snapshot's. */
static void translate(struct freshness *f, const struct topology *t, usec_t now)
{
    if (t->timeline == 0 || t->timeline < f->timeline)
        return; /* the snapshot is the older one: nobody has the floor until a newer one comes */
    check_write(f, t);
    f->others_bytes = 0;
    const struct topo_fork *fork = fork_of(t, f->timeline);
    if (!t->lineage_known || !fork) {
        /* Nobody can tell: whatever the new primary has by now is a floor that is certainly high enough. */
        f->lsn = 0;
        freshness_primary(f, false, now);
        f->seen = 0;
        return;
    }
    if (f->lsn - f->margin > fork->end) {
        f->lost = f->lsn - f->margin;
        f->lost_timeline = f->timeline;
    }
    if (f->lsn > fork->end)
        f->lsn = fork->end;
    f->margin = 0;
    f->timeline = t->timeline;
    f->seen_upto = 0;
    f->seen = 0; /* a node that is promoted shows all that it has replayed */
}

/* What was sampled of the replica that was read on last holds for that read. */
static bool knows_read(const struct freshness *f, const struct topology *t)
{
    const struct topo_node *n = f->node < t->n_nodes ? &t->nodes[f->node] : NULL;
    return n && f->incarnation != 0 && n->incarnation == f->incarnation &&
           n->replay_at > f->read_at && n->timeline == t->timeline;
}

/* Returns the bound that the replica's own sample gives the last read, or 0 if it gives none yet. */
static lsn_t bound_of_read(const struct freshness *f, const struct topology *t)
{
    if (!knows_read(f, t))
        return 0;
    const struct topo_node *n = &t->nodes[f->node];
    if (!n->mid_record || (t->sample.sent_at > f->read_at && t->sample.flush_lsn <= n->replay_lsn))
        return n->replay_lsn;
    /* An idle primary may never write a further record. Its next sample tells. */
    return t->sample.flush_lsn == n->replay_lsn ? 0 : n->replay_lsn + 1;
}

/* If the session needed the record before, this replica has served only tables that the record
 * does not change. The server that may have shown it then stays the same. */
static void raise_to_read(struct freshness *f, const struct topology *t, lsn_t bound)
{
    raise_to(f, t, t->nodes[f->node].replay_lsn);
    if (bound <= f->lsn - f->others_bytes)
        return;
    add_margin(f, bound);
    f->unfinished.lsn = bound;
    f->unfinished.node = f->node;
    f->unfinished.incarnation = f->incarnation;
}

/* Under steady writes a replica that lags never has the primary's position. As the session's floor, that position would send it
 * to the primary, so the replica's own next sample is awaited for this long. */
static const usec_t OWN_SAMPLE_WAIT = 500 * USEC_PER_MS;

static bool awaits_own_sample(const struct freshness *f, const struct topology *t)
{
    const struct topo_node *n = f->node < t->n_nodes ? &t->nodes[f->node] : NULL;
    return n && f->incarnation != 0 && n->incarnation == f->incarnation &&
           n->unreadable == READ_OK && n->replay_lsn < t->sample.flush_lsn &&
           t->sample.sent_at - f->read_at < OWN_SAMPLE_WAIT;
}

/* The replica's replay is never ahead of what the primary has flushed, so the primary's later position will do as well. */
static void close_read(struct freshness *f, const struct topology *t)
{
    const lsn_t bound = bound_of_read(f, t);
    if (bound)
        raise_to_read(f, t, bound);
    else if (t->sample.sent_at > f->read_at && !awaits_own_sample(f, t))
        raise_to_flushed(f, t, &t->sample);
    else
        return;
    f->open = false;
}

/* The cluster was made anew (pg_upgrade): neither its positions nor its timelines compare with the old ones. */
static void begin_anew(struct freshness *f, const struct topology *t, usec_t now)
{
    const bool knew = f->system_identifier != 0;
    if (knew) {
        *f = (struct freshness){.async_commit = f->async_commit};
        freshness_primary(f, false, now);
    }
    f->system_identifier = t->system_identifier;
}

/* The end of all WAL is the end of a record, also where a page ends. */
static bool primary_shows(const struct topo_sample *s, lsn_t lsn)
{
    return position_covers(s->visible_lsn, lsn) ||
           (s->visible_lsn >= lsn && s->visible_lsn == lsn_of_insert(s->insert_lsn));
}

void freshness_update(struct freshness *f, const struct topology *t, usec_t now)
{
    if (f->system_identifier != t->system_identifier && t->system_identifier)
        begin_anew(f, t, now);
    if (f->lsn != 0 && f->timeline != t->timeline)
        translate(f, t, now);
    if (f->lsn != 0 && f->timeline != t->timeline)
        return; /* from the future: what is sampled now says nothing about it */
    if (f->dirty && t->sample.sent_at > f->dirty_since)
        close_dirty(f, t, &t->sample);
    if (f->open)
        close_read(f, t);
    if (f->seen_at && !f->seen_on_several && knows_read(f, t)) {
        if (f->seen_upto == 0)
            f->seen_upto = bound_of_read(f, t);
        if (f->seen_at < t->nodes[f->node].visible_at)
            f->seen_at = 0;
    }
    /* A replica that was promoted shows all that it has shown. */
    if (f->seen_at < t->sample.visible_at || (f->read_at && f->node == t->writer) ||
        (f->seen_upto && primary_shows(&t->sample, f->seen_upto)))
        f->seen_at = 0;
    if (primary_shows(&t->sample, f->seen))
        f->seen = 0;
}

bool freshness_is_lost(struct freshness *f, const struct topology *t, usec_t now)
{
    if (UNLIKELY(f->lsn && f->timeline != t->timeline))
        freshness_update(f, t, now);
    if (f->system_identifier == t->system_identifier || !f->system_identifier)
        check_write(f, t);
    return f->lost || f->lost_xid;
}

bool freshness_has(const struct freshness *f, const struct topology *t, int i)
{
    BUG_ON(i < 0 || i >= t->n_nodes);
    const struct topo_node *n = &t->nodes[i];
    if (f->dirty || !freshness_allows(f, t, i))
        return false;
    return f->lsn == 0 ||
           (n->timeline == f->timeline && n->replay_lsn >= freshness_needed(f, t, i, f->lsn));
}

const char *freshness_token(const struct freshness *f, char out[FRESHNESS_TOKEN_MAX])
{
    char lsn[24];
    if (f->lsn == 0)
        snprintf(out, FRESHNESS_TOKEN_MAX, "0");
    else
        snprintf(out, FRESHNESS_TOKEN_MAX, "%u/%s", f->timeline, lsn_text(f->lsn, lsn));
    return out;
}

int freshness_take_token(struct freshness *f, const char *text)
{
    char timeline[12];
    uint64_t tli;
    lsn_t lsn;
    if (strcmp(text, "0") == 0)
        return 0;
    const char *slash = strchr(text, '/');
    if (!slash || slash == text || (size_t)(slash - text) >= sizeof(timeline))
        return ERR_INVALID;
    memcpy(timeline, text, (size_t)(slash - text));
    timeline[slash - text] = '\0';
    if (!str_to_u64(timeline, &tli) || tli == 0 || tli > UINT32_MAX || !lsn_parse(slash + 1, &lsn))
        return ERR_INVALID;
    /* Even if the token is no higher: lsn may be the primary's position, which the replica lacks. */
    f->met = false;
    f->others_bytes = 0;
    /* The token may come from another replica. */
    if (lsn == f->unfinished.lsn)
        f->unfinished.lsn = 0;
    /* Of two timelines the newer one wins: a position of the older one above the fork is lost anyway, one below is lower. */
    if (f->lsn == 0 || tli > f->timeline || (tli == f->timeline && lsn > f->lsn)) {
        f->timeline = (uint32_t)tli;
        f->margin = position_is_in_record(lsn) ? 1 : 0;
        f->lsn = f->seen = lsn; /* the other session may have seen it on a replica */
    }
    return 0;
}
