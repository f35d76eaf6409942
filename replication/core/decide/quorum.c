#include "quorum.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "replication/base/str.h"
#include "rejoin.h"

static const uint64_t SECRET_MASK = UINT64_C(0xffffffffffff);
/* After a longer pause between two looks it is not known whether commits have waited all the time. */
static const usec_t LOOK_GAP = 2 * USEC_PER_SEC;

void quorum_policy_default(struct quorum_policy *p)
{
    *p = (struct quorum_policy){
        .away_after = 2 * USEC_PER_SEC,
        .settle = 500 * USEC_PER_MS,
        .max_lag = UINT64_C(16) << 20,
    };
}

static int count(uint64_t bits)
{
    int n = 0;
    for (; bits; bits &= bits - 1)
        n++;
    return n;
}

void quorum_name(uint64_t secret, const char *node, char out[QUORUM_NAME_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, QUORUM_NAME_MAX);
    strbuf_addf(&b, "tanist_%012llx_%08x", (unsigned long long)(secret & SECRET_MASK),
                (unsigned)fnv32(slice_of(node)));
    BUG_ON(b.truncated);
}

void quorum_text(uint64_t secret, const struct quorum_config *c, char out[QUORUM_TEXT_MAX])
{
    char name[QUORUM_NAME_MAX];
    struct strbuf b;
    strbuf_init(&b, out, QUORUM_TEXT_MAX);
    if (c->k == 0)
        return;
    strbuf_addf(&b, "ANY %d (", c->k);
    for (int i = 0; i < c->n; i++) {
        quorum_name(secret, c->members[i], name);
        strbuf_addf(&b, "%s%s", i ? ", " : "", name);
    }
    strbuf_addc(&b, ')');
    BUG_ON(b.truncated);
}

bool quorum_text_is_ours(const char *names)
{
    BUG_ON(!names);
    int from = 0, to = 0;
    (void)sscanf(names, "ANY %*[0-9] (tanist_%n%*12[0-9a-f]_%*8[0-9a-f]%n", &from, &to);
    return to - from == 12 + 1 + 8;
}

const struct quorum_config *quorum_newest(const struct quorum_record *r)
{
    return r->n ? &r->c[r->n - 1] : NULL;
}

static bool is_yielded(const struct quorum_config *c)
{
    return c->k == 0 && c->n > 0;
}

bool quorum_yielded(const struct quorum_record *r)
{
    return r->n > 0 && is_yielded(&r->c[0]);
}

uint64_t quorum_allowed(const struct view *v, const struct quorum_policy *p, int primary)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    /* Only site 0 can have several zones. */
    const bool other_zone = p->other_zone && v->nodes[primary].site == 0;
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (i != primary && !v->nodes[i].found && !view_is_remote(v, primary, i) &&
            (!other_zone || strcmp(v->nodes[i].zone, v->nodes[primary].zone) != 0))
            bits |= BIT(i);
    return bits;
}

static bool may_confirm(const struct view_node *n)
{
    return n->promotable && !n->found && !n->drained && !n->obs.delayed;
}

uint64_t quorum_eligible(const struct view *v, const struct quorum_policy *p, int primary)
{
    uint64_t bits = quorum_allowed(v, p, primary);
    for (int i = 0; i < v->n_nodes; i++)
        if (!may_confirm(&v->nodes[i]))
            bits &= ~BIT(i);
    return bits;
}

usec_t quorum_yield_after(const struct view *v, const struct quorum_policy *p, int primary)
{
    uint64_t replicas = quorum_eligible(v, p, primary);
    /* A roll drains a replica only for its restart. */
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].rolling && v->nodes[i].promotable && !v->nodes[i].obs.delayed)
            replicas |= BIT(i) & quorum_allowed(v, p, primary);
    return count(replicas) > p->k && p->spare_forbids_yield ? 0 : p->yield_after;
}

uint64_t quorum_members(const struct quorum_config *c, const struct view *v)
{
    uint64_t bits = 0;
    for (int i = 0; i < c->n; i++) {
        const int node = view_find(v, c->members[i]);
        if (node >= 0)
            bits |= BIT(node);
    }
    return bits;
}

