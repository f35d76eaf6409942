/* What one database says about its names: which functions are safe to call on a replica, and which relations must be
 * read on the primary. Pure; lives in memory lent by the caller; immutable after catalog_seal, then any thread may look
 * things up. It is derived from the catalog graph (graph/graph.h).
 *
 * A function name is safe if every overload in every schema is. If some are and others not, the catalog also has what their
 * calls look like: "name(2)" is all of that name that take two arguments, "schema.name(2)" those of a schema.
 * Functions and relations whose answer depends on the node (pg_is_in_recovery, pg_stat_activity, ...) or that act on
 * the session or the server are built in as not safe, whatever pg_proc calls them. */
#ifndef TANIST_CORE_CATALOG_H
#define TANIST_CORE_CATALOG_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "effects.h"

struct catalog_slot {
    uint64_t flags;
    /* Index of its first word in text, and its length in bytes. */
    uint32_t at : 24, len : 8;
    uint16_t hash;            /* 0: free */
    uint8_t word, word_flags; /* of the key word that the bare name is: sqlwords.h */
};

enum { CATALOG_OPERATORS_BYTES = 256, CATALOG_SETTINGS_BYTES = 3000 };

/* What concerns the whole database. */
enum catalog_fact {
    /* A write to some table, or an event trigger, may change the session: see CATALOG_WRITTEN. */
    CATALOG_FACT_TRIGGERS = 1,
    CATALOG_FACT_UNSAFE = 8, /* nothing is a read: what no text shows is volatile */
    CATALOG_FACT_RULES = 64, /* a rule may return rows, or a deferred trigger ask for the query */
    CATALOG_FACT_LIKE = 16,  /* LIKE, ILIKE or SIMILAR TO may be a volatile operator */
    CATALOG_FACT_PARTLY =
        128, /* replicas do not have all of its relations: there are unlogged or foreign ones */
    /* The database has a sequence, and one that hands several numbers to a backend at once. */
    CATALOG_FACT_SEQUENCES = 256,
    CATALOG_FACT_CACHED_SEQUENCES = 512,
    /* Some code has EFFECT_UNNAMED_SETTING. */
    CATALOG_FACT_HIDDEN = 1024,
    /* Some code has EFFECT_FOLDS, and dynamic SQL may reach it. */
    CATALOG_FACT_FOLDS = 2048,
    /* Some roles may lack the right to call the functions of a gate (core/route/gate.h), or a view
     * or policy uses cmin, xmax or cmax, which change without a commit. */
    CATALOG_FACT_NO_GATE = 4096,
    /* Some roles may lack the right to list their locks (locked_relations.h). */
    CATALOG_FACT_HIDDEN_LOCKS = 8192,
    /* A volatile function in C or another unreadable language may take an advisory lock. */
    CATALOG_FACT_UNSEEN_LOCKERS = 16384,
};

struct catalog {
    struct catalog_slot *slots;
    uint32_t mask; /* slots - 1, a power of two */
    uint32_t used, used_max;
    uint64_t *
        filter; /* a bit for each hash; most names of a statement are not here, and this tells it at once */
    uint32_t filter_mask;
    uint64_t *text;                          /* names, padded with NUL to whole words */
    uint32_t text_n, text_cap;               /* words */
    uint32_t n_functions, n_relations;       /* as added; for SHOW */
    unsigned facts;                          /* enum catalog_fact */
    char operators[CATALOG_OPERATORS_BYTES]; /* those with effects, each with a NUL */
    uint16_t operators_n;
    /* Every operator has the effects of those that found no room. */
    unsigned any_operator;
    /* Every statement has the effects of casts and comparisons of built-in types. */
    unsigned hidden_effects;
    /* Utility commands have the effects of event triggers and TRUNCATE triggers. */
    unsigned ddl_effects;
    /* These are the bits of all names that a client can write otherwise: MENTIONS_ODD_NAME. */
    uint64_t odd_names;
    /* Custom settings (my.var) that functions, policies and views name, each with a NUL; as many as fit. */
    char settings[CATALOG_SETTINGS_BYTES];
    uint16_t settings_n;
    bool plain; /* without the built-in names */
    bool sealed;
    uint64_t id; /* made of all that it holds, when it is sealed; never 0 */
};

/* 0: there is none. */
static inline uint64_t catalog_id(const struct catalog *c)
{
    return c ? c->id : 0;
}

/* Memory that is certainly enough for so many names of so many bytes in all (counted once each). */
size_t catalog_size(size_t names, size_t text_bytes);

/* An empty catalog in mem[cap], aligned for any object, lent until its last use. Adds the built-in names, and fails with
 * ERR_LIMIT if not even they fit. */
int catalog_init(struct catalog *c, void *mem, size_t cap) MUST_CHECK;

/* The same without the built-in names: for the settings read_functions and write_functions. */
int catalog_init_plain(struct catalog *c, void *mem, size_t cap) MUST_CHECK;

/* The bits of a name hold enum effect three times: for a statement that has the name anywhere, that
 * calls it, and that writes it (triggers, defaults, rules and cascades). */
#define CATALOG_NAMED(effects)   ((uint64_t)(effects))
#define CATALOG_CALLED(effects)  ((uint64_t)(effects) << EFFECTS_NR)
#define CATALOG_WRITTEN(effects) ((uint64_t)(effects) << 2 * EFFECTS_NR)
#define CATALOG_BIT_PRIMARY      CATALOG_NAMED(EFFECT_PRIMARY)
/* At least one function of the name is not safe on a replica, or at least one is. */
#define CATALOG_BIT_UNSAFE CATALOG_CALLED(EFFECT_PRIMARY)
#define CATALOG_BIT_SAFE   CATALOG_WRITTEN(EFFECT_TIME)

