#include "sync_standbys.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "quorum.h"

static const char SPACE[] = " \t\n\r\f\v";

static const char *skip_space(const char *p)
{
    return p + strspn(p, SPACE);
}

/* Reads a name, quoted or not, into out. Returns what follows it, or NULL if there is none. */
static const char *read_name(const char *p, char out[TOPO_NAME_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, TOPO_NAME_MAX);
    if (*p != '"') {
        const size_t n = strcspn(p, " \t\n\r\f\v,()\"");
        strbuf_add(&b, p, n);
        return n ? skip_space(p + n) : NULL;
    }
    for (p++; *p && (*p != '"' || p[1] == '"'); p += *p == '"' ? 2 : 1)
        strbuf_addc(&b, *p);
    return *p ? skip_space(p + 1) : NULL;
}

/* Reads "ANY 2 (", "FIRST 2 (" or "2 (". A bare list means FIRST 1. Returns the list. */
static const char *read_method(const char *names, bool *any, int *needed)
{
    char word[TOPO_NAME_MAX];
    int64_t n = 0;
    const char *p = read_name(names, word);
    const bool is_any = p && slice_ieq(slice_of(word), "any");
    if (p && (is_any || slice_ieq(slice_of(word), "first")))
        p = read_name(p, word);
    const bool counted = p && *p == '(' && str_to_i64(word, &n) && n > 0 && n <= INT16_MAX;
    *any = counted && is_any;
    *needed = counted ? (int)n : 1;
    return counted ? skip_space(p + 1) : names;
}

/* Gives the peers of that name their role, in the order of the list. */
static void match_peers(const char *name, const struct observe_peers *peers, bool any,
                        struct sync_standbys *s)
{
    for (int i = 0; i < peers->n; i++) {
        const struct observe_peer *p = &peers->peers[i];
        const bool streams = p->state == PEER_STREAMING || p->state == PEER_STOPPING;
        if (s->roles[i] != SYNC_ASYNC || !streams || !p->flush_lsn ||
            (strcmp(name, "*") != 0 && !slice_ieq(slice_of(name), p->application_name)))
            continue;
        s->roles[i] = any ? SYNC_QUORUM : s->present < s->needed ? SYNC_SYNC : SYNC_POTENTIAL;
        s->present++;
    }
}

/* The highest position that `needed` of the confirming peers have. */
static lsn_t confirmed_position(const struct sync_standbys *s, const struct observe_peers *peers,
                                bool apply)
{
    lsn_t at[TOPO_NODES_MAX], best = 0;
    int n = 0;
    for (int i = 0; i < peers->n; i++)
        if (s->roles[i] == SYNC_SYNC || s->roles[i] == SYNC_QUORUM)
            at[n++] = apply ? peers->peers[i].replay_lsn : peers->peers[i].flush_lsn;
    for (int i = 0; i < n; i++) {
        int have = 0;
        for (int k = 0; k < n; k++)
            have += at[k] >= at[i];
        if (have >= s->needed && at[i] > best)
            best = at[i];
    }
    return best;
}

void sync_standbys_of(const char *names, const struct observe_peers *peers, bool apply,
                      struct sync_standbys *out)
{
    char name[TOPO_NAME_MAX];
    bool any = false;
    BUG_ON(peers->n > TOPO_NODES_MAX);
    *out = (struct sync_standbys){0};
    const char *p = read_method(skip_space(names), &any, &out->needed);
    while ((p = read_name(p, name)) != NULL) {
        match_peers(name, peers, any, out);
        if (*p != ',')
            break;
        p = skip_space(p + 1);
    }
    if (p && (*p == ')' || !*p))
        out->confirmed = confirmed_position(out, peers, apply);
    else
        *out = (struct sync_standbys){0};
}

bool sync_standbys_admits(const char *names, const char *application_name)
{
    char name[TOPO_NAME_MAX];
    bool any = false;
    int needed = 0;
    const char *p = read_method(skip_space(names), &any, &needed);
    while ((p = read_name(p, name)) != NULL) {
        if (strcmp(name, "*") == 0 || (any && slice_ieq(slice_of(name), application_name)))
            return true;
        if (!any || *p != ',')
            break;
        p = skip_space(p + 1);
    }
    return false;
}

