/* A map from bytes to a number, for look-ups by name. Allocates; one thread. */
#ifndef TANIST_BASE_MAP_H
#define TANIST_BASE_MAP_H

#include <stddef.h>

#include "attrs.h"

struct map; /* NULL is an empty one */

enum { MAP_ABSENT = -1 };

int map_get(const struct map *m, const void *key, size_t n);
/* Copies the key; a number of before is replaced. False without memory. number >= 0. */
bool map_put(struct map **m, const void *key, size_t n, int number) MUST_CHECK;
void map_free(struct map **m);

#endif
