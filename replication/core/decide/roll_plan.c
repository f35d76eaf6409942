#include "roll_plan.h"

#include <string.h>

#include "candidate.h"
#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"

static const char *const limit_names[OBSERVE_LIMITS] = {
    "max_connections", "max_worker_processes", "max_wal_senders", "max_prepared_transactions",
    "max_locks_per_transaction"};

EMBED_SQL(ROLL_LIMITS_SQL, SQL_FILE("roll_limits"));

void roll_plan_parse_limits(const char *text, struct roll_limits *out)
{
    *out = (struct roll_limits){0};
    for (int k = 0; k < OBSERVE_LIMITS; k++) {
        char word[12];
        uint64_t value = 0;
        const size_t n = strcspn(text, " ");
        if (n >= sizeof(word))
            return;
        (void)str_copy(word, n + 1, text);
        if (!str_to_u64(word, &value) || value > INT32_MAX)
            return;
        out->next[k] = (uint32_t)value;
        text += n + (text[n] == ' ');
    }
    out->known = !*text;
}

bool roll_plan_outgrown(const struct view_node *n)
{
    return n->outgrown && n->obs.replay_paused;
}

static const uint32_t *now_of(const struct roll_facts *f, int i)
{
    return f->view->nodes[i].obs.limits;
}

static const uint32_t *next_of(const struct roll_facts *f, int i)
{
    return f->limits[i].known ? f->limits[i].next : now_of(f, i);
}

/* Returns the first limit in which a is below b, or -1. */
static int below(const uint32_t *a, const uint32_t *b)
{
    for (int k = 0; k < OBSERVE_LIMITS; k++)
        if (a[k] < b[k])
            return k;
    return -1;
}

bool roll_plan_limit_is_pending(const struct observation *o)
{
    for (int k = 0; k < OBSERVE_LIMITS; k++)
        if (strstr(o->pending_restart, limit_names[k]))
            return true;
    return strstr(o->pending_restart, OBSERVE_LIST_CUT) != NULL;
}

static int check_node(const struct roll_facts *f, int i, struct err *e)
{
    const struct view_node *n = &f->view->nodes[i], *primary = &f->view->nodes[f->primary];
    if (!n->seen || n->health.verdict != HEALTH_OK)
        return err_set(e, ERR_REFUSED, "%s does not answer: start it, or drain it to leave it out",
                       n->name);
    if (f->limits[i].unanswered)
        return err_set(e, ERR_REFUSED, "%s has not told its new settings: run the roll again",
                       n->name);
    if (!f->limits[i].known && roll_plan_limit_is_pending(&n->obs))
        return err_set(e, ERR_REFUSED,
                       "the new settings of %s cannot be read: grant the monitoring role SELECT on "
                       "pg_file_settings and EXECUTE on pg_show_all_file_settings",
                       n->name);
    if (i == f->primary)
        return 0;
    if (n->obs.role != ROLE_REPLICA || !view_of_cluster(n, primary->obs.system_identifier))
        return err_set(e, ERR_REFUSED, "%s is no replica of %s: make it one first", n->name,
                       primary->name);
    if (!n->obs.delayed && !roll_plan_outgrown(n) && (!n->obs.streaming || n->obs.replay_paused))
        return err_set(e, ERR_REFUSED, "%s %s first", n->name,
                       n->obs.replay_paused ? "has paused its replay: resume it"
                                            : "does not stream: see its log, and repair it");
    const int k = below(next_of(f, i), next_of(f, f->primary));
    if (k >= 0)
        return err_set(e, ERR_REFUSED,
                       "%s would be %u on the primary %s but %u on %s, which could not replay: set "
                       "it on every node",
                       limit_names[k], next_of(f, f->primary)[k], primary->name, next_of(f, i)[k],
                       n->name);
    return 0;
}

/* The replicas that could confirm the commits of `primary`. */
static uint64_t members_of(const struct roll_facts *f, uint64_t replicas, int primary)
{
    uint64_t members = replicas & ~BIT(primary) & quorum_allowed(f->view, f->quorum, primary);
    for (int i = 0; i < f->view->n_nodes; i++) {
        const struct view_node *n = &f->view->nodes[i];
        if (!n->promotable || n->drained || n->obs.delayed)
            members &= ~BIT(i);
    }
    return members;
}