/* Returns the nodes that the walsender may serve: one if it has a node's name. */
static uint64_t nodes_of_peer(const struct view *v, const struct observe_peer *p, uint64_t secret)
{
    uint64_t at_address = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        char name[QUORUM_NAME_MAX];
        quorum_name(secret, v->nodes[i].name, name);
        if (strcmp(p->application_name, name) == 0 ||
            slice_ieq(slice_of(p->application_name), v->nodes[i].name))
            return UINT64_C(1) << i;
        if (i != v->peers_of && p->client_addr[0] && strcmp(p->client_addr, v->nodes[i].addr) == 0)
            at_address |= UINT64_C(1) << i;
    }
    return at_address;
}

struct sync_nodes sync_nodes_of(const struct view *v, int primary, uint64_t secret)
{
    BUG_ON(primary >= (int)v->n_nodes);
    struct sync_nodes out = {0};
    struct sync_standbys s;
    if (primary < 0 || v->peers_of != primary)
        return out;
    sync_standbys_of(v->nodes[primary].obs.synchronous_standby_names, &v->peers, false, &s);
    uint64_t confirming = 0, others = 0;
    bool all_placed = true;
    for (int i = 0; i < v->peers.n; i++) {
        const uint64_t nodes = nodes_of_peer(v, &v->peers.peers[i], secret);
        if (s.roles[i] != SYNC_SYNC && s.roles[i] != SYNC_QUORUM) {
            others |= nodes;
            continue;
        }
        confirming |= nodes;
        all_placed &= nodes != 0;
        if ((nodes & (nodes - 1)) == 0)
            *(s.roles[i] == SYNC_SYNC ? &out.sync : &out.quorum) |= nodes;
    }
    /* A confirming walsender that fits no node may serve any node that has no other one. */
    out.async = (all_placed ? ~(UINT64_C(1) << primary) : others) & ~confirming;
    return out;
}

/* The first line of commit_defaults is the server's. */
static bool default_commit_is(const struct observation *o, const char *level)
{
    const struct slice line = {o->commit_defaults, strcspn(o->commit_defaults, "\n")};
    return slice_eq(slice_trim(line), level);
}

/* False also where the probe has seen only a part of the names or of the walsenders. */
static bool commits_are_synchronous(const struct view *v, int primary)
{
    if (primary < 0 || v->peers_of != primary || v->peers.more)
        return false;
    const struct observation *o = &v->nodes[primary].obs;
    return v->nodes[primary].health.verdict == HEALTH_OK && o->role == ROLE_PRIMARY &&
           strlen(o->synchronous_standby_names) + 1 < sizeof(o->synchronous_standby_names) &&
           !default_commit_is(o, "off") && !default_commit_is(o, "local");
}

/* The walsender of a replica that has lost power outlasts the replica's boot. */
static int count_orphaned_senders(const struct view *v, int primary, uint64_t secret)
{
    const struct sync_nodes nodes = sync_nodes_of(v, primary, secret);
    int orphaned = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        orphaned += ((nodes.sync | nodes.quorum) >> i & 1) && n->health.verdict == HEALTH_OK &&
                    !n->obs.streaming;
    }
    return orphaned;
}

bool sync_commits_wait(struct sync_progress *p, const struct view *v, int primary, uint64_t secret,
                       usec_t stall)
{
    BUG_ON(primary >= (int)v->n_nodes);
    struct sync_standbys s = {0};
    const struct view_node *n = &v->nodes[primary < 0 ? 0 : primary];
    if (commits_are_synchronous(v, primary))
        sync_standbys_of(n->obs.synchronous_standby_names, &v->peers,
                         default_commit_is(&n->obs, "remote_apply"), &s);
    if (s.needed == 0 || s.present < s.needed || s.confirmed >= n->obs.flush_lsn) {
        *p = (struct sync_progress){0};
        return s.present < s.needed;
    }
    /* Times are those of full probes: only they bring the walsenders. */
    if (!p->behind_since || s.confirmed != p->confirmed)
        *p = (struct sync_progress){.confirmed = s.confirmed, .behind_since = n->clock_asked};
    const usec_t waited = n->clock_asked - p->behind_since;
    return waited >= stall ||
           (waited > 0 && s.present - count_orphaned_senders(v, primary, secret) < s.needed);
}
