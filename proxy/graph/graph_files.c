/* The file map that the rows of a catalog graph yield. */
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/file_map.h"
#include "proxy/core/sql/mentions.h"
#include "graph_private.h"

/* A slot lists its first tables in the order of the alphabet. */
enum { LISTED_MAX = 3, LIST_BYTES = (LISTED_MAX + 1) * (LEX_NAME_MAX + 2) };

struct builder {
    struct file_map *map;
    size_t n_files, n_relations, n_running, name_bytes;
    size_t names_used;
    const struct row *database;
    const char *listed[SLOTS_NR][LISTED_MAX + 1];
};

static const char *root_name(const struct row *r)
{
    return r->parent[0] ? r->parent : r->name;
}

unsigned graph_slot_of(const struct row *r)
{
    return slot_of_key(mentions_key(slice_of(root_name(r))));
}

static bool is_mapped(const struct row *r)
{
    return r->kind == ROW_RELATION && !(r->traits & TRAIT_TEMPORARY);
}

static bool is_user_table(const struct row *r)
{
    return r->filenode != 0 && !(r->traits & TRAIT_BUILTIN);
}

static void list_table(const char *listed[LISTED_MAX + 1], const char *name)
{
    for (int i = 0; name && i <= LISTED_MAX; i++) {
        const char *there = listed[i];
        const int order = there ? strcmp(name, there) : -1;
        if (order <= 0) {
            listed[i] = name;
            name = order < 0 ? there : NULL;
        }
    }
}

static const char *format_list(const char *const listed[LISTED_MAX + 1], char out[LIST_BYTES])
{
    struct strbuf b;
    strbuf_init(&b, out, LIST_BYTES);
    for (int i = 0; i <= LISTED_MAX && listed[i]; i++)
        strbuf_addf(&b, "%s%s", i ? ", " : "", i < LISTED_MAX ? listed[i] : "...");
    return out;
}

static void measure_row(struct builder *b, const struct row *r)
{
    if (r->kind == ROW_DATABASE) {
        b->database = r;
        b->n_running = strlen(r->body) / 2;
    }
    if (!is_mapped(r))
        return;
    b->n_relations++;
    b->n_files += (r->filenode ? 1U : 0U) + (r->toast_filenode ? 1U : 0U);
    if (is_user_table(r)) {
        b->name_bytes += strlen(root_name(r)) + 1;
        list_table(b->listed[graph_slot_of(r)], root_name(r));
    }
}

static uint32_t store_name(struct builder *b, const char *name)
{
    const size_t at = b->names_used, n = strlen(name) + 1;
    BUG_ON(at + n > b->name_bytes);
    memcpy(b->map->names + at, name, n);
    b->names_used += n;
    return (uint32_t)at;
}

static void store_relation(struct builder *b, const struct row *r)
{
    struct file_map *m = b->map;
    struct mapped_file f = {.key = file_map_key(r->tablespace, r->filenode), .kind = FILE_TABLE};
    if (is_user_table(r)) {
        f.name = store_name(b, root_name(r));
        f.slot = (uint16_t)(r->traits & TRAIT_PACKAGED ? SLOT_ANY_TABLE : graph_slot_of(r));
    } else {
        f.kind = (uint8_t)file_map_catalog_kind(r->oid);
    }
    m->relations[m->n_relations++] = r->oid;
    if (r->filenode)
        m->files[m->n_files++] = f;
    if (r->toast_filenode)
        m->files[m->n_files++] = (struct mapped_file){
            .key = file_map_key(r->tablespace, r->toast_filenode), .kind = FILE_TOAST};
}

/* The body of the row is "xmin:xmax:xid,xid", or empty on a replica. */
static void store_snapshot(const struct builder *b, struct graph_source source)
{
    struct map_snapshot *s = &b->map->snapshot;
    const char *colon = strchr(b->database->body, ':');
    if (!lsn_parse(b->database->parent, &s->none_above))
        return;
    if (!colon) {
        s->all_upto = source.replayed <= s->none_above ? source.replayed : 0;
        return;
    }
    char *p;
    s->all_upto = b->database->traits & TRAIT_IDLE ? source.inserted : source.visible;
    s->xmax = (uint32_t)strtoull(colon + 1, &p, 10);
    while (p[0] && p[1] && s->n_running < b->n_running)
        s->running[s->n_running++] = (uint32_t)strtoull(p + 1, &p, 10);
}

struct file_map *graph_make_file_map(const struct graph *g, struct graph_source source)
{
    BUG_ON(g->out_of_memory);
    struct builder b = {.name_bytes = 1, .names_used = 1};
    char list[LIST_BYTES];
    for (const struct row *r = g->rows; r; r = r->next)
        measure_row(&b, r);
    for (int slot = 0; slot < SLOTS_NR; slot++)
        b.name_bytes += strlen(format_list(b.listed[slot], list)) + 1;
    struct file_map *m =
        calloc(1, sizeof(*m) + b.n_files * sizeof(*m->files) +
                      (b.n_relations + b.n_running) * sizeof(uint32_t) + b.name_bytes);
    if (!m)
        return NULL;
    b.map = m;

    m->files = (struct mapped_file *)(m + 1);
    m->relations = (uint32_t *)(m->files + b.n_files);
    m->snapshot.running = m->relations + b.n_relations;
    m->names = (char *)(m->snapshot.running + b.n_running);
    for (const struct row *r = g->rows; r; r = r->next)
        if (is_mapped(r))
            store_relation(&b, r);
    for (int slot = 0; slot < SLOTS_NR; slot++)
        m->slot_names[slot] = store_name(&b, format_list(b.listed[slot], list));
    if (b.database) {
        m->database = b.database->oid;
        store_snapshot(&b, source);
    }
    file_map_seal(m);
    return m;
}