int quorum_needed(const struct quorum_config *c)
{
    return c->n - c->k + 1;
}

bool quorum_revoked(const struct quorum_record *r, const struct view *v, uint64_t revoked)
{
    for (int i = 0; i < r->n; i++) {
        const struct quorum_config *c = &r->c[i];
        if (c->k == 0 || count(quorum_members(c, v) & revoked) < quorum_needed(c))
            return false;
    }
    return r->n > 0;
}

/* The walsender that serves node i's receiver under its name, or NULL. What a node has beyond the writer's history confirms
 * nothing, however far it is. */
static const struct observe_peer *peer_of(const struct quorum_record *r, const struct view *v,
                                          int writer, int i)
{
    char name[QUORUM_NAME_MAX];
    if (writer < 0 || v->peers_of != writer || rejoin_need(v, i) == REJOIN_REWIND)
        return NULL;
    quorum_name(r->secret, v->nodes[i].name, name);
    return quorum_senders_find(&v->peers, name);
}

static int flushed(const struct quorum_record *r, const struct quorum_look *l,
                   const struct quorum_config *c, lsn_t lsn)
{
    const uint64_t members = quorum_members(c, l->view);
    int n = 0;
    for (int i = 0; i < l->view->n_nodes; i++) {
        const struct observe_peer *p = members & BIT(i) ? peer_of(r, l->view, l->writer, i) : NULL;
        n += p && p->flush_lsn >= lsn;
    }
    return n;
}

bool quorum_covered(const struct quorum_record *r, const struct view *v, int writer, lsn_t lsn)
{
    const struct quorum_config *c = quorum_newest(r);
    const struct quorum_look l = {.view = v, .writer = writer};
    return c && c->k > 0 && flushed(r, &l, c, lsn) >= c->k;
}

/* ---- which configuration should be ---- */

static bool suitable(const struct view_node *n)
{
    return may_confirm(n) && view_may(n, MARK_QUORUM);
}

static void add_members(struct quorum_config *c, const struct view *v, uint64_t bits)
{
    for (int i = 0; i < v->n_nodes && c->n < QUORUM_MEMBERS_MAX; i++)
        if (bits & BIT(i))
            (void)str_copy(c->members[c->n++], TOPO_NAME_MAX, v->nodes[i].name);
}

static uint64_t suitable_nodes(const struct view *v)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (suitable(&v->nodes[i]))
            bits |= BIT(i);
    return bits;
}

/* Adds nodes of `spare` to `members` until there are k. */
static uint64_t fill_members(uint64_t members, int k, uint64_t spare)
{
    for (int i = 0; i < TOPO_NODES_MAX && count(members) < k; i++)
        members |= spare & BIT(i);
    return members;
}

void quorum_after(const struct view *v, const struct quorum_policy *p, int node, uint64_t ready,
                  struct quorum_record *out)
{
    const uint64_t allowed = quorum_allowed(v, p, node), good = allowed & suitable_nodes(v);
    /* Too few: the others are named as well, and commits wait until one of them is back. */
    const uint64_t members = fill_members(fill_members(ready & good, p->k, good), p->k, allowed);
    out->n = 2;
    out->c[0] = (struct quorum_config){0};
    out->c[1] = (struct quorum_config){.k = p->k};
    add_members(&out->c[1], v, members);
    /* A standby site may have fewer nodes than that. */
    if (out->c[1].n < p->k && p->yield_after)
        out->n = 1;
}

static bool same(const struct quorum_config *a, const struct quorum_config *b)
{
    if (a->k != b->k || a->n != b->n)
        return false;
    for (int i = 0; i < a->n; i++)
        if (strcmp(a->members[i], b->members[i]) != 0)
            return false;
    return true;
}

static bool has_replayed_own_wal(const struct view_node *n, uint32_t timeline)
{
    return n->health.verdict == HEALTH_OK && n->obs.role == ROLE_REPLICA && !n->obs.unread_wal &&
           n->timeline == timeline && view_may(n, MARK_CATCH_UP);
}

