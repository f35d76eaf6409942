/* The memory, nodes and edges of a catalog graph, and its closure. */
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "graph_private.h"

enum { BLOCK_WORDS = 32 * 1024 };

struct block {
    struct block *next;
    size_t used, cap;
    uint64_t words[];
};

void *graph_alloc(struct graph *g, size_t n)
{
    const size_t words = (n + 7) / 8;
    struct block *b = g->blocks;
    if (!b || b->cap - b->used < words) {
        const size_t cap = words > BLOCK_WORDS ? words : BLOCK_WORDS;
        b = calloc(1, sizeof(*b) + cap * sizeof(*b->words));
        g->out_of_memory |= !b;
        if (!b)
            return NULL;
        b->next = g->blocks;
        b->cap = cap;
        g->blocks = b;
    }
    b->used += words;
    return b->words + b->used - words;
}

const char *graph_copy(struct graph *g, struct slice text)
{
    if (text.n == 0)
        return "";
    char *copy = graph_alloc(g, text.n + 1);
    return copy ? memcpy(copy, text.p, text.n) : NULL;
}

void graph_free_blocks(struct graph *g)
{
    for (struct block *next; g->blocks; g->blocks = next) {
        next = g->blocks->next;
        free(g->blocks);
    }
}

/* Returns the place that points to the node, or would. */
static struct node **find_place(const struct graph *g, char letter, uint64_t id, struct slice name)
{
    BUG_ON(!g->buckets);
    struct node **at = &g->buckets[catalog_hash_word(id, (uint8_t)letter) % g->n_buckets];
    while (*at && ((*at)->id != id || (*at)->letter != letter || !slice_eq(name, (*at)->name.p)))
        at = &(*at)->next_in_bucket;
    return at;
}

static struct node *find_or_make(struct graph *g, char letter, uint64_t id, struct slice name)
{
    struct node **at = find_place(g, letter, id, name);
    if (*at)
        return *at;
    struct node *n = graph_alloc(g, sizeof(*n));
    name.p = graph_copy(g, name);
    if (!n || !name.p)
        return &g->spare;
    *n = (struct node){.next = g->nodes, .letter = letter, .id = id, .name = name};
    return *at = g->nodes = n;
}

/* Any statement can have a value of any built-in type, so these types are one node. */
struct node *graph_node(struct graph *g, char letter, uint32_t oid)
{
    return find_or_make(g, letter, letter == 't' && oid < FIRST_USER_OID ? 0 : oid, slice_of(""));
}

struct node *graph_name(struct graph *g, enum name_letter letter, struct slice name)
{
    return find_or_make(g, (char)letter, slice_hash(name), name);
}

struct node *graph_find(const struct graph *g, enum name_letter letter, struct slice name)
{
    return *find_place(g, (char)letter, slice_hash(name), name);
}

void graph_enqueue(struct graph *g, struct node *n)
{
    if (n->queued)
        return;
    n->queued = true;
    n->next_queued = NULL;
    *(g->queue ? &g->queue_last->next_queued : &g->queue) = n;
    g->queue_last = n;
}

void graph_use(struct graph *g, struct node *user, struct node *used)
{
    if (!used || used == user || (used->users && used->users->user == user))
        return;
    struct edge *e = graph_alloc(g, sizeof(*e));
    if (!e)
        return;
    *e = (struct edge){.next = used->users, .user = user};
    used->users = e;
    /* An extension's IMMUTABLE function is believed not to depend on writes to other tables. */
    if (used->written_unseen && user->letter != 'b') {
        slotset_add(&user->reads, SLOT_ANY_WRITE);
        graph_enqueue(g, user);
    }
    graph_enqueue(g, used);
}

/* Returns the facts that a node has for its use of n. */
static unsigned facts_by_use(const struct node *user, const struct node *n)
{
    const bool is_child = n->letter == 'r' && n->row && n->row->parent[0];
    return n->facts | (user->letter == 'f' && !slotset_empty(&n->reads) ? FOOTPRINT_BY_CODE : 0U) |
           (user->letter == 'r' && is_child ? FOOTPRINT_CHILDREN : 0U) |
           (user->letter == 'r' && user != n && !slotset_empty(&n->reads) ? FOOTPRINT_BY_VIEW : 0U);
}

bool graph_add_cause(struct node *n, enum pin_reach reach, const char *cause)
{
    if (!cause || n->stateless || (n->ignored & EFFECT_PINS) ||
        (reach == REACH_CALLERS && strchr("widteo", n->letter)) ||
        (n->pins[reach] && strcmp(n->pins[reach], cause) <= 0))
        return false;
    n->pins[reach] = cause;
    return true;
}

static bool pass_causes(struct node *user, const struct node *n)
{
    const bool pins = graph_add_cause(user, REACH_ALL, n->pins[REACH_ALL]);
    return graph_add_cause(user, REACH_CALLERS, n->pins[REACH_CALLERS]) || pins;
}

/* Dynamic SQL has all other effects anyway (EFFECTS_OF_OPAQUE). */
static void pass_to_any(struct graph *g, struct node *any, const struct node *relation)
{
    const unsigned effects =
        relation->effects & (EFFECTS_OF_LASTING_STATE | EFFECT_UNNAMED_SETTING) & ~any->effects;
    const unsigned facts = relation->facts & FOOTPRINTS_OF_NAMES & ~any->facts;
    any->effects |= effects;
    any->facts |= facts;
    if (pass_causes(any, relation) || effects || facts)
        graph_enqueue(g, any);
}

/* A node returns to the queue only with a further bit or an earlier cause, so the closure ends, also with circles. */
void graph_propagate(struct graph *g)
{
    struct node *n = g->queue;
    BUG_ON(!n);
    g->queue = n->next_queued;
    n->queued = false;
    if (n->letter == 'r' || n->letter == 'w')
        pass_to_any(g, n->letter == 'r' ? g->any_read : g->any_write, n);
    for (const struct edge *e = n->users; e; e = e->next) {
        struct node *user = e->user;
        const unsigned added = n->effects & ~user->ignored & ~user->effects;
        const bool reads = slotset_merge(&user->reads, &n->reads);
        const bool writes = slotset_merge(&user->writes, &n->writes);
        const bool varies = n->varies && !user->varies && !user->ignored;
        const unsigned facts = facts_by_use(user, n) & ~user->facts;
        const bool pins = pass_causes(user, n);
        user->facts |= facts;
        user->varies |= varies;
        user->effects |= added;
        if (added || facts || varies || reads || writes || pins)
            graph_enqueue(g, user);
    }
}
