#include "advice.h"

#include <stdio.h>
#include <string.h>

#include "last_primary.h"
#include "replication/base/attrs.h"
#include "replication/base/str.h"

/* ---- nodes that are not as they should be ---- */

/* The worst last: what an operator has to see to first. */
static enum advice_id trouble(const struct view_node *n)
{
    switch (n->health.reason) {
    case HEALTH_AUTH:
        return strcmp(n->sqlstate, "42501") == 0 ? ADVICE_RIGHTS : ADVICE_LOGIN;
    case HEALTH_TOO_MANY:
        return ADVICE_FULL;
    case HEALTH_STARTING:
    case HEALTH_STARTING_LONG:
        return ADVICE_STARTING;
    case HEALTH_BROKEN:
        return ADVICE_BROKEN;
    case HEALTH_STALLED:
        return ADVICE_STALLED;
    case HEALTH_DAMAGED:
        return ADVICE_DAMAGED;
    case HEALTH_REFUSED_ONCE:
    case HEALTH_REFUSED:
    case HEALTH_SILENT_ONCE:
    case HEALTH_SILENT:
    case HEALTH_CLOSED:
        return ADVICE_SILENT;
    case HEALTH_NOT_ASKED:
        return ADVICE_WAIT;
    case HEALTH_ANSWERS:
    case HEALTH_REASON_NR:
        break;
    }
    return ADVICE_NONE;
}

static struct advice about(enum advice_id id, int node, int other)
{
    return (struct advice){.id = id, .node = node, .other = other};
}

/* Any of them may be the primary. What only an operator can mend comes before what may pass. */
static struct advice first_trouble(const struct view *v)
{
    static const enum advice_id order[] = {ADVICE_WAIT,    ADVICE_LOGIN,    ADVICE_RIGHTS,
                                           ADVICE_FULL,    ADVICE_BROKEN,   ADVICE_STALLED,
                                           ADVICE_DAMAGED, ADVICE_STARTING, ADVICE_SILENT};
    int silent = 0;
    for (int i = 0; i < v->n_nodes; i++)
        silent += trouble(&v->nodes[i]) == ADVICE_SILENT;
    if (silent == v->n_nodes && silent > 1)
        return about(ADVICE_SILENT_ALL, -1, -1);
    for (size_t k = 0; k < ARRAY_LEN(order); k++)
        for (int i = 0; i < v->n_nodes; i++)
            if (trouble(&v->nodes[i]) == order[k])
                return about(order[k], i, -1);
    return about(ADVICE_NONE, -1, -1);
}

/* ---- no primary is known ---- */

/* Where replica i receives from, or would: false if that is one of ours or not known. */
static bool outside(const struct view *v, int i, struct advice *a)
{
    const struct observation *o = &v->nodes[i].obs;
    const char *host = o->receiver ? o->sender_host : o->primary_conninfo_host;
    const uint16_t port = o->receiver ? o->sender_port : o->primary_conninfo_port;
    if (!host[0] || view_at(v, host, port, -1) >= 0)
        return false;
    *a = about(ADVICE_SENDER, i, -1);
    snprintf(a->address, sizeof(a->address), "%s:%u", host, port);
    return true;
}

/* Everybody answers, and nobody is a primary. */
static struct advice headless(const struct view *v, const struct decide_memory *m)
{
    struct advice a;
    int best = -1;
    bool ours = true;
    if (m->writer[0] && view_find(v, m->writer) < 0) {
        a = about(ADVICE_FORGOTTEN, -1, -1);
        (void)str_copy(a.name, sizeof(a.name), m->writer);
        return a;
    }
    for (int i = 0; i < v->n_nodes; i++) {
        const struct observation *o = &v->nodes[i].obs;
        if (outside(v, i, &a))
            return a;
        ours &= !o->receiver && o->primary_conninfo_host[0] && !o->delayed;
        if (best < 0 || (!v->nodes[i].found && candidate_compare(v, i, best) < 0))
            best = i;
    }
    return about(ours && v->n_nodes > 1 ? ADVICE_HEADLESS : ADVICE_ALL_REPLICAS, best, -1);
}