bool quorum_of_demoted(const struct quorum_record *r, const struct view *v, int primary,
                       uint32_t timeline, lsn_t known, struct quorum_record *out)
{
    BUG_ON(primary < 0 || primary >= v->n_nodes);
    const struct observation *old = &v->nodes[primary].obs;
    if (!has_replayed_own_wal(&v->nodes[primary], timeline) || old->receiver ||
        old->replay_lsn < known)
        return false;
    uint64_t level = view_ready(v, primary) & ~view_remote(v, primary);
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!has_replayed_own_wal(n, timeline) || n->obs.replay_lsn != old->replay_lsn ||
            !view_of_cluster(n, old->system_identifier))
            level &= ~BIT(i);
    }
    *out = (struct quorum_record){.secret = r->secret, .n = 1};
    add_members(&out->c[0], v, level);
    out->c[0].k = out->c[0].n;
    return level && (r->n != 1 || !same(&r->c[0], &out->c[0]));
}

static uint64_t unseen_nodes(const struct view *v)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        bits |= v->nodes[i].seen ? 0 : BIT(i);
    return bits;
}

/* Members that stay and replicas that may join; fewer than k: the old members stay, and if there were none, nothing is
 * formed (k = 0). A member that the policy forbids is replaced even by a node that is away. */
static void desire(const struct quorum_record *r, struct quorum_watch *w,
                   const struct quorum_look *l, struct quorum_config *out)
{
    const struct view *v = l->view;
    const lsn_t at = v->nodes[l->writer].obs.flush_lsn;
    const struct quorum_config *c = quorum_newest(r);
    BUG_ON(!c);
    const int k = l->policy->k;
    const uint64_t allowed = quorum_allowed(v, l->policy, l->writer);
    const uint64_t good = allowed & suitable_nodes(v);
    /* The members of a quorum that has yielded are awaited again if yielding is switched off. */
    const bool yields = quorum_yield_after(v, l->policy, l->writer) != 0;
    const bool awaited = c->k || !yields;
    const uint64_t old = awaited ? quorum_members(c, v) & ~BIT(l->writer) : 0;
    uint64_t members = 0, silent = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct observe_peer *p = i == l->writer ? NULL : peer_of(r, v, l->writer, i);
        if (p)
            w->away_since[i] = 0;
        else if (!w->away_since[i])
            w->away_since[i] = l->now;
        if (!(good & BIT(i)))
            continue;
        if (quorum_senders_are_silent(&w->senders[i], &v->nodes[l->writer],
                                      l->policy->away_after)) {
            silent |= BIT(i);
            continue;
        }
        const bool stays =
            (old & BIT(i)) && (p || l->now - w->away_since[i] < l->policy->away_after);
        /* A replica that hangs keeps its walsender for long, so it must show progress. */
        const bool joins = p && w->senders[i].responsive &&
                           p->flush_lsn + l->policy->max_lag >= at &&
                           p->flush_lsn >= w->yielded_lsn;
        if (stays || joins)
            members |= BIT(i);
    }
    /* If the primary itself has paused, any of the silent members may be the first to go on. */
    if (count(members) < k)
        members |= old & silent;
    members = fill_members(members, k, old & allowed);
    /* Commits wait for names of tanist's that the record lacks, and only a recorded quorum can yield. Without etcd, they may be those
     * of another tanist, which has promoted a replica that this one has never reached. */
    const bool unrecorded = !c->n && yields && (l->term || !(good & unseen_nodes(v))) &&
                            quorum_text_is_ours(v->nodes[l->writer].obs.synchronous_standby_names);
    if ((old & ~allowed) || unrecorded)
        members = fill_members(fill_members(members, k, good), k, allowed);
    *out = (struct quorum_config){.k = k};
    add_members(out, v, members);
    if (out->n < out->k)
        *out = (struct quorum_config){0};
}

