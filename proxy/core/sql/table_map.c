#include "table_map.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "mentions.h"

enum {
    SLOT_BITS = 9,
    EFFECT_BITS = 2,
    /* A name with more slots than this concerns nearly every statement anyway. */
    SLOTS_OF_NAME_MAX = 128
};
static_assert(SLOTS_NR == 1 << SLOT_BITS, "an entry holds a slot");

/* The filters and entries use other bits than the slot does. */
static uint64_t spread_bits(uint64_t key)
{
    key = (key ^ key >> 32) * UINT64_C(0xff51afd7ed558ccd);
    return key ^ key >> 29;
}

static uint64_t filter_bits(uint64_t hash)
{
    return UINT64_C(1) << (hash >> 10 & 63) | UINT64_C(1) << (hash >> 16 & 63) |
           UINT64_C(1) << (hash >> 22 & 63);
}

static void filter_add(uint64_t filter[TABLE_MAP_FILTER_WORDS], uint64_t hash)
{
    filter[hash % TABLE_MAP_FILTER_WORDS] |= filter_bits(hash);
}

static bool filter_has(const uint64_t filter[TABLE_MAP_FILTER_WORDS], uint64_t hash)
{
    return (filter[hash % TABLE_MAP_FILTER_WORDS] & filter_bits(hash)) == filter_bits(hash);
}

/* The entry for slot 0. */
static uint32_t first_entry(uint64_t hash, enum table_effect effect)
{
    return (uint32_t)(hash >> (32 + EFFECT_BITS + SLOT_BITS) << EFFECT_BITS | effect) << SLOT_BITS;
}

static unsigned count_slots(const struct slotset *s)
{
    unsigned n = 0;
    for (int i = 0; i < SLOTSET_WORDS; i++)
        n += (unsigned)__builtin_popcountll(s->words[i]);
    return n;
}

void table_map_add(struct table_map *m, uint64_t key, const struct slotset effects[TABLE_EFFECT_NR])
{
    BUG_ON(m->id != 0);
    const uint64_t hash = spread_bits(key);
    filter_add(m->known, hash);
    for (int effect = 0; effect < TABLE_EFFECT_NR; effect++) {
        struct slotset slots = effects[effect];
        if (count_slots(&slots) > SLOTS_OF_NAME_MAX) {
            slots = (struct slotset){0};
            slotset_add(&slots, effect == EFFECT_OF_USE_READS ? SLOT_ANY_WRITE : SLOT_ANY_TABLE);
        }
        SLOTSET_FOR_EACH (slot, &slots) {
            if (slot == slot_of_key(key) && effect != EFFECT_OF_USE_WRITES)
                continue;
            if (m->n_entries == TABLE_MAP_ENTRIES_MAX)
                filter_add(m->overflowed, hash);
            else
                m->entries[m->n_entries++] = first_entry(hash, (enum table_effect)effect) | slot;
        }
    }
}

void table_map_add_facts(struct table_map *m, uint64_t key, unsigned facts)
{
    BUG_ON(m->id != 0);
    for (unsigned fact = FOOTPRINT_BY_CODE; fact <= FOOTPRINT_BY_VIEW; fact <<= 1)
        if (facts & fact)
            filter_add(m->overflowed, spread_bits(key + fact));
}

/* The entry for all marks together spares most names the search for each. */
static void add_marks(struct table_map *m, uint64_t key, unsigned facts)
{
    if (!(facts & FOOTPRINTS_OF_MARKS))
        return;
    m->named_marks |= facts & FOOTPRINTS_OF_MARKS;
    filter_add(m->overflowed, spread_bits(key + FOOTPRINTS_OF_MARKS));
    for (unsigned fact = FOOTPRINT_DECLARES_TYPES; fact & FOOTPRINTS_OF_MARKS; fact <<= 1)
        if (facts & fact)
            filter_add(m->overflowed, spread_bits(key + fact));
}

static unsigned find_marks(const struct table_map *m, uint64_t key)
{
    unsigned facts = 0;
    if (!filter_has(m->overflowed, spread_bits(key + FOOTPRINTS_OF_MARKS)))
        return 0;
    for (unsigned fact = FOOTPRINT_DECLARES_TYPES; fact & FOOTPRINTS_OF_MARKS; fact <<= 1)
        if ((m->named_marks & fact) && filter_has(m->overflowed, spread_bits(key + fact)))
            facts |= fact;
    return facts;
}