static struct advice no_primary(const struct advice_facts *f)
{
    const struct view *v = f->view;
    for (int i = 0; i < v->n_nodes && f->mode != FAILOVER_FOLLOW; i++)
        if (v->nodes[i].found && v->nodes[i].health.verdict == HEALTH_OK &&
            v->nodes[i].obs.role == ROLE_PRIMARY &&
            v->nodes[i].obs.system_identifier == decide_common_identifier(v))
            return about(ADVICE_FOUND_PRIMARY, i, -1);
    struct advice a = first_trouble(v);
    /* Of several nodes that do not answer, the one that the replicas follow matters most. */
    const int last = last_primary_find(v, NULL).node;
    if (a.id == ADVICE_SILENT && last >= 0 && trouble(&v->nodes[last]) == ADVICE_SILENT)
        a.node = last;
    return a.id != ADVICE_NONE ? a : headless(f->view, f->memory);
}

static struct advice several(const struct advice_facts *f, enum advice_id id)
{
    int found[2] = {-1, -1}, n = 0;
    for (int i = 0; i < f->view->n_nodes && n < 2; i++)
        if ((f->decision->fenced >> i) & 1)
            found[n++] = i;
    return about(id, found[0], found[1]);
}

/* The first two that do not belong together. */
static struct advice mixed(const struct view *v)
{
    int first = -1;
    for (int i = 0; i < v->n_nodes; i++) {
        if (!v->nodes[i].seen)
            continue;
        if (first < 0)
            first = i;
        else if (v->nodes[i].obs.system_identifier != v->nodes[first].obs.system_identifier)
            return about(ADVICE_MIXED, first, i);
    }
    return about(ADVICE_WAIT, -1, -1);
}

/* ---- the primary is known ---- */

/* Returns the node that an interrupted failover has promoted, if it answers but lacks some of the
 * old primary's WAL; else -1. */
static int target_behind(const struct advice_facts *f)
{
    const int i = view_find(f->view, f->memory->target);
    if (i < 0)
        return -1;
    const struct view_node *n = &f->view->nodes[i];
    return n->health.verdict == HEALTH_OK && view_of_cluster(n, f->memory->system_identifier) &&
                   n->obs.role == ROLE_PRIMARY && n->timeline > f->memory->timeline &&
                   n->obs.flush_lsn < f->memory->writer_lsn
               ? i
               : -1;
}

static struct advice down(const struct advice_facts *f, int w)
{
    const struct view_node *n = &f->view->nodes[w];
    const enum decide_verdict verdict = f->decision->verdict;
    if (n->health.verdict == HEALTH_OK && !view_of_cluster(n, f->memory->system_identifier))
        return about(ADVICE_ANEW, w, -1);
    if (health_down_but_running(&n->health))
        return about(trouble(n), w, -1);
    if (f->starts_primary)
        return about(ADVICE_NODE_COMMAND, w, -1);
    if (verdict == DECIDE_DOWN_PLANNED)
        return about(f->planned == PLANNED_OVER ? ADVICE_RESUMED : ADVICE_PAUSED, w, -1);
    if (verdict == DECIDE_DOWN_MANUAL && f->mode == FAILOVER_FOLLOW)
        return about(ADVICE_FOLLOW, w, -1);
    const int target = target_behind(f);
    if (target >= 0)
        return about(ADVICE_TARGET_BEHIND, w, target);
    for (int i = 0; i < f->view->n_nodes && verdict != DECIDE_DOWN_MANUAL; i++)
        if (f->decision->candidates.reason[i] == CANDIDATE_TIMELINE_UNKNOWN ||
            (f->view->nodes[i].health.verdict == HEALTH_OK && f->view->nodes[i].obs.unread_wal))
            return about(ADVICE_TIMELINE_UNKNOWN, w, i);
    if (verdict == DECIDE_DOWN_QUORUM)
        return about(quorum_yielded(&f->memory->quorum) ? ADVICE_UNPROTECTED : ADVICE_QUORUM, w,
                     -1);
    if (f->decision->candidates.n)
        return about(ADVICE_COMMAND, w, -1);
    const bool demoted = n->health.verdict == HEALTH_OK && n->obs.role == ROLE_REPLICA;
    return about(demoted ? ADVICE_DEMOTED : ADVICE_NO_CANDIDATE, w, -1);
}

/* A silent node needs no operator, because tanist probes it again. */
static struct advice suspect(const struct view *v, int w)
{
    const enum advice_id id = trouble(&v->nodes[w]);
    return about(id == ADVICE_SILENT ? ADVICE_NONE : id, w, -1);
}

/* Returns the advice while clients wait for the synchronous replicas to catch up with the restarted
 * primary w. A primary that was restored to a new timeline gets other advice: tanist records that
 * timeline only after the replicas have caught up, and cannot rewind or copy them from it
 * before. */
