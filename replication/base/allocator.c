#include "allocator.h"

#include <malloc.h>

struct allocator_usage allocator_usage(void)
{
#ifndef __GLIBC__
    return (struct allocator_usage){.known = false};
#elif __GLIBC__ > 2 || __GLIBC_MINOR__ >= 33
    const struct mallinfo2 m = mallinfo2();
    return (struct allocator_usage){true, m.uordblks, m.fordblks, m.arena + m.hblkhd};
#else
    const struct mallinfo m = mallinfo();
    return (struct allocator_usage){true, (unsigned)m.uordblks, (unsigned)m.fordblks,
                                    (size_t)(unsigned)m.arena + (unsigned)m.hblkhd};
#endif
}

void allocator_use_one_arena(void)
{
#ifdef M_ARENA_MAX
    (void)mallopt(M_ARENA_MAX, 1);
#endif
}
