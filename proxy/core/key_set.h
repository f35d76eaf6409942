/* A small set of hashes. A zeroed one is empty. Pure. */
#ifndef TANIST_CORE_KEY_SET_H
#define TANIST_CORE_KEY_SET_H

#include <stdint.h>

enum { KEY_SET_MAX = 63 };

struct key_set {
    uint8_t n;
    /* A key has found no room. */
    bool overflowed;
    uint32_t keys[KEY_SET_MAX];
};

/* Returns true if the set has the key. s may be NULL. */
static inline bool key_set_has(const struct key_set *s, uint32_t key)
{
    for (unsigned i = 0; s && i < s->n; i++)
        if (s->keys[i] == key)
            return true;
    return false;
}

/* Returns true if the set lacked the key, whether or not there was room for it. */
static inline bool key_set_add(struct key_set *s, uint32_t key)
{
    if (key_set_has(s, key))
        return false;
    if (s->n == KEY_SET_MAX)
        s->overflowed = true;
    else
        s->keys[s->n++] = key;
    return true;
}

/* Returns true if `whole` is known to have each key of `part`. Both may be NULL. */
static inline bool key_set_contains(const struct key_set *whole, const struct key_set *part)
{
    for (unsigned i = 0; part && i < part->n; i++)
        if (!key_set_has(whole, part->keys[i]))
            return false;
    return !part || !part->overflowed;
}

#endif
