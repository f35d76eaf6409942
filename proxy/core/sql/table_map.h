/* Which tables stand behind the names of a database: a view reads its base tables, a DELETE cascades, a trigger writes. Pure;
 * immutable once it is built (graph/graph.h), so any thread may use it.
 *
 * The map has a fixed size. Names are kept as hashes, and a name whose entries do not fit stands for every table. Each such loss
 * of precision adds slots and never takes one away. */
#ifndef TANIST_CORE_TABLE_MAP_H
#define TANIST_CORE_TABLE_MAP_H

#include <stdint.h>

#include "replication/base/str.h"
#include "proxy/core/slotset.h"
#include "lex_syntax.h"

enum table_effect {
    /* What a statement reads, and what it writes, if it uses the name. */
    EFFECT_OF_USE_READS = 0,
    EFFECT_OF_USE_WRITES,
    /* What it writes if the name is its target. */
    EFFECT_OF_TARGET,
    TABLE_EFFECT_NR
};

enum { TABLE_MAP_FILTER_WORDS = 1024, TABLE_MAP_CODE_WORDS = 256, TABLE_MAP_ENTRIES_MAX = 9024 };

/* The map tells this many names of SET clauses apart. */
enum { TABLE_MAP_CLAUSES = 12, TABLE_MAP_CLAUSE_BYTES = 64 };

/* Zeroed at first. */
struct table_map {
    /* A hash of all the rest; set by table_map_seal. */
    uint64_t id;
    /* Bloom filters of keys. The second one also has the facts of table_map_add_facts. */
    uint64_t known[TABLE_MAP_FILTER_WORDS], overflowed[TABLE_MAP_FILTER_WORDS];
    /* A Bloom filter of the names that reach a user's function; and whether any statement may. */
    uint64_t user_code[TABLE_MAP_CODE_WORDS];
    bool hidden_user_code;
    /* The operators that reach one, each with a NUL. Any statement counts if they do not fit. */
    char user_operators[63];
    /* What any statement may read and write through operators, casts and domains. */
    struct slotset hidden_reads, hidden_writes;
    /* The catalog has its names in the database's encoding, so a name in UTF-8 may be any of them. */
    bool unconverted;
    /* The FOOTPRINTS_OF_MARKS that some name has, and those that any statement has. */
    unsigned named_marks, hidden_marks;
    /* The custom setting of each bit of FOOTPRINTS_OF_CLAUSES, or "". */
    char clauses[TABLE_MAP_CLAUSES][TABLE_MAP_CLAUSE_BYTES];
    uint32_t n_entries;
    /* A part of the key, the effect and a slot; sorted. A table's own slot needs no entry. */
    uint32_t entries[TABLE_MAP_ENTRIES_MAX];
};

/* Adds a name, by its mentions_key(), with the slots of each effect. */
void table_map_add(struct table_map *m, uint64_t key,
                   const struct slotset effects[TABLE_EFFECT_NR]);
/* Adds to a name the facts from FOOTPRINT_BY_CODE to FOOTPRINT_BY_VIEW, as far as `facts` has them. */
void table_map_add_facts(struct table_map *m, uint64_t key, unsigned facts);
/* Adds to any name the FOOTPRINTS_OF_MARKS of its use, and those of a write to it. */
void table_map_add_marks(struct table_map *m, uint64_t key, unsigned of_use, unsigned of_target);
/* Returns the fact of code that has a SET clause for this custom setting. A name that finds no room
 * counts as computed. */
unsigned table_map_add_clause(struct table_map *m, struct slice name);
/* Records that a statement reaches a user's function if it uses the name, or has it as its target. */
void table_map_add_user_code(struct table_map *m, uint64_t key, bool as_target);
/* The same for a statement that has this operator. */
void table_map_add_user_operator(struct table_map *m, struct slice name);
/* Returns whether the map may have the name. */
bool table_map_knows(const struct table_map *m, uint64_t key);
/* Ends the building. */
void table_map_seal(struct table_map *m);