static uint64_t unnamed(const struct quorum_record *r, const struct quorum_look *l)
{
    const struct view *v = l->view;
    const struct quorum_config *c = quorum_newest(r);
    const uint64_t members = c ? quorum_members(c, v) : 0;
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        /* A paused replica keeps its WAL receiver, so it cannot take a name before it resumes. */
        if (n->obs.replay_paused || view_is_remote(v, l->writer, i))
            continue;
        /* A member that streams from another replica confirms nothing: it is pointed at the writer again. */
        if (i != l->writer && n->seen && n->health.verdict == HEALTH_OK &&
            n->obs.role == ROLE_REPLICA && n->obs.streaming &&
            (view_upstream(v, i) == l->writer || (members & BIT(i))) && suitable(n) &&
            rejoin_need(v, i) != REJOIN_REWIND && !peer_of(r, v, l->writer, i))
            bits |= BIT(i);
    }
    return bits;
}

/* ---- steps ---- */

static bool recorded(const struct quorum_record *r, const char *text)
{
    char mine[QUORUM_TEXT_MAX];
    for (int i = 0; i < r->n; i++) {
        if (r->c[i].k == 0) /* Under an open one anything may have been in force. */
            return true;
        quorum_text(r->secret, &r->c[i], mine);
        if (!strcmp(mine, text))
            return true;
    }
    return false;
}

static bool in_force(const struct quorum_record *r, const struct observation *o)
{
    char mine[QUORUM_TEXT_MAX];
    quorum_text(r->secret, quorum_newest(r), mine);
    return !strcmp(mine, o->synchronous_standby_names);
}

static void change(struct quorum_step *out, const struct quorum_record *r,
                   enum quorum_reason reason)
{
    out->record = *r;
    out->what = QUORUM_JOURNAL;
    out->reason = reason;
}

static bool writer_ready(const struct quorum_look *l)
{
    const struct view *v = l->view;
    return l->writer >= 0 && v->peers_of == l->writer &&
           v->nodes[l->writer].health.verdict == HEALTH_OK && v->nodes[l->writer].seen;
}

static bool has_open(const struct quorum_record *r)
{
    for (int i = 0; i < r->n; i++)
        if (r->c[i].k == 0)
            return true;
    return false;
}

/* The newest names are what the writer uses; the older ones may be forgotten when all is covered. */
static void settle(const struct quorum_record *r, struct quorum_watch *w,
                   const struct quorum_look *l, struct quorum_step *out)
{
    const struct observation *o = &l->view->nodes[l->writer].obs;
    if (r->n < 2)
        return;
    if (!w->sure && has_open(r)) {
        out->what = QUORUM_CONFIRM;
        out->reason = QUORUM_CHANGING;
        return;
    }
    if (o->sent_at < w->in_force_since + l->policy->settle)
        return;
    /* The goal stays fixed: distant members never have the newest position of a busy primary. */
    if (w->goal_since != w->in_force_since) {
        w->goal_since = w->in_force_since;
        w->goal = o->flush_lsn;
    }
    if (!quorum_covered(r, l->view, l->writer, w->goal))
        return;
    change(out, r, QUORUM_OK);
    out->record.c[0] = r->c[r->n - 1];
    out->record.n = 1;
}

/* The highest position that k members of c have flushed; 0 if too few stream. */
static lsn_t confirmed_lsn(const struct quorum_record *r, const struct quorum_look *l,
                           const struct quorum_config *c)
{
    const uint64_t members = quorum_members(c, l->view);
    lsn_t best = 0;
    for (int i = 0; i < l->view->n_nodes; i++) {
        const struct observe_peer *p = members & BIT(i) ? peer_of(r, l->view, l->writer, i) : NULL;
        if (p && p->flush_lsn > best && flushed(r, l, c, p->flush_lsn) >= c->k)
            best = p->flush_lsn;
    }
    return best;
}