static int check_quorum(const struct roll_facts *f, uint64_t replicas, struct roll_plan *p,
                        struct err *e)
{
    const uint64_t members = f->quorum->k ? members_of(f, replicas, f->primary) : 0;
    const int n = __builtin_popcountll(members);
    p->counted = members && n >= f->quorum->k;
    p->min_members = n > f->quorum->k ? f->quorum->k + 1 : 0;
    /* A quorum that is short of members keeps drained ones. */
    if (n < f->quorum->k)
        p->needed = replicas & quorum_allowed(f->view, f->quorum, f->primary);
    else if (n == f->quorum->k)
        p->needed = members;
    if (!p->needed || quorum_yield_after(f->view, f->quorum, f->primary))
        return 0;
    return err_set(e, ERR_REFUSED,
                   "commits would wait while %s restarts, because the quorum has no replica to "
                   "spare: add a replica, or set quorum_yield, or synchronous = off for the roll",
                   f->view->nodes[__builtin_ctzll(p->needed)].name);
}

/* All others have to follow the new primary, and its quorum has to do without the old one for a moment. */
static bool may_take_over(const struct roll_facts *f, uint64_t replicas, int i)
{
    const struct view_node *n = &f->view->nodes[i];
    if (!n->promotable || n->drained || n->obs.delayed || n->obs.no_promote ||
        n->obs.no_alter_system || n->sorts_otherwise || view_is_remote(f->view, f->primary, i))
        return false;
    return below(next_of(f, f->primary), next_of(f, i)) < 0 &&
           __builtin_popcountll(members_of(f, replicas, i)) >= f->quorum->k;
}

static int choose_target(const struct roll_facts *f, uint64_t replicas)
{
    const struct view_node *nodes = f->view->nodes;
    int best = -1;
    if (below(next_of(f, f->primary), now_of(f, f->primary)) >= 0 ||
        nodes[f->primary].obs.no_alter_system)
        return -1;
    for (int i = 0; i < f->view->n_nodes; i++)
        if ((replicas & BIT(i)) && may_take_over(f, replicas, i) &&
            (best < 0 || candidate_compare_merit(&nodes[i], &nodes[best]) < 0))
            best = i;
    return best;
}

static void choose_order(const struct roll_facts *f, uint64_t replicas, struct roll_plan *p)
{
    const struct view *v = f->view;
    p->target = f->no_switchover ? -1 : choose_target(f, replicas);
    p->order = p->target >= 0 ? ROLL_SWITCHOVER : ROLL_PRIMARY_LAST;
    for (int i = 0; i < v->n_nodes; i++)
        if ((replicas & BIT(i)) && below(next_of(f, i), now_of(f, f->primary)) >= 0)
            p->order = ROLL_PRIMARY_FIRST;
    BUG_ON(p->order == ROLL_PRIMARY_FIRST && p->target >= 0);
    if (p->order == ROLL_PRIMARY_FIRST)
        p->nodes[p->n++] = f->primary;
    for (int i = 0; i < v->n_nodes; i++) {
        if (!(replicas & BIT(i)))
            continue;
        if (v->nodes[i].obs.delayed && below(next_of(f, i), now_of(f, i)) >= 0) {
            p->too_late |= BIT(i);
            continue;
        }
        p->nodes[p->n++] = i;
        if (p->order == ROLL_PRIMARY_FIRST && below(now_of(f, i), next_of(f, f->primary)) >= 0)
            p->pausing |= BIT(i);
    }
    if (p->order != ROLL_PRIMARY_FIRST)
        p->nodes[p->n++] = f->primary;
}

/* Before PostgreSQL 14 a replica shuts down in place of a pause. It has not recorded the primary's
 * lower limit by then, so it does not start with its new settings either. */
static int check_primary_first(const struct roll_facts *f, uint64_t replicas, struct err *e)
{
    enum { PAUSES_SINCE = 140000 };
    for (int i = 0; i < f->view->n_nodes; i++) {
        const struct view_node *n = &f->view->nodes[i];
        const int k = below(now_of(f, i), next_of(f, f->primary));
        if ((replicas & BIT(i)) && k >= 0 && n->obs.server_version_num < PAUSES_SINCE)
            return err_set(e, ERR_REFUSED,
                           "%s would shut down on PostgreSQL 13, because %s rises and another "
                           "limit falls: raise in one roll, and lower in a second one",
                           n->name, limit_names[k]);
    }
    return 0;
}