/* That bit and those of keys that are no names are bits that no write has (EFFECTS_OF_ROUTING). */
/* A custom setting is not in the server's configuration, so it has one value on every node. */
#define CATALOG_BIT_PORTABLE CATALOG_WRITTEN(EFFECT_PRIMARY)
/* A name without a dot: stateless_functions lists the function, language or extension. */
#define CATALOG_BIT_STATELESS CATALOG_WRITTEN(EFFECT_PRIMARY)
/* "function=name": each call of the function sets the custom setting (set_order.h). */
#define CATALOG_BIT_SETTER CATALOG_WRITTEN(EFFECT_PRIMARY)
/* "prefix.": a library of the database may define settings with this prefix when it is loaded. */
#define CATALOG_BIT_MODULE CATALOG_WRITTEN(EFFECT_NODAL)
/* "#oid": the code of this type reads or writes tables. */
#define CATALOG_BIT_TABLES CATALOG_WRITTEN(EFFECT_NODAL)
static_assert((EFFECTS_ALL - EFFECTS_OF_ROUTING) >> (64 - 2 * EFFECTS_NR) == 0,
              "the effects of a write fit");

static inline unsigned catalog_if_named(uint64_t bits)
{
    return bits & EFFECTS_ALL;
}

static inline unsigned catalog_if_called(uint64_t bits)
{
    return bits >> EFFECTS_NR & EFFECTS_ALL;
}

static inline unsigned catalog_if_written(uint64_t bits)
{
    return bits >> 2 * EFFECTS_NR & (EFFECTS_ALL - EFFECTS_OF_ROUTING);
}

/* Names are as stored in the system catalogs (folded already), of 1 to 63 bytes; others are ERR_INVALID. ERR_LIMIT if
 * the memory is used up: drop the catalog then, an incomplete one would be wrong. Bits add up, in whatever order they come. */
int catalog_add(struct catalog *c, struct slice name, uint64_t bits) MUST_CHECK;
int catalog_add_function(struct catalog *c, struct slice name, bool is_volatile) MUST_CHECK;
/* Adds a name of a kind: "f" function, "r" relation or type, "k" key that is no name, "o" operator,
 * "s" custom setting, "v" item of stateless_functions, "d" enum catalog_fact without a name. Other kinds are ERR_INVALID. */
int catalog_add_row(struct catalog *c, const char *kind, struct slice name, uint64_t bits)
    MUST_CHECK;
/* Records the function for whose sake a name has EFFECT_PINS. An empty name stands for what no text
 * shows. The first cause of a name stays. */
int catalog_add_cause(struct catalog *c, struct slice name, struct slice cause) MUST_CHECK;
void catalog_seal(struct catalog *c);
/* Sealed ones that had the same rows, in the same order. */
bool catalog_equal(const struct catalog *a, const struct catalog *b);

/* Returns the next name from slot *at on, with its bits, or an empty slice at the end; borrowed. */
struct slice catalog_next(const struct catalog *c, uint32_t *at, uint64_t *bits);

/* All of it at once; 0: not known. */
uint64_t catalog_lookup(const struct catalog *c, struct slice name);

/* Returns what catalog_add_cause has recorded, or an empty slice; borrowed. */
struct slice catalog_cause(const struct catalog *c, struct slice name);
/* Returns whether stateless_functions lists this folded name. c may be NULL. */
static inline bool catalog_is_stateless(const struct catalog *c, struct slice name)
{
    return c && (catalog_lookup(c, name) & CATALOG_BIT_STATELESS);
}

/* catalog_lookup for whoever has the name in words already, padded with NUL, and its catalog_hash: NULL or the slot. Prefixes are
 * not looked at. For the classifier, which looks up every name of a statement. */
enum { CATALOG_NAME_WORDS = 8 };
static inline uint64_t catalog_hash(const uint64_t *w, size_t n)
{
    uint64_t h = n * UINT64_C(0x9e3779b97f4a7c15);
    for (size_t i = 0; i < (n + 7) / 8; i++) {
        h = (h ^ w[i]) * UINT64_C(0xff51afd7ed558ccd);
        h ^= h >> 32;
    }
    return h;
}
/* Of a name of one to eight bytes: the same. */
static inline uint64_t catalog_hash_word(uint64_t w, size_t n)
{
    const uint64_t h = (n * UINT64_C(0x9e3779b97f4a7c15) ^ w) * UINT64_C(0xff51afd7ed558ccd);
    return h ^ h >> 32;
}
const struct catalog_slot *catalog_probe(const struct catalog *c, const uint64_t *w, size_t n,
                                         uint64_t hash);
static inline const struct catalog_slot *catalog_find(const struct catalog *c, const uint64_t *w,
                                                      size_t n, uint64_t hash)
{
    const uint64_t bits = c->filter[(hash >> 40) & c->filter_mask];
    return (bits >> (hash >> 58)) & 1 ? catalog_probe(c, w, n, hash) : NULL;
}

/* Bits of the type with this OID; 0 for nearly all. */
uint64_t catalog_type(const struct catalog *c, uint32_t oid);
/* Bits of a custom setting, whose name may have any case: CATALOG_BIT_PORTABLE, CATALOG_BIT_MODULE. */
uint64_t catalog_setting(const struct catalog *c, struct slice name);

/* Returns the effects of the operators that a run of operator characters may hold. */
unsigned catalog_operator(const struct catalog *c, struct slice run);

#endif