static struct advice refilling_advice(const struct advice_facts *f, int w)
{
    const bool restored = w >= 0 && f->view->nodes[w].timeline > f->memory->timeline;
    return about(restored ? ADVICE_RESTORED : ADVICE_REFILLING, w, -1);
}

struct advice advise(const struct advice_facts *f)
{
    const struct decision *d = f->decision;
    const int w = view_find(f->view, f->memory->writer);
    if (f->view->n_nodes == 0)
        return about(f->view->looking ? ADVICE_WAIT : ADVICE_NO_ADDRESS, -1, -1);
    switch (d->verdict) {
    case DECIDE_SUSPECT:
        return w < 0 ? about(ADVICE_NONE, -1, -1) : suspect(f->view, w);
    case DECIDE_DOWN_VETOED:
        return about(ADVICE_CUT_OFF, w, -1);
    case DECIDE_DOWN_MANUAL:
    case DECIDE_DOWN_PLANNED:
    case DECIDE_DOWN_QUORUM:
    case DECIDE_DOWN_STARTING:
    case DECIDE_DOWN_NO_CANDIDATE:
        return down(f, w);
    case DECIDE_DEMOTED:
        return about(ADVICE_DEMOTED, w, -1);
    case DECIDE_NOT_LEADER:
        return about(ADVICE_NOT_LEADER, -1, -1);
    case DECIDE_REFILLING:
        return refilling_advice(f, w);
    case DECIDE_NONE:
        return w < 0 ? no_primary(f) : about(trouble(&f->view->nodes[w]), w, -1);
    case DECIDE_MANY:
        return several(f, ADVICE_SEVERAL);
    case DECIDE_MIXED:
        return mixed(f->view);
    case DECIDE_FENCED:
        return several(f, ADVICE_OLD);
    case DECIDE_SUPERSEDED:
        return about(ADVICE_SUPERSEDED, w, w < 0 ? -1 : decide_superseder(f->view, w));
    case DECIDE_TILT:
        return about(ADVICE_CLOCK_JUMP, -1, -1);
    case DECIDE_STEADY:
    case DECIDE_DISCOVERED:
    case DECIDE_SUCCEEDED:
    case DECIDE_FAILOVER:
    case DECIDE_DOWN_TOO_SOON:
    case DECIDE_NO_AUTHORITY:
    case DECIDE_CONFLICT:
    case DECIDE_NR:
        break;
    }
    return about(ADVICE_NONE, -1, -1);
}

/* ---- words ---- */