/* A replica that has paused at a higher limit needs its restart to go on. */
static bool keeps_up(const struct view_node *n)
{
    return n->health.verdict == HEALTH_OK && (roll_plan_outgrown(n) || n->obs.delayed ||
                                              (n->obs.streaming && n->lag_class == READ_OK));
}

int roll_plan_make(const struct roll_facts *f, struct roll_plan *out, struct err *e)
{
    const struct view *v = f->view;
    uint64_t replicas = 0;
    BUG_ON(f->primary < 0 || f->primary >= v->n_nodes);
    *out = (struct roll_plan){.primary = f->primary, .target = -1};
    if (check_node(f, f->primary, e) != 0)
        return e->code;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (i == f->primary || n->found)
            continue;
        if (n->drained && n->health.verdict != HEALTH_OK)
            out->absent |= BIT(i);
        else if (view_is_remote(v, f->primary, i) && !keeps_up(n))
            out->remote |= BIT(i);
        else if (check_node(f, i, e) != 0)
            return e->code;
        else
            replicas |= BIT(i);
    }
    if (check_quorum(f, replicas, out, e) != 0)
        return e->code;
    choose_order(f, replicas, out);
    return out->order == ROLL_PRIMARY_FIRST ? check_primary_first(f, replicas, e) : 0;
}

/* ---- text ---- */

static void add_changes(const struct roll_facts *f, int i, struct strbuf *b)
{
    const char *pending = f->view->nodes[i].obs.pending_restart;
    if (*pending)
        strbuf_addf(b, "; pending_restart: %s", pending);
    for (int k = 0; k < OBSERVE_LIMITS; k++)
        if (next_of(f, i)[k] != now_of(f, i)[k])
            strbuf_addf(b, "; %s goes from %u to %u", limit_names[k], now_of(f, i)[k],
                        next_of(f, i)[k]);
}

static void add_notes(const struct view *v, uint64_t nodes, const char *note, struct strbuf *b)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (nodes & BIT(i))
            strbuf_addf(b, "%s %s\n", v->nodes[i].name, note);
}

void roll_plan_text(const struct roll_facts *f, const struct roll_plan *p, struct strbuf *b)
{
    const struct view *v = f->view;
    for (int at = 0; at < p->n; at++) {
        const int i = p->nodes[at];
        const char *name = v->nodes[i].name;
        strbuf_addf(b, "%d. ", at + 1);
        if (i != p->primary)
            strbuf_addf(b, "%s the replica %s",
                        v->nodes[i].drained ? "restart" : "drain and restart", name);
        else if (p->order == ROLL_SWITCHOVER)
            strbuf_addf(b, "switch over to %s, and restart %s as a replica",
                        v->nodes[p->target].name, name);
        else
            strbuf_addf(b, "restart the primary %s while writes are held", name);
        add_changes(f, i, b);
        strbuf_addc(b, '\n');
    }
    if (p->order == ROLL_PRIMARY_FIRST)
        strbuf_adds(b, "no switchover: a replica can start with a lower limit only after the "
                       "primary has\n");
    else if (f->no_switchover)
        strbuf_addf(b, "no switchover: %s\n", f->no_switchover);
    else if (p->order == ROLL_PRIMARY_LAST && p->n > 1)
        strbuf_adds(b,
                    "no switchover: no replica may take over with its new limits and a quorum\n");
    add_notes(v, p->pausing,
              "cannot replay or be promoted until its restart, because one limit rises and another "
              "falls. Two rolls avoid that: raise first, then lower",
              b);
    add_notes(
        v, p->needed,
        "is needed for the quorum: during its restart commits wait for quorum_yield, and then "
        "are unprotected",
        b);
    add_notes(v, p->absent, "is left out: it is drained and does not answer", b);
    add_notes(v, p->remote,
              "is left out: it is at a standby site, and lags or does not answer. Roll again later",
              b);
    add_notes(v, p->too_late,
              "is left out: it is delayed. Restart it when it has replayed the lower limit", b);
}