enum footprint_fact {
    /* The rest was filled in. A zeroed footprint says nothing, and stands for every table. */
    FOOTPRINT_KNOWN = 1,
    /* The statement changes a relation that the map lacks: a temporary table, or a new one. */
    FOOTPRINT_NEW_TARGET = 2,
    /* As in enum mentions_fact. */
    FOOTPRINT_MAINTENANCE = 4,
    FOOTPRINT_SEES_DATA = 8,
    /* The statement reads the system catalogs, itself or through a view or function. */
    FOOTPRINT_CATALOGS = 16,
    /* It reaches code that cannot be read, so its commit may not wait for the disk. */
    FOOTPRINT_OPAQUE_CODE = 32,
    /* As MENTIONS_ODD_NAME. */
    FOOTPRINT_ODD_NAME = 64,
    /* It reads a relation that the map lacks, and that is named as a serial column's sequence. */
    FOOTPRINT_SEQUENCE = 128,
    /* It reaches code that may lock a table against its readers. */
    FOOTPRINT_EXCLUDES_READERS = 256,
    /* It reads tables that are locked only when it runs: within a function, and as the partitions or
     * children of another one. */
    FOOTPRINT_BY_CODE = 512,
    FOOTPRINT_CHILDREN = 1024,
    /* It reads tables through a view or a policy. */
    FOOTPRINT_BY_VIEW = 2048,
    /* It reaches a function that has declared_types.h; one that may change search_path; one that
     * may create a temporary namesake of a declared type; and setval(), if a sequence has a cache. */
    FOOTPRINT_DECLARES_TYPES = 1 << 12,
    FOOTPRINT_SETS_PATH = 1 << 13,
    FOOTPRINT_HIDES_TYPE = 1 << 14,
    FOOTPRINT_MOVES_SEQUENCE = 1 << 15,
    /* It reaches code that computes the name of a setting; and a SET clause for one of
     * table_map.clauses. */
    FOOTPRINT_COMPUTES_NAMES = 1 << 16,
    FOOTPRINT_FIRST_CLAUSE = 1 << 17,
    FOOTPRINTS_OF_CLAUSES = (FOOTPRINT_FIRST_CLAUSE << TABLE_MAP_CLAUSES) - FOOTPRINT_FIRST_CLAUSE,
    FOOTPRINTS_OF_NAMES = FOOTPRINT_COMPUTES_NAMES | FOOTPRINTS_OF_CLAUSES,
    FOOTPRINTS_OF_MARKS = FOOTPRINT_DECLARES_TYPES | FOOTPRINT_SETS_PATH | FOOTPRINT_HIDES_TYPE |
                          FOOTPRINT_MOVES_SEQUENCE | FOOTPRINTS_OF_NAMES,
    /* It reaches a function that is neither built in nor part of an extension. */
    FOOTPRINT_USER_CODE = FOOTPRINT_FIRST_CLAUSE << TABLE_MAP_CLAUSES,
};

/* The tables that a text may read and write. */
struct footprint {
    struct slotset reads, writes;
    /* The slots come from the table map with this id. It is 0 if they depend on none. */
    uint64_t map_id;
    /* enum footprint_fact */
    unsigned facts;
};

/* Finds the footprint of SQL text. Without a map (NULL), a text that sees data reads and writes every table. */
void footprint_of(struct slice sql, const struct table_map *m, enum lex_syntax syntax,
                  struct footprint *out);
/* Adds to f what the use of one name reads and writes. key: its mentions_key(). m may be NULL.
 * Returns false if the map lacks the name. */
bool footprint_add_name(struct footprint *f, const struct table_map *m, uint64_t key);
/* Widens f to every table. */
void footprint_add_all(struct footprint *f);
/* Adds only the reads of `more` to f. Slots of two different maps stand for every table. */
void footprint_merge_reads(struct footprint *f, const struct footprint *more);
/* Adds `more` to f. */
void footprint_merge(struct footprint *f, const struct footprint *more);

#endif
