/* What the C library's allocator offers beyond malloc(). glibc has both functions, and musl has neither. Any thread. */
#ifndef TANIST_BASE_ALLOCATOR_H
#define TANIST_BASE_ALLOCATOR_H

#include <stddef.h>

struct allocator_usage {
    bool known; /* if not, all counts are 0 */
    size_t used_bytes;
    size_t freed_bytes; /* kept for later allocations */
    size_t system_bytes;
};

/* Returns the counts of the whole process. This locks the arena of each thread in turn. */
struct allocator_usage allocator_usage(void);

/* Makes all threads allocate from one arena, as they always do with musl. Call it before they start. */
void allocator_use_one_arena(void);

#endif
