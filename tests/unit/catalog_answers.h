/* Short forms of catalog_lookup() for tests. */
#ifndef TANIST_TESTS_CATALOG_ANSWERS_H
#define TANIST_TESTS_CATALOG_ANSWERS_H

#include "proxy/core/sql/catalog.h"

enum catalog_answer { CATALOG_ABSENT = 0, CATALOG_SAFE, CATALOG_UNSAFE };

/* Returns whether a function of this folded name may be called on a replica. */
static inline enum catalog_answer catalog_function(const struct catalog *c, struct slice name)
{
    const uint64_t bits = catalog_lookup(c, name);
    if (bits & CATALOG_BIT_UNSAFE)
        return CATALOG_UNSAFE;
    return bits & CATALOG_BIT_SAFE ? CATALOG_SAFE : CATALOG_ABSENT;
}

/* Returns true if an object of this name must be read on the primary. */
static inline bool catalog_is_primary(const struct catalog *c, struct slice name)
{
    return (catalog_lookup(c, name) & CATALOG_BIT_PRIMARY) != 0;
}

#endif
