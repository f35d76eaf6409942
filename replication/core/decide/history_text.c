/* The words of history.h: what an operator reads about two histories that conflict. */
#include "history.h"

#include <string.h>

#include "decide_private.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"

static const char *const names[HISTORY_NR] = {
    [HISTORY_SHARED] = "shared",         [HISTORY_PROMOTED] = "promoted",
    [HISTORY_DIVERGED] = "diverged",     [HISTORY_UNVERIFIED] = "unverified",
    [HISTORY_UNCOMPARED] = "uncompared", [HISTORY_ABANDONED] = "abandoned",
};

const char *history_name(enum node_history h)
{
    BUG_ON((unsigned)h >= HISTORY_NR);
    return names[h];
}

const char *history_text(enum node_history h)
{
    static const char *const texts[HISTORY_NR] = {
        [HISTORY_PROMOTED] =
            "is on a timeline that was begun outside of tanist and is not accepted",
        [HISTORY_DIVERGED] = "lacks WAL that it had, or has WAL that the primary has given up",
        [HISTORY_UNVERIFIED] = "may have commits that the primary lacks, so it is not rewound",
        [HISTORY_ABANDONED] = "is at a site that was given up, and may have commits of its own",
    };
    BUG_ON((unsigned)h >= HISTORY_NR || !texts[h]);
    return texts[h];
}

enum node_history history_of_name(const char *name)
{
    for (int h = 0; h < HISTORY_NR; h++)
        if (strcmp(names[h], name) == 0)
            return (enum node_history)h;
    return HISTORY_SHARED;
}

int history_rival(const struct view *v, const struct decide_memory *m, const struct decision *d)
{
    int rival = -1;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const bool announced = strcmp(n->name, m->writer) == 0;
        /* Without a journal there are no marks. */
        const bool refused =
            view_is_refused(n) ||
            (d->verdict == DECIDE_CONFLICT && (d->fenced & BIT(i)) && view_find(v, m->writer) < 0);
        const bool claims = refused && n->history != HISTORY_ABANDONED && decide_answers(n) &&
                            n->obs.role == ROLE_PRIMARY;
        if (claims && (announced || (rival < 0 && n->timeline > m->timeline)))
            rival = i;
    }
    return rival;
}

/* Returns the replica with the most advanced history, or -1. */
static int best_replica(const struct view *v, uint64_t system_identifier, uint32_t timeline)
{
    int best = -1;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (view_of_cluster(n, system_identifier) && n->obs.role == ROLE_REPLICA &&
            !view_is_refused(n) && (!timeline || n->timeline == timeline) &&
            (best < 0 || view_position(v, i) > view_position(v, best)))
            best = i;
    }
    return best;
}

static void describe_rival(const struct view *v, const struct decide_memory *m, int rival,
                           uint32_t timeline, struct strbuf *b)
{
    const struct view_node *n = &v->nodes[rival];
    const struct history_mark *mark = history_mark_of(m, n->name);
    const lsn_t shared = history_shared(v, rival, timeline);
    char at[24], now[24];
    (void)lsn_text(n->obs.flush_lsn, now);
    if (!history_is_known(v, rival, timeline))
        strbuf_addf(b,
                    "%s is on timeline %u, whose history file cannot be read (see tanist events), "
                    "so it may lack any commit",
                    n->name, n->timeline);
    else if (n->timeline > timeline && shared)
        strbuf_addf(b, "%s left timeline %u at %s and is at %s of timeline %u", n->name, timeline,
                    lsn_text(shared, at), now, n->timeline);
    else if (n->timeline > timeline)
        strbuf_addf(b, "%s is at %s of timeline %u, which does not descend from timeline %u",
                    n->name, now, n->timeline, timeline);
    else
        strbuf_addf(b, "%s has gone back to %s of timeline %u", n->name,
                    mark && mark->lsn ? lsn_text(mark->lsn, at) : now, n->timeline);
}

void history_describe(const struct view *v, const struct decide_memory *m, int rival,
                      struct strbuf *b)
{
    BUG_ON(rival < 0 || rival >= v->n_nodes);
    const char *name = v->nodes[rival].name;
    const bool announced = view_find(v, m->writer) >= 0;
    const int best =
        best_replica(v, v->nodes[rival].obs.system_identifier, announced ? m->timeline : 0);
    const uint32_t timeline = announced || best < 0 ? m->timeline : v->nodes[best].timeline;
    char at[24];
    describe_rival(v, m, rival, timeline, b);
    if (announced)
        strbuf_addf(b, "; timeline %u is known up to %s", timeline,
                    lsn_text(history_acknowledged(v, m), at));
    if (best >= 0)
        strbuf_addf(b, "; %s has timeline %u up to %s", v->nodes[best].name, timeline,
                    lsn_text(view_position(v, best), at));
    if (!announced && best >= 0)
        strbuf_addf(b, ". To keep that, stop %s and run pg_promote() on %s", name,
                    v->nodes[best].name);
    else if (strcmp(name, m->writer) != 0)
        strbuf_addf(b, ". To keep that, start %s%s", m->writer,
                    best < 0 || v->follows ? "" : " or run tanist failover");
    else if (best >= 0)
        strbuf_adds(b, v->follows ? ". To keep that, let the manager promote a replica"
                                  : ". To keep that, run tanist failover");
    strbuf_addf(b, ". To give it up for the data of %s, run tanist adopt %s", name, name);
}
