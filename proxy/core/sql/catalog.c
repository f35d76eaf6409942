#include "catalog.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/err.h"
#include "catalog_names.h"
#include "sqlwords.h"

enum { NAME_MAX_BYTES = 63, FUNCTIONS_MAX = 1 << 20, TEXT_WORDS_MAX = (1 << 24) - 1 };

/* FirstNormalObjectId of PostgreSQL: lower OIDs belong to built-in objects. */
enum { FIRST_USER_OID = 16384 };

/* The name in whole words, padded with NUL; n is at most NAME_MAX_BYTES. */
static void to_words(struct slice name, uint64_t w[CATALOG_NAME_WORDS])
{
    memset(w, 0, CATALOG_NAME_WORDS * sizeof(*w));
    memcpy(w, name.p, name.n);
}

/* 0 marks a free slot. */
static uint16_t slot_hash(uint64_t hash)
{
    return (uint16_t)(hash >> 24 | 1);
}

bool catalog_equal(const struct catalog *a, const struct catalog *b)
{
    BUG_ON(!a->sealed || !b->sealed);
    return a->mask == b->mask && a->used == b->used && a->text_n == b->text_n &&
           a->facts == b->facts && a->plain == b->plain && a->any_operator == b->any_operator &&
           a->hidden_effects == b->hidden_effects && a->ddl_effects == b->ddl_effects &&
           a->operators_n == b->operators_n && a->settings_n == b->settings_n &&
           memcmp(a->operators, b->operators, a->operators_n) == 0 &&
           memcmp(a->settings, b->settings, a->settings_n) == 0 &&
           memcmp(a->slots, b->slots, (a->mask + 1) * sizeof(*a->slots)) == 0 &&
           memcmp(a->text, b->text, a->text_n * sizeof(*a->text)) == 0;
}

static struct catalog_slot *find_slot(const struct catalog *c, const uint64_t *w, size_t n,
                                      uint64_t hash)
{
    uint32_t i = (uint32_t)hash & c->mask;
    for (uint32_t step = 0; step <= c->mask; step++, i = (i + 1) & c->mask) {
        struct catalog_slot *s = &c->slots[i];
        if (!s->hash)
            return s;
        if (s->hash != slot_hash(hash) || s->len != n)
            continue;
        const uint64_t *text = c->text + s->at;
        size_t k = 0;
        while (text[k] == w[k] && 8 * (k + 1) < n)
            k++;
        if (text[k] == w[k])
            return s;
    }
    BUG("a catalog's table is never full");
}

const struct catalog_slot *catalog_probe(const struct catalog *c, const uint64_t *w, size_t n,
                                         uint64_t hash)
{
    const struct catalog_slot *s = find_slot(c, w, n, hash);
    return s->hash ? s : NULL;
}

struct slice catalog_next(const struct catalog *c, uint32_t *at, uint64_t *bits)
{
    while (*at <= c->mask) {
        const struct catalog_slot *s = &c->slots[(*at)++];
        *bits = s->flags;
        if (s->hash && s->len > 0)
            return (struct slice){(const char *)(c->text + s->at), s->len};
    }
    return slice_of("");
}

/* The slot of a name, new or not; NULL if there is no room. */
static struct catalog_slot *put(struct catalog *c, struct slice name)
{
    uint64_t w[CATALOG_NAME_WORDS];
    to_words(name, w);
    const uint64_t hash = catalog_hash(w, name.n);
    struct catalog_slot *s = find_slot(c, w, name.n, hash);
    if (s->hash)
        return s;
    const uint32_t words = (uint32_t)((name.n + 7) / 8);
    if (c->used == c->used_max || c->text_cap - c->text_n < words)
        return NULL;
    memcpy(c->text + c->text_n, w, words * sizeof(*w));
    *s = (struct catalog_slot){
        .hash = slot_hash(hash), .at = c->text_n & TEXT_WORDS_MAX, .len = (uint8_t)name.n};
    c->filter[(hash >> 40) & c->filter_mask] |= UINT64_C(1) << (hash >> 58);
    c->text_n += words;
    c->used++;
    return s;
}

static bool is_odd(struct slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if ((uint8_t)name.p[i] > 127 || name.p[i] == '"')
            return true;
    /* The server may have cut it in front of a character of four bytes. */
    return name.n > NAME_MAX_BYTES - 4;
}

int catalog_add(struct catalog *c, struct slice name, uint64_t bits)
{
    BUG_ON(!c || c->sealed);
    if (name.n == 0 || name.n > NAME_MAX_BYTES || memchr(name.p, 0, name.n))
        return ERR_INVALID;
    struct catalog_slot *s = put(c, name);
    if (!s)
        return ERR_LIMIT;
    s->flags |= bits;
    c->odd_names |= is_odd(name) ? bits : 0;
    return 0;
}

/* The key words share the table, so that one look tells everything of a name. */
static int add_words(struct catalog *c)
{
    size_t n;
    const struct word_row *rows = word_rows(&n);
    for (size_t i = 0; i < n; i++) {
        struct catalog_slot *s = put(c, (struct slice){rows[i].text, rows[i].n});
        if (!s)
            return ERR_LIMIT;
        s->word = rows[i].id;
        s->word_flags = rows[i].flags;
    }
    return 0;
}