/* $1 is the node, $2 the other one, $@ the address, $! the name of a node that is not in the view. */
static const struct {
    const char *name, *text;
} advices[ADVICE_NR] = {
    [ADVICE_NONE] = {"none", ""},
    [ADVICE_WAIT] = {"wait", "not every node has answered yet: wait a moment"},
    [ADVICE_SILENT_ALL] = {"silent-all",
                           "no node answers: check that PostgreSQL runs, and host and port in the "
                           "configuration"},
    [ADVICE_SILENT] =
        {"silent",
         "$1 does not answer and may be the primary: start it, or correct its host and port"},
    [ADVICE_LOGIN] =
        {"login",
         "$1 runs but does not let tanist log in: check monitor (role, password, database) and "
         "pg_hba.conf there"},
    [ADVICE_RIGHTS] = {"rights", "$1 runs but tanist lacks privileges: grant pg_monitor to the "
                                 "role of monitor (tanist check --live names what it lacks)"},
    [ADVICE_FULL] =
        {"full",
         "$1 runs but has no free connection for tanist: let its role use the reserved ones"},
    [ADVICE_STARTING] = {"starting", "$1 is starting up or shutting down: wait, or check its log"},
    [ADVICE_BROKEN] =
        {"broken",
         "$1 answers, but not as PostgreSQL should: check its host and port, and tanist events"},
    [ADVICE_ANEW] =
        {"anew",
         "$1 has another system identifier than before (pg_upgrade, initdb): if that was done on "
         "purpose, run tanist adopt $1"},
    [ADVICE_FORGOTTEN] =
        {"forgotten", "the last primary was $!, which is not in the configuration: add it again"},
    [ADVICE_SENDER] = {"sender",
                       "$1 is a replica of $@, which is not in the configuration: add that node"},
    [ADVICE_ALL_REPLICAS] = {"all-replicas",
                             "every node is a replica: add their primary to the configuration"},
    [ADVICE_NO_ADDRESS] = {"no-address",
                           "no node was found: check that the host name has addresses"},
    [ADVICE_FOUND_PRIMARY] = {"found-primary", "$1 is a primary, but was found by a name: give it "
                                               "a section of its own, or set mode = follow"},
    [ADVICE_HEADLESS] = {"headless",
                         "every node is a replica of another one here, and none is a primary: run "
                         "pg_promote() on $1, which has the most WAL"},
    [ADVICE_SEVERAL] =
        {"several",
         "$1 and $2 are both primaries, and nothing shows which one is right: compare their "
         "data before you change either"},
    [ADVICE_MIXED] =
        {"mixed", "$1 and $2 belong to different clusters: leave in the configuration what belongs "
                  "together"},
    [ADVICE_OLD] = {"old",
                    "$1 is a primary, but another node was promoted after it: start that one"},
    [ADVICE_CUT_OFF] = {"cut-off",
                        "$1 serves but does not answer tanist: repair the network between them"},
    [ADVICE_PAUSED] = {"paused",
                       "$1 is away while everything is paused: start it, then run tanist resume"},
    [ADVICE_RESUMED] = {"resumed",
                        "$1 is not back yet after a pause: it gets a moment before a failover"},
    [ADVICE_COMMAND] = {"command",
                        "$1 is down: start it, or see what tanist failover --dry-run says"},
    [ADVICE_FOLLOW] = {"follow", "$1 is down: the manager of the cluster decides what follows"},
    [ADVICE_QUORUM] = {"quorum", "$1 is down: start it, or the replicas of its quorum"},
    [ADVICE_UNPROTECTED] = {"unprotected",
                            "$1 is down and may have commits that no replica has: start it"},
    [ADVICE_NO_CANDIDATE] = {"no-candidate", "$1 is down and no replica can take over: start it"},
    [ADVICE_TIMELINE_UNKNOWN] =
        {"timeline-unknown", "$1 is down, and $2 has not shown its timeline: start $1, or wait "
                             "until $2 has replayed its WAL and then run CHECKPOINT twice there"},
    [ADVICE_NODE_COMMAND] =
        {"node-command",
         "$1 is down and node_command starts it: wait, unless its error says otherwise"},
    [ADVICE_DEMOTED] =
        {"demoted",
         "$1 was the primary and is a replica now: check that the present primary is in the "
         "configuration, or see what tanist failover --dry-run says"},
    [ADVICE_NOT_LEADER] = {"not-leader",
                           "Patroni does not confirm the primary as its leader: see patronictl "
                           "list, and check that Patroni runs on every node"},
    [ADVICE_REFILLING] =
        {"refilling",
         "$1 has stopped or was restarted: clients wait until it is replaced, or its synchronous "
         "replicas have caught up"},
    [ADVICE_RESTORED] = {"restored",
                         "$1 was restored to a new timeline: clients wait until its synchronous "
                         "replicas have caught up. If one of these needs a rewind or a new copy, "
                         "run tanist adopt $1 first"},
    [ADVICE_TARGET_BEHIND] = {"target-behind",
                              "$1 is down, and $2 was promoted but lacks more of its WAL than "
                              "failover_max_lag: see what tanist adopt $2 --dry-run says"},
    [ADVICE_STALLED] = {"stalled", "$1 runs but cannot commit: check its storage"},
    [ADVICE_DAMAGED] = {"damaged",
                        "$1 runs but has lost database files: check its storage, or see what "
                        "tanist failover --dry-run says"},
    [ADVICE_SUPERSEDED] =
        {"superseded", "$2 is on a newer timeline than $1: wait for the manager of the cluster, or "
                       "remove $2 from the configuration if it has left the cluster"},
    [ADVICE_CLOCK_JUMP] = {"tilt", "the clock jumped: wait some seconds"},
};

void advice_text(const struct view *v, const struct advice *a, char *out, size_t cap)
{
    struct strbuf b;
    strbuf_init(&b, out, cap);
    for (const char *p = advices[a->id].text; *p; p++) {
        const int node = *p == '$' && p[1] == '1' ? a->node : a->other;
        if (*p != '$')
            strbuf_addf(&b, "%c", *p);
        else if (*++p == '@' || *p == '!')
            strbuf_adds(&b, *p == '@' ? a->address : a->name);
        else
            strbuf_adds(&b, node >= 0 ? v->nodes[node].name : "another node");
    }
}

const char *advice_name(enum advice_id id)
{
    return (unsigned)id < ADVICE_NR ? advices[id].name : "invalid";
}
