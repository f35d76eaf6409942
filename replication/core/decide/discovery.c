#include "discovery.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* ---- answers ---- */

void discovery_name(const char *section, const char *addr, char out[TOPO_NAME_MAX])
{
    struct strbuf b;
    BUG_ON(strlen(section) > DISCOVERY_SECTION_MAX);
    strbuf_init(&b, out, TOPO_NAME_MAX);
    strbuf_addf(&b, "%s@%s", section, addr);
}

const char *discovery_address(const char *section, const char *node)
{
    const size_t n = strlen(section);
    if (strncmp(node, section, n) != 0 || node[n] != '@')
        return NULL;
    const char *addr = node + n + 1;
    return addr[0] && !addr[strspn(addr, "0123456789abcdef.:")] ? addr : NULL;
}

static struct found *find_address(struct discovery *d, const char *addr)
{
    for (int i = 0; i < d->n; i++)
        if (strcmp(discovery_address(d->section, d->addrs[i].name), addr) == 0)
            return &d->addrs[i];
    return NULL;
}

static struct found *add_address(struct discovery *d, const char *addr, usec_t now)
{
    struct found e = {.state = FOUND_NEW, .since = now, .named_at = now};
    discovery_name(d->section, addr, e.name);
    const char *kept = discovery_address(d->section, e.name);
    if (d->n == DISCOVERY_ADDRS_MAX || !kept || strcmp(kept, addr) != 0)
        return NULL;
    d->addrs[d->n] = e;
    return &d->addrs[d->n++];
}

void discovery_answer(struct discovery *d, const char *const *addrs, int n, usec_t now)
{
    bool named[DISCOVERY_ADDRS_MAX] = {false}, brings_another = false;
    BUG_ON(n <= 0);
    for (int k = 0; k < n; k++) {
        struct found *e = find_address(d, addrs[k]);
        brings_another |= !e || e->misses > 0;
        if (!e)
            e = add_address(d, addrs[k], now);
        if (e)
            named[e - d->addrs] = true;
    }
    for (int i = 0; i < d->n; i++) {
        struct found *e = &d->addrs[i];
        if (named[i])
            e->named_at = now;
        if (e->misses == 0 || !d->answered)
            e->replaced = brings_another && d->answered;
        e->misses = named[i] ? 0 : e->misses + (e->misses < DISCOVERY_MISSES_REPLACED);
    }
    d->answered = true;
}

struct found *discovery_recall(struct discovery *d, const char *node, usec_t now)
{
    const char *addr = discovery_address(d->section, node);
    struct found *e = addr ? find_address(d, addr) : NULL;
    return e || !addr ? e : add_address(d, addr, now);
}

/* ---- verdicts ---- */

static bool is_expired(const struct found *e)
{
    return e->misses >= (e->replaced ? DISCOVERY_MISSES_REPLACED : DISCOVERY_MISSES);
}

/* A node of no use need not wait for its turn in the answers. */
static bool is_abandoned(const struct found *e, const struct view_node *n,
                         const struct discovery_facts *f)
{
    const bool useless =
        n->health.verdict == HEALTH_DOWN || (n->seen && !view_of_cluster(n, f->system_identifier));
    return useless && (e->misses >= DISCOVERY_MISSES || f->now - e->named_at >= DISCOVERY_KEEP);
}

/* Of two nodes with one server, the primary stays, then a configured node, then the first. `node` is -1 if e has none. */
static int find_original(const struct discovery *d, const struct found *e, int node,
                         const struct discovery_facts *f)
{
    const struct view *v = f->view;
    const char *addr = discovery_address(d->section, e->name);
    const int64_t server = node >= 0 ? v->nodes[node].server : e->server;
    for (int j = 0; j < v->n_nodes; j++) {
        const struct view_node *o = &v->nodes[j];
        const bool is_first = !o->leaving && (node < 0 || j < node);
        if (j == node || (o->found && !is_first && strcmp(o->name, f->primary) != 0))
            continue;
        if ((o->port == d->port && strcmp(o->addr, addr) == 0) ||
            (server && o->server == server && o->health.verdict != HEALTH_DOWN))
            return j;
    }
    return -1;
}

static enum found_state judge_node(const struct found *e, const struct view_node *n,
                                   const struct discovery_facts *f)
{
    if (is_abandoned(e, n, f))
        return FOUND_GONE;
    if (!is_expired(e))
        return FOUND_NODE;
    /* A drained node that came back with the next answers would get reads again. */
    const bool over =
        e->state == FOUND_LEAVING && f->now - e->since >= DISCOVERY_KEEP && !n->drained;
    return over ? FOUND_GONE : FOUND_LEAVING;
}

struct found_verdict discovery_judge(const struct discovery *d, int i,
                                     const struct discovery_facts *f)
{
    BUG_ON(i < 0 || i >= d->n);
    const struct found *e = &d->addrs[i];
    const struct view *v = f->view;
    const int node = view_find(v, e->name);
    const bool is_primary = strcmp(e->name, f->primary) == 0;
    BUG_ON(node >= 0 && !v->nodes[node].found);
    enum found_state state = FOUND_NODE;
    if (node >= 0)
        state = judge_node(e, &v->nodes[node], f);
    else if (is_expired(e) && !is_primary)
        state = FOUND_GONE;
    /* The last place is kept for a primary that another member has found. */
    else if (v->n_nodes >= TOPO_NODES_MAX - !is_primary)
        state = FOUND_NO_PLACE;
    if (is_primary)
        return (struct found_verdict){state == FOUND_GONE ? FOUND_LEAVING : state, -1};
    const int same_as =
        state == FOUND_NODE || state == FOUND_NO_PLACE ? find_original(d, e, node, f) : -1;
    return (struct found_verdict){same_as >= 0 ? FOUND_DUPLICATE : state, same_as};
}

void discovery_move(struct discovery *d, int i, enum found_state to,
                    const struct discovery_facts *f)
{
    BUG_ON(i < 0 || i >= d->n || to == FOUND_NEW);
    struct found *e = &d->addrs[i];
    const int node = view_find(f->view, e->name);
    e->state = to;
    e->since = f->now;
    e->server = to == FOUND_DUPLICATE && node >= 0 ? f->view->nodes[node].server : 0;
    if (to == FOUND_GONE)
        *e = d->addrs[--d->n];
}
