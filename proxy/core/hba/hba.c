#include "hba.h"

#include "replication/base/bug.h"
#include "hba_set.h"

struct hba_block {
    struct hba_block *next;
    void *bytes[];
};

struct hba *hba_new(void)
{
    struct hba *h = calloc(1, sizeof(*h));
    if (h)
        atomic_init(&h->refs, 1);
    return h;
}

void hba_ref(struct hba *h)
{
    atomic_fetch_add_explicit(&h->refs, 1, memory_order_relaxed);
}

static void free_set(struct hba *h)
{
    while (h->blocks) {
        struct hba_block *b = h->blocks;
        h->blocks = b->next;
        free(b);
    }
    hba_regex_free(h->regexes);
    free(h->indexes);
    free(h->entries);
    free(h->maps);
    free(h);
}

void hba_unref(struct hba *h)
{
    if (!h || atomic_fetch_sub_explicit(&h->refs, 1, memory_order_acq_rel) != 1)
        return;
    if (h->other)
        free_set(h->other);
    free_set(h);
}

void hba_restrict(struct hba *h, struct hba *other)
{
    BUG_ON(h->other || other->other);
    h->other = other;
    h->needs_roles |= other->needs_roles;
    h->needs_interfaces |= other->needs_interfaces;
}

void *hba_alloc(struct hba *h, size_t bytes)
{
    struct hba_block *b = calloc(1, sizeof(*b) + bytes);
    if (!b)
        return NULL;
    b->next = h->blocks;
    h->blocks = b;
    return b->bytes;
}

const char *hba_copy(struct hba *h, const char *text)
{
    const size_t bytes = strlen(text) + 1;
    char *copy = hba_alloc(h, bytes);
    return copy ? memcpy(copy, text, bytes) : NULL;
}

/* Returns an array with room for one more than its n items, or NULL. The room doubles whenever n is a power of two. */
static void *with_room(void *array, int n, size_t item_bytes)
{
    return n & (n - 1) ? array : realloc(array, (size_t)(n ? 2 * n : 1) * item_bytes);
}

static const char *copy_file_name(struct hba *h, const char *file, const char *previous)
{
    return previous && strcmp(file, previous) == 0 ? previous : hba_copy(h, file);
}

int hba_append_rule(struct hba *h, const struct hba_entry *entry, struct err *e)
{
    const int n = h->n_entries, position = n % HBA_INDEX_RULES;
    BUG_ON(!entry->rule.file);
    if (n == HBA_LINES_MAX)
        return err_set(e, ERR_LIMIT, "there are more than %d rules", HBA_LINES_MAX);
    const char *file = copy_file_name(h, entry->rule.file, n ? h->entries[n - 1].rule.file : NULL);
    struct hba_entry *entries = with_room(h->entries, n, sizeof(*entries));
    struct hba_index *indexes =
        position ? h->indexes : with_room(h->indexes, n / HBA_INDEX_RULES, sizeof(*indexes));
    h->entries = entries ? entries : h->entries;
    h->indexes = indexes ? indexes : h->indexes;
    if (!file || !entries || !indexes)
        return err_set(e, ERR_NOMEM, "out of memory");
    if (position == 0)
        memset(&indexes[n / HBA_INDEX_RULES], 0, sizeof(*indexes));
    hba_index_add(&indexes[n / HBA_INDEX_RULES], position, entry);
    entries[n] = *entry;
    entries[n].rule.file = file;
    h->n_entries++;
    return 0;
}

int hba_append_mapping(struct hba *h, const struct hba_map_entry *entry, struct err *e)
{
    const int n = h->n_maps;
    BUG_ON(!entry->mapping.file);
    if (n == HBA_LINES_MAX)
        return err_set(e, ERR_LIMIT, "there are more than %d mappings", HBA_LINES_MAX);
    const char *file =
        copy_file_name(h, entry->mapping.file, n ? h->maps[n - 1].mapping.file : NULL);
    struct hba_map_entry *maps = file ? with_room(h->maps, n, sizeof(*maps)) : NULL;
    if (!maps)
        return err_set(e, ERR_NOMEM, "out of memory");
    h->maps = maps;
    maps[n] = *entry;
    maps[n].mapping.file = file;
    h->n_maps++;
    return 0;
}

bool hba_needs_roles(const struct hba *h)
{
    return h->needs_roles;
}

bool hba_needs_interfaces(const struct hba *h)
{
    return h->needs_interfaces;
}

const struct hba_rule *hba_rule_at(const struct hba *h, int i)
{
    BUG_ON(i < 0);
    return i < h->n_entries ? &h->entries[i].rule : NULL;
}

const struct hba_mapping *hba_mapping_at(const struct hba *h, int i)
{
    BUG_ON(i < 0);
    return i < h->n_maps ? &h->maps[i].mapping : NULL;
}
