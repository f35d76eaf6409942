#include "file_map.h"

#include <stdlib.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"

/* The OIDs of catalogs are the same in all versions. */
static const struct {
    uint32_t oid;
    enum file_kind kind;
} catalogs[] = {
    {1214, FILE_DATA_CATALOG},  /* pg_shdepend */
    {2613, FILE_DATA_CATALOG},  /* pg_largeobject */
    {2619, FILE_DATA_CATALOG},  /* pg_statistic */
    {2995, FILE_DATA_CATALOG},  /* pg_largeobject_metadata */
    {3429, FILE_DATA_CATALOG},  /* pg_statistic_ext_data */
    {1247, FILE_TABLE_CATALOG}, /* pg_type */
    {1249, FILE_TABLE_CATALOG}, /* pg_attribute */
    {1259, FILE_TABLE_CATALOG}, /* pg_class */
    {2224, FILE_TABLE_CATALOG}, /* pg_sequence */
    {2604, FILE_TABLE_CATALOG}, /* pg_attrdef */
    {2606, FILE_TABLE_CATALOG}, /* pg_constraint */
    {2608, FILE_TABLE_CATALOG}, /* pg_depend */
    {2609, FILE_TABLE_CATALOG}, /* pg_description */
    {2610, FILE_TABLE_CATALOG}, /* pg_index */
    {1255, FILE_CODE_CATALOG},  /* pg_proc */
    {2605, FILE_CODE_CATALOG},  /* pg_cast */
    {2617, FILE_CODE_CATALOG},  /* pg_operator */
    {2618, FILE_CODE_CATALOG},  /* pg_rewrite */
    {2620, FILE_CODE_CATALOG},  /* pg_trigger */
    {3256, FILE_CODE_CATALOG},  /* pg_policy */
    {3466, FILE_CODE_CATALOG},  /* pg_event_trigger */
    {1262, FILE_DATABASE_CATALOG},
};

enum file_kind file_map_catalog_kind(uint32_t oid)
{
    for (size_t i = 0; i < ARRAY_LEN(catalogs); i++)
        if (catalogs[i].oid == oid)
            return catalogs[i].kind;
    return FILE_OTHER_CATALOG;
}

static int compare_files(const void *a, const void *b)
{
    const struct mapped_file *x = a, *y = b;
    return (x->key > y->key) - (x->key < y->key);
}

static int compare_oids(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

void file_map_seal(struct file_map *m)
{
    BUG_ON(!m->files || !m->relations);
    qsort(m->files, m->n_files, sizeof(*m->files), compare_files);
    qsort(m->relations, m->n_relations, sizeof(*m->relations), compare_oids);
}

const struct mapped_file *file_map_find(const struct file_map *m, uint64_t key)
{
    const struct mapped_file wanted = {.key = key};
    return m ? bsearch(&wanted, m->files, m->n_files, sizeof(wanted), compare_files) : NULL;
}

bool file_map_has_relation(const struct file_map *m, uint32_t lowest, uint32_t highest)
{
    BUG_ON(lowest > highest);
    size_t low = 0, high = m->n_relations;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (m->relations[middle] < lowest)
            low = middle + 1;
        else
            high = middle;
    }
    return low < m->n_relations && m->relations[low] <= highest;
}

bool file_map_sees(const struct file_map *m, uint32_t xid, lsn_t end)
{
    const struct map_snapshot *s = &m->snapshot;
    if (end <= s->all_upto)
        return true;
    if (end > s->none_above || xid == 0 || s->xmax == 0 || (int32_t)(xid - s->xmax) >= 0)
        return false;
    for (size_t i = 0; i < s->n_running; i++)
        if (s->running[i] == xid)
            return false;
    return true;
}