void table_map_add_marks(struct table_map *m, uint64_t key, unsigned of_use, unsigned of_target)
{
    BUG_ON(m->id != 0);
    add_marks(m, key, of_use);
    add_marks(m, ~key, of_target);
}

/* The place depends on the name, so that equal databases mostly get equal maps. */
unsigned table_map_add_clause(struct table_map *m, struct slice name)
{
    BUG_ON(m->id != 0 || name.n == 0);
    const size_t first = slice_hash(name) % TABLE_MAP_CLAUSES;
    for (size_t i = 0; i < TABLE_MAP_CLAUSES && name.n < TABLE_MAP_CLAUSE_BYTES; i++) {
        const size_t at = (first + i) % TABLE_MAP_CLAUSES;
        if (!m->clauses[at][0])
            memcpy(m->clauses[at], name.p, name.n);
        if (slice_eq(name, m->clauses[at]))
            return (unsigned)FOOTPRINT_FIRST_CLAUSE << at;
    }
    return FOOTPRINT_COMPUTES_NAMES;
}

void table_map_add_user_code(struct table_map *m, uint64_t key, bool as_target)
{
    BUG_ON(m->id != 0);
    const uint64_t hash = spread_bits(key + as_target);
    m->user_code[hash % TABLE_MAP_CODE_WORDS] |= filter_bits(hash);
}

void table_map_add_user_operator(struct table_map *m, struct slice name)
{
    size_t at = 0;
    BUG_ON(m->id != 0);
    while (m->user_operators[at])
        at += strlen(m->user_operators + at) + 1;
    if (at + name.n + 1 < sizeof(m->user_operators))
        memcpy(m->user_operators + at, name.p, name.n);
    else
        m->hidden_user_code = true;
}

static bool hides_user_code(const struct table_map *m, struct slice sql)
{
    for (const char *op = m->user_operators; *op; op += strlen(op) + 1)
        if (memmem(sql.p, sql.n, op, strlen(op)))
            return true;
    return m->hidden_user_code;
}

static bool reaches_user_code(const struct table_map *m, uint64_t key, bool as_target)
{
    const uint64_t hash = spread_bits(key + as_target);
    return (m->user_code[hash % TABLE_MAP_CODE_WORDS] & filter_bits(hash)) == filter_bits(hash);
}

bool table_map_knows(const struct table_map *m, uint64_t key)
{
    return filter_has(m->known, spread_bits(key));
}

static int compare_entries(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

void table_map_seal(struct table_map *m)
{
    BUG_ON(m->id != 0);
    qsort(m->entries, m->n_entries, sizeof(*m->entries), compare_entries);
    m->id = slice_hash((struct slice){(const char *)m, sizeof(*m)}) | 1;
}

static void add_entries(const struct table_map *m, uint32_t first, struct slotset *to)
{
    uint32_t low = 0, high = m->n_entries;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (m->entries[middle] < first)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < m->n_entries && m->entries[low] - first < SLOTS_NR; low++)
        slotset_add(to, m->entries[low] - first);
}

struct lookup {
    const struct table_map *map;
    struct footprint *out;
};

/* Returns false if the map lacks the name. */
static bool add_name(struct footprint *f, const struct table_map *m, uint64_t key, bool is_target)
{
    const uint64_t hash = spread_bits(key);
    if (m && UNLIKELY(m->named_marks != 0))
        f->facts |= find_marks(m, key) | (is_target ? find_marks(m, ~key) : 0U);
    if (m && (reaches_user_code(m, key, false) || (is_target && reaches_user_code(m, key, true))))
        f->facts |= FOOTPRINT_USER_CODE;
    if (!m || !filter_has(m->known, hash))
        return false;
    if (filter_has(m->overflowed, hash))
        footprint_add_all(f);
    for (unsigned fact = FOOTPRINT_BY_CODE; fact <= FOOTPRINT_BY_VIEW; fact <<= 1)
        f->facts |= filter_has(m->overflowed, spread_bits(key + fact)) ? fact : 0U;
    slotset_add(&f->reads, slot_of_key(key));
    add_entries(m, first_entry(hash, EFFECT_OF_USE_READS), &f->reads);
    add_entries(m, first_entry(hash, EFFECT_OF_USE_WRITES), &f->writes);
    if (is_target) {
        slotset_add(&f->writes, slot_of_key(key));
        add_entries(m, first_entry(hash, EFFECT_OF_TARGET), &f->writes);
    }
    return true;
}