/* A power of two of slots that n names fill to at most a half. */
static size_t slots_for(size_t n)
{
    size_t slots = 16;
    while (slots / 2 < n)
        slots *= 2;
    return slots;
}

static size_t builtin_count(void)
{
    size_t words;
    (void)word_rows(&words);
    return catalog_names_count() + words;
}

/* A slot, its share of the filter (a word for four slots), and its text if it has 16 bytes. */
enum { SLOT_BYTES = sizeof(struct catalog_slot) + sizeof(uint64_t) / 4 };

size_t catalog_size(size_t names, size_t text_bytes)
{
    if (names > FUNCTIONS_MAX) /* more is refused as it comes */
        names = FUNCTIONS_MAX;
    const size_t all = names + builtin_count();
    const size_t table = slots_for(all) * SLOT_BYTES;
    const size_t text = text_bytes + 8 * all + 32 * builtin_count();
    /* catalog_init gives the table at most a half. */
    return 2 * (table > text ? table : text);
}

int catalog_init(struct catalog *c, void *mem, size_t cap)
{
    int rc = catalog_init_plain(c, mem, cap);
    if (rc < 0)
        return rc;
    c->plain = false;
    rc = catalog_names_add(c);
    return rc < 0 ? rc : add_words(c);
}

int catalog_init_plain(struct catalog *c, void *mem, size_t cap)
{
    BUG_ON(!c || (!mem && cap));
    BUG_ON((uintptr_t)mem % alignof(uint64_t) != 0);
    size_t slots = 16;
    if (slots * SLOT_BYTES > cap / 2)
        return ERR_LIMIT;
    while (slots < (size_t)FUNCTIONS_MAX * 2 && 2 * slots * SLOT_BYTES <= cap / 2)
        slots *= 2;
    const size_t table = slots * SLOT_BYTES, text_cap = (cap - table) / sizeof(uint64_t);
    uint64_t *words = mem;
    *c = (struct catalog){
        .filter = words,
        .filter_mask = (uint32_t)(slots / 4 - 1),
        .slots = (struct catalog_slot *)(void *)(words + slots / 4),
        .mask = (uint32_t)(slots - 1),
        .used_max = (uint32_t)(slots / 4 * 3),
        .plain = true,
        .text = words + table / sizeof(uint64_t),
        .text_cap = text_cap > TEXT_WORDS_MAX ? TEXT_WORDS_MAX : (uint32_t)text_cap,
    };
    memset(mem, 0, table);
    return 0;
}

int catalog_add_function(struct catalog *c, struct slice name, bool is_volatile)
{
    int rc = catalog_add(c, name, is_volatile ? CATALOG_BIT_UNSAFE : CATALOG_BIT_SAFE);
    if (rc == 0)
        c->n_functions++;
    return rc;
}

/* What the grammar itself makes of LIKE and SIMILAR TO, and of comparisons that no operator is written for (IN, DISTINCT,
 * GROUP BY, ...). */
static unsigned operator_facts(struct slice name)
{
    static const char *const like[] = {"~~", "!~~", "~~*", "!~~*", "~", "!~"};
    static const char *const compare[] = {"=", "<>", "<", ">", "<=", ">="};
    if (slice_eq_any(name, like, ARRAY_LEN(like)))
        return CATALOG_FACT_LIKE;
    if (slice_eq_any(name, compare, ARRAY_LEN(compare)))
        return CATALOG_FACT_UNSAFE;
    return 0;
}

/* With a NUL behind it. False: no room. */
static bool append(char *list, size_t cap, uint16_t *n, struct slice name)
{
    if (name.n + 1 > cap - *n)
        return false;
    memcpy(list + *n, name.p, name.n);
    *n = (uint16_t)(*n + name.n);
    list[(*n)++] = '\0';
    return true;
}

static int add_operator(struct catalog *c, struct slice name, uint64_t bits)
{
    const unsigned implied = operator_facts(name), effects = catalog_if_called(bits);
    const int rc = catalog_add(c, name, bits);
    if (rc < 0)
        return rc;
    c->hidden_effects |= implied ? effects & ~(unsigned)(EFFECT_PRIMARY | EFFECT_NODAL) : 0U;
    c->facts |= effects & EFFECT_PRIMARY ? implied : 0U;
    if (!append(c->operators, sizeof(c->operators), &c->operators_n, name))
        c->any_operator |= effects;
    return 0;
}

/* A built-in name has its pin already. */
static int add_stateless(struct catalog *c, struct slice name)
{
    const int rc = catalog_add(c, name, CATALOG_BIT_STATELESS);
    if (rc == 0)
        put(c, name)->flags &= ~CATALOG_CALLED(EFFECT_PINS);
    return rc;
}

