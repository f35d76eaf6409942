#include "catalog_ref.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/mentions.h"
#include "proxy/graph/graph.h"
#include "last_commits.h"

struct catalog_names {
    _Atomic uint32_t refs;
    uint64_t data[];
};

static void names_unref(struct catalog_names *n)
{
    if (n && atomic_fetch_sub_explicit(&n->refs, 1, memory_order_acq_rel) == 1)
        free(n);
}

struct catalog_ref *catalog_take(struct catalog_ref *r)
{
    if (r)
        atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);
    return r;
}

void catalog_unref(struct catalog_ref *r)
{
    if (r && atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) == 1) {
        names_unref(r->names);
        free(r->tables);
        free(r->files);
        free(r->types);
        last_commits_unref(r->commits);
        free(r);
    }
}

bool catalog_share(struct catalog_ref *r, const struct catalog_ref *other)
{
    if (!catalog_equal(&r->cat, &other->cat))
        return false;
    atomic_fetch_add_explicit(&other->names->refs, 1, memory_order_relaxed);
    names_unref(r->names);
    r->names = other->names;
    r->cat = other->cat;
    return true;
}

const char *catalog_slot_names(const struct catalog_ref *r, unsigned slot)
{
    BUG_ON(slot >= SLOTS_NR);
    return r ? r->files->names + r->files->slot_names[slot] : "";
}

/* A backend that nobody takes over would keep such state, and a reset does not find all of it. */
enum { EFFECTS_THAT_STAY = EFFECTS_OF_LASTING_STATE | EFFECT_LOCKS | EFFECT_PREPARED_NAMES };

static unsigned effects_of_relation(uint64_t bits)
{
    return (catalog_if_named(bits) | catalog_if_written(bits)) & EFFECTS_THAT_STAY;
}

static bool gains_state(struct slice name, uint64_t bits, const struct catalog_ref *before)
{
    const uint64_t old = catalog_lookup(&before->cat, name);
    /* A call is asked about its code, except in a lent read. */
    if (old && (catalog_if_called(bits) & ~catalog_if_called(old) & EFFECTS_OF_LASTING_STATE))
        return true;
    return (effects_of_relation(bits) & ~effects_of_relation(old)) &&
           table_map_knows(before->tables, mentions_key(name));
}

bool catalog_gains_pins(const struct catalog_ref *r, const struct catalog_ref *before)
{
    uint64_t bits;
    uint32_t at = 0;
    for (struct slice name; (name = catalog_next(&r->cat, &at, &bits)).n > 0;)
        if (gains_state(name, bits, before))
            return true;
    return r->cat.hidden_effects & ~before->cat.hidden_effects & EFFECTS_THAT_STAY;
}

struct catalog_ref *catalog_ref_new(struct graph *g, const struct graph_source *source,
                                    const struct catalog_ref *before)
{
    struct catalog_ref *ref = calloc(1, sizeof(*ref));
    struct catalog_names *names = malloc(sizeof(*names) + graph_catalog_size(g));
    struct file_map *files = graph_make_file_map(g, *source);
    struct database_commits *commits = last_commits_ref(before ? before->commits : NULL);
    const struct declared_types *declared = graph_declared_types(g);
    struct declared_types *types = declared ? malloc(sizeof(*types)) : NULL;
    if (!ref || !names || !files || !commits || (declared && !types) ||
        graph_write_catalog(g, &ref->cat, names->data) < 0) {
        last_commits_unref(commits);
        free(types);
        free(files);
        free(names);
        free(ref);
        return NULL;
    }
    atomic_init(&names->refs, 1);
    atomic_init(&ref->refs, 1);
    ref->names = names;
    ref->tables = graph_take_table_map(g);
    ref->files = files;
    if (types)
        *types = *declared;
    ref->types = types;
    ref->commits = commits;
    return ref;
}