/* Progress counts, not connections: the walsender of a replica that hangs or is cut off stays until wal_sender_timeout. */
static bool yield_is_due(const struct quorum_record *r, struct quorum_watch *w,
                         const struct quorum_look *l)
{
    const struct view_node *n = &l->view->nodes[l->writer];
    const struct quorum_config *c = quorum_newest(r);
    BUG_ON(!c);
    const usec_t after = quorum_yield_after(l->view, l->policy, l->writer);
    const bool wanted = c->k && after;
    const lsn_t confirmed = wanted ? confirmed_lsn(r, l, c) : 0;
    if (!wanted || (confirmed && confirmed >= n->obs.flush_lsn)) {
        w->waiting_since = 0;
        return false;
    }
    if (!w->waiting_since || confirmed > w->confirmed || l->now - w->waiting_seen > LOOK_GAP) {
        w->waiting_since = n->obs.received_at;
        w->confirmed = confirmed;
    }
    w->waiting_seen = l->now;
    /* Only full probes bring the walsenders. */
    return n->clock_asked - w->waiting_since >= after;
}

static void add_config(const struct quorum_record *r, const struct quorum_config *c,
                       struct quorum_step *out)
{
    change(out, r, QUORUM_CHANGING);
    /* One change after the other and none of them settled: an open one stands for all, which is the most careful. */
    if (r->n == QUORUM_CONFIGS_MAX) {
        if (!quorum_yielded(r))
            out->record.c[0] = (struct quorum_config){0};
        out->record.n = 1;
    }
    out->record.c[out->record.n++] = *c;
}

static void record_yield(const struct quorum_record *r, struct quorum_step *out)
{
    change(out, r, QUORUM_YIELDED);
    out->record.c[0] = r->c[r->n - 1];
    out->record.c[0].k = 0;
    out->record.n = 1;
}

static void update_watch(const struct quorum_record *r, struct quorum_watch *w,
                         const struct quorum_look *l)
{
    /* What was seen of another writer, or before another member led, says nothing. */
    if (w->secret != r->secret || w->term != l->term) {
        w->secret = r->secret;
        w->term = l->term;
        w->in_force_since = w->waiting_since = 0;
        w->yielded_lsn = 0;
        w->sure = false;
        memset(w->senders, 0, sizeof(w->senders));
    }
    for (int i = 0; i < l->view->n_nodes; i++) {
        char name[QUORUM_NAME_MAX];
        quorum_name(r->secret, l->view->nodes[i].name, name);
        quorum_senders_update(&w->senders[i], l->view, l->writer, i, name);
    }
    const struct quorum_config *newest = quorum_newest(r);
    if (!newest || !is_yielded(newest))
        w->yielded_lsn = 0;
    else if (!w->yielded_lsn)
        w->yielded_lsn = l->view->nodes[l->writer].obs.flush_lsn;
}

static bool has_namesake(const struct quorum_watch *w, const struct view *v)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (w->senders[i].has_namesake)
            return true;
    return false;
}

/* No configuration so far proves anything, and only the replicas that tanist reaches get the new names. Commits wait for those names
 * at once, unless too few replicas could take them. */
static void rename_members(const struct quorum_record *r, const struct quorum_look *l,
                           struct quorum_step *out)
{
    const struct quorum_config *newest = &r->c[r->n - 1];
    const uint64_t reached = quorum_members(newest, l->view) & view_ready(l->view, l->writer);
    change(out, r, QUORUM_NAMESAKE);
    out->record.secret = l->random & SECRET_MASK;
    out->record.c[0] = quorum_yielded(r) ? r->c[0] : (struct quorum_config){0};
    out->record.c[1] = *newest;
    out->record.n = newest->k && count(reached) >= newest->k ? 2 : 1;
}

/* The operator's own list stays as it is. */
static void end_quorum_mode(const struct quorum_record *r, const char *names,
                            struct quorum_step *out)
{
    out->what = QUORUM_CLEAR;
    if (!*names || quorum_text_is_ours(names))
        return;
    change(out, r, QUORUM_OFF);
    out->record = (struct quorum_record){0};
}