/* The slot of this key has the number of the cause's slot in place of bits. */
static struct slice cause_key(struct slice name, char key[NAME_MAX_BYTES])
{
    const size_t n = name.n < NAME_MAX_BYTES ? name.n : NAME_MAX_BYTES - 1;
    key[0] = '\1';
    if (n > 0)
        memcpy(key + 1, name.p, n);
    return (struct slice){key, n + 1};
}

int catalog_add_cause(struct catalog *c, struct slice name, struct slice cause)
{
    char key[NAME_MAX_BYTES];
    const int rc = catalog_add(c, cause, 0);
    if (rc < 0)
        return rc;
    struct catalog_slot *s = put(c, cause_key(name, key));
    if (s && !s->flags)
        s->flags = (uint64_t)(put(c, cause) - c->slots) + 1;
    return s ? 0 : ERR_LIMIT;
}

struct slice catalog_cause(const struct catalog *c, struct slice name)
{
    char key[NAME_MAX_BYTES];
    const uint64_t at = catalog_lookup(c, cause_key(name, key)) - 1;
    if (at > c->mask)
        return slice_of(NULL);
    return (struct slice){(const char *)(c->text + c->slots[at].at), c->slots[at].len};
}

int catalog_add_row(struct catalog *c, const char *kind, struct slice name, uint64_t bits)
{
    BUG_ON(!c || c->sealed);
    switch (kind ? kind[0] : '\0') {
    case 'f':
        c->n_functions++;
        return catalog_add(c, name, bits);
    case 'r':
        c->n_relations++;
        return catalog_add(c, name, bits);
    case 'k':
        return catalog_add(c, name, bits);
    case 'v':
        return add_stateless(c, name);
    case 'o':
        return add_operator(c, name, bits);
    case 's':
        if (name.n == 0 || name.n > NAME_MAX_BYTES || memchr(name.p, 0, name.n))
            return ERR_INVALID;
        (void)append(c->settings, sizeof(c->settings), &c->settings_n, name);
        return 0;
    case 'd':
        c->facts |= (unsigned)bits;
        return 0;
    default:
        return ERR_INVALID;
    }
}

unsigned catalog_operator(const struct catalog *c, struct slice run)
{
    unsigned effects = c->any_operator;
    for (const char *p = c->operators; p < c->operators + c->operators_n; p += strlen(p) + 1) {
        if (memmem(run.p, run.n, p, strlen(p)))
            effects |= catalog_if_called(catalog_lookup(c, slice_of(p)));
    }
    return effects;
}

static uint64_t mix(uint64_t id, const void *p, size_t n)
{
    return (id ^ slice_hash((struct slice){p, n})) * UINT64_C(0x9e3779b97f4a7c15);
}

/* What catalog_equal compares. */
static uint64_t identify(const struct catalog *c)
{
    const unsigned whole[] = {c->facts, c->plain, c->any_operator, c->hidden_effects,
                              c->ddl_effects};
    uint64_t id = mix(0, whole, sizeof(whole));
    id = mix(id, c->operators, c->operators_n);
    id = mix(id, c->settings, c->settings_n);
    id = mix(id, c->slots, (c->mask + 1) * sizeof(*c->slots));
    id = mix(id, c->text, c->text_n * sizeof(*c->text));
    return id ? id : 1;
}

void catalog_seal(struct catalog *c)
{
    BUG_ON(!c || c->sealed);
    BUG_ON(c->used > c->used_max);
    c->id = identify(c);
    c->sealed = true;
}

uint64_t catalog_lookup(const struct catalog *c, struct slice name)
{
    BUG_ON(!c || !c->sealed);
    if (name.n == 0 || name.n > NAME_MAX_BYTES)
        return 0;
    uint64_t w[CATALOG_NAME_WORDS];
    to_words(name, w);
    const struct catalog_slot *s = catalog_find(c, w, name.n, catalog_hash(w, name.n));
    uint64_t bits = s ? s->flags : 0;
    if (catalog_names_may_prefix(name) && !c->plain)
        bits |= catalog_names_prefix(name) &
                ~(bits & CATALOG_BIT_STATELESS ? CATALOG_CALLED(EFFECT_PINS) : 0);
    return bits;
}

uint64_t catalog_type(const struct catalog *c, uint32_t oid)
{
    char key[16];
    struct strbuf b;
    if (oid < FIRST_USER_OID)
        return 0;
    strbuf_init(&b, key, sizeof(key));
    strbuf_addf(&b, "#%u", (unsigned)oid);
    return catalog_lookup(c, (struct slice){key, b.n});
}

uint64_t catalog_setting(const struct catalog *c, struct slice name)
{
    char folded[NAME_MAX_BYTES];
    const char *dot = memchr(name.p, '.', name.n);
    if (!dot || name.n > sizeof(folded))
        return 0;
    for (size_t i = 0; i < name.n; i++)
        folded[i] = str_lower(name.p[i]);
    const struct slice whole = {folded, name.n}, prefix = {folded, (size_t)(dot - name.p) + 1};
    return (catalog_lookup(c, whole) & CATALOG_BIT_PORTABLE) |
           (catalog_lookup(c, prefix) & CATALOG_BIT_MODULE);
}
