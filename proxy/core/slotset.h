/* Sets of table slots. Pure.
 *
 * The name of a table hashes to one of SLOTS_NR slots, so a set of tables has a fixed size. Tables that share a slot are not
 * distinguished, which only makes a read wait for more commits than it must. */
#ifndef TANIST_CORE_SLOTSET_H
#define TANIST_CORE_SLOTSET_H

#include <stddef.h>
#include <stdint.h>

enum {
    /* Written by a statement whose tables are not known. Every read depends on it. */
    SLOT_ANY_TABLE = 0,
    /* The same for roles and databases. All databases of a cluster share this slot. */
    SLOT_SHARED,
    /* Written by every write. A read whose tables are not known depends on it. */
    SLOT_ANY_WRITE,
    SLOT_FIRST_TABLE,
    SLOTS_NR = 512,
    SLOTSET_WORDS = SLOTS_NR / 64
};

struct slotset {
    uint64_t words[SLOTSET_WORDS];
};

/* key: of mentions_key(). */
static inline unsigned slot_of_key(uint64_t key)
{
    return SLOT_FIRST_TABLE + (unsigned)(key % (SLOTS_NR - SLOT_FIRST_TABLE));
}

static inline void slotset_add(struct slotset *s, unsigned slot)
{
    s->words[slot / 64] |= UINT64_C(1) << slot % 64;
}

static inline bool slotset_has(const struct slotset *s, unsigned slot)
{
    return s->words[slot / 64] >> slot % 64 & 1;
}

/* Adds `more`, which must be another set, to s. */
static inline void slotset_add_all(struct slotset *restrict s, const struct slotset *restrict more)
{
#pragma GCC unroll 4
    for (int i = 0; i < SLOTSET_WORDS; i++)
        s->words[i] |= more->words[i];
}

/* Adds `more` to s. Returns whether s has grown. */
static inline bool slotset_merge(struct slotset *s, const struct slotset *more)
{
    uint64_t added = 0;
    for (int i = 0; i < SLOTSET_WORDS; i++) {
        added |= more->words[i] & ~s->words[i];
        s->words[i] |= more->words[i];
    }
    return added != 0;
}

static inline struct slotset slotset_without(struct slotset s, const struct slotset *less)
{
    for (int i = 0; i < SLOTSET_WORDS; i++)
        s.words[i] &= ~less->words[i];
    return s;
}

/* Returns the lowest slot of s that is `from` or higher, or SLOTS_NR. */
static inline unsigned slotset_next(const struct slotset *s, unsigned from)
{
    if (from >= SLOTS_NR)
        return SLOTS_NR;
    size_t i = from / 64;
    uint64_t word = s->words[i] & UINT64_MAX << from % 64;
    while (word == 0) {
        if (++i == SLOTSET_WORDS)
            return SLOTS_NR;
        word = s->words[i];
    }
    return (unsigned)i * 64 + (unsigned)__builtin_ctzll(word);
}

static inline bool slotset_empty(const struct slotset *s)
{
    uint64_t any = 0;
    for (int i = 0; i < SLOTSET_WORDS; i++)
        any |= s->words[i];
    return any == 0;
}

#define SLOTSET_FOR_EACH(slot, s)                               \
    for (unsigned slot = slotset_next(s, 0); (slot) < SLOTS_NR; \
         (slot) = slotset_next(s, (slot) + 1))

#endif