static void next_step(const struct quorum_record *r, struct quorum_watch *w,
                      const struct quorum_look *l, struct quorum_step *out)
{
    out->what = QUORUM_NOTHING;
    out->unnamed = 0;
    out->reason = l->policy->k ? QUORUM_OK : QUORUM_OFF;
    if (!writer_ready(l)) {
        out->reason = QUORUM_NO_WRITER;
        return;
    }
    const struct observation *o = &l->view->nodes[l->writer].obs;
    if (!l->policy->k) {
        if (r->n)
            end_quorum_mode(r, o->synchronous_standby_names, out);
        return;
    }
    if (!r->n) {
        change(out, r, QUORUM_FEW);
        out->record.n = 1;
        out->record.secret = l->random & SECRET_MASK;
        out->record.c[0] = (struct quorum_config){0};
        return;
    }
    const struct quorum_config *newest = quorum_newest(r);
    BUG_ON(!newest);
    update_watch(r, w, l);
    if (has_namesake(w, l->view)) {
        rename_members(r, l, out);
        return;
    }
    out->unnamed = unnamed(r, l);
    struct quorum_config wish;
    desire(r, w, l, &wish);
    const bool yields = yield_is_due(r, w, l);
    /* A yield is completed before the next quorum is formed, so that it cannot take effect after that. */
    if (newest->n && !in_force(r, o)) {
        w->in_force_since = 0;
        w->sure = false;
        out->what = QUORUM_APPLY;
        out->reason = QUORUM_CHANGING;
        if (!recorded(r, o->synchronous_standby_names)) {
            change(out, r, QUORUM_FOREIGN);
            out->record.c[0] = (struct quorum_config){0};
            out->record.c[1] = *newest;
            out->record.n = 2;
        }
        return;
    }
    if (newest->k && !w->in_force_since) {
        /* A question may wait in a server that stands still, and see what came after it was sent. */
        w->in_force_since = o->received_at;
        w->sure = false;
    }
    if (newest->k)
        settle(r, w, l, out);
    const bool changes = wish.k && !same(&wish, newest) && (!l->maintenance || quorum_yielded(r));
    if (out->what == QUORUM_JOURNAL || (!changes && !yields))
        return;
    if (changes)
        add_config(r, &wish, out);
    else
        record_yield(r, out);
    w->in_force_since = 0;
    w->sure = false;
}

void quorum_next(const struct quorum_record *r, struct quorum_watch *w, const struct quorum_look *l,
                 struct quorum_step *out)
{
    next_step(r, w, l, out);
    /* A namesake ends the proof in maintenance too, but its replicas get their names only afterwards. */
    if (l->maintenance && out->reason == QUORUM_NAMESAKE) {
        out->record.n = 1;
        return;
    }
    const bool yields = out->what == QUORUM_JOURNAL && out->reason == QUORUM_YIELDED;
    if (l->maintenance && !yields && !(l->policy->k && quorum_yielded(r)))
        out->what = QUORUM_NOTHING;
}

enum quorum_reason quorum_safe(const struct quorum_record *r, const struct quorum_watch *w,
                               const struct quorum_look *l)
{
    const struct quorum_config *c = quorum_newest(r);
    if (!l->policy->k)
        return QUORUM_OFF;
    if (quorum_yielded(r))
        return QUORUM_YIELDED;
    if (!writer_ready(l))
        return QUORUM_NO_WRITER;
    if (!c || !c->k)
        return QUORUM_FEW;
    if (r->n > 1 || !w->in_force_since || w->secret != r->secret)
        return flushed(r, l, c, 0) < c->k ? QUORUM_SHORT : QUORUM_CHANGING;
    if (flushed(r, l, c, 0) < c->k)
        return QUORUM_SHORT;
    if (quorum_members(c, l->view) & view_remote(l->view, l->writer))
        return QUORUM_CHANGING;
    if (quorum_members(c, l->view) & ~quorum_allowed(l->view, l->policy, l->writer))
        return QUORUM_ZONE;
    return quorum_revoked(r, l->view, view_ready(l->view, l->writer)) ? QUORUM_OK
                                                                      : QUORUM_UNREACHED;
}
