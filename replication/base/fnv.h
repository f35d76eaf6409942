/* The hash FNV-1a. Unlike slice_hash() it is the same in every process and version, so its values
 * may be stored and shown. Pure. */
#ifndef TANIST_BASE_FNV_H
#define TANIST_BASE_FNV_H

#include <stdint.h>

#include "str.h"

#define FNV_BASIS UINT64_C(0xcbf29ce484222325)

/* Returns a hash that began as FNV_BASIS, extended by one value. */
static inline uint64_t fnv_add(uint64_t hash, uint64_t value)
{
    return (hash ^ value) * UINT64_C(0x100000001b3);
}

static inline uint64_t fnv64(struct slice s)
{
    uint64_t hash = FNV_BASIS;
    for (size_t i = 0; i < s.n; i++)
        hash = fnv_add(hash, (uint8_t)s.p[i]);
    return hash;
}

static inline uint32_t fnv32(struct slice s)
{
    uint32_t hash = 2166136261U;
    for (size_t i = 0; i < s.n; i++)
        hash = (hash ^ (uint8_t)s.p[i]) * 16777619U;
    return hash;
}

#endif