static void on_mention(void *arg, const struct mention *name)
{
    const struct table_map *m = ((struct lookup *)arg)->map;
    struct footprint *f = ((struct lookup *)arg)->out;
    if (m && UNLIKELY(m->unconverted) && !slice_is_ascii(name->name))
        f->facts |= FOOTPRINT_ODD_NAME;
    if (name->roles & MENTION_CALL)
        (void)add_name(f, m, mentions_call_key(name->key), false);
    if (add_name(f, m, name->key, name->roles & MENTION_TARGET))
        return;
    f->facts |= name->roles & MENTION_TARGET ? FOOTPRINT_NEW_TARGET : 0U;
    if ((name->roles & (MENTION_SOURCE | MENTION_WITH_QUERY)) == MENTION_SOURCE) {
        f->facts |= m && memmem(name->name.p, name->name.n, "_seq", 4) ? FOOTPRINT_SEQUENCE : 0U;
        slotset_add(&f->reads, SLOT_ANY_WRITE);
    }
}

bool footprint_add_name(struct footprint *f, const struct table_map *m, uint64_t key)
{
    return add_name(f, m, key, false);
}

void footprint_add_all(struct footprint *f)
{
    slotset_add(&f->reads, SLOT_ANY_WRITE);
    slotset_add(&f->writes, SLOT_ANY_TABLE);
    f->facts |= FOOTPRINT_KNOWN | FOOTPRINT_SEES_DATA;
}

void footprint_of(struct slice sql, const struct table_map *m, enum lex_syntax syntax,
                  struct footprint *out)
{
    BUG_ON(m && m->id == 0);
    struct lookup lookup = {m, out};
    *out = (struct footprint){.map_id = m ? m->id : 0, .facts = FOOTPRINT_KNOWN};
    const unsigned facts = mentions_scan(sql, MENTIONS_STATEMENTS, syntax,
                                         (struct mentions_sink){on_mention, &lookup});
    out->facts |= m ? m->hidden_marks : 0U;
    out->facts |= facts & MENTIONS_ODD_NAME ? FOOTPRINT_ODD_NAME : 0U;
    /* A cast to a domain can read tables. */
    if (!(facts & MENTIONS_SEES_DATA) && slotset_empty(&out->reads)) {
        /* So can a user's cast between built-in types. */
        if (m)
            out->reads = m->hidden_reads;
        return;
    }
    out->facts |= FOOTPRINT_SEES_DATA | (facts & MENTIONS_MAINTENANCE ? FOOTPRINT_MAINTENANCE : 0U);
    if (facts & MENTIONS_SHARED)
        slotset_add(&out->writes, SLOT_SHARED);
    out->facts |= m && hides_user_code(m, sql) ? FOOTPRINT_USER_CODE : 0U;
    if (!m || (facts & MENTIONS_OPAQUE)) {
        footprint_add_all(out);
        return;
    }
    out->facts |= slotset_empty(&m->hidden_reads) ? 0U : FOOTPRINT_BY_CODE;
    slotset_add_all(&out->reads, &m->hidden_reads);
    slotset_add_all(&out->writes, &m->hidden_writes);
}

void footprint_merge_reads(struct footprint *f, const struct footprint *more)
{
    if (f->map_id == 0)
        f->map_id = more->map_id;
    else if (more->map_id != 0 && more->map_id != f->map_id)
        slotset_add(&f->reads, SLOT_ANY_WRITE);
    slotset_add_all(&f->reads, &more->reads);
}

void footprint_merge(struct footprint *f, const struct footprint *more)
{
    if (!(more->facts & FOOTPRINT_KNOWN))
        footprint_add_all(f);
    footprint_merge_reads(f, more);
    slotset_add_all(&f->writes, &more->writes);
    f->facts |= more->facts;
}
