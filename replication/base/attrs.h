/* Compiler attributes, checked in one place so that gcc and clang agree. Pure; no runtime code. */
#ifndef TANIST_BASE_ATTRS_H
#define TANIST_BASE_ATTRS_H

#include <alloca.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Unlike with [[nodiscard]], a cast to void does not silence gcc. */
#define MUST_CHECK             __attribute__((warn_unused_result))
#define PRINTF_LIKE(fmt, args) __attribute__((format(printf, fmt, args)))
#define ALWAYS_INLINE          inline __attribute__((always_inline))
#define NOINLINE               __attribute__((noinline)) /* keeps a large frame out of a hot caller */
#define COLD                   __attribute__((cold)) /* the ways to it are laid out apart from the usual ones */
#define LIKELY(x)              __builtin_expect(!!(x), 1)
#define UNLIKELY(x)            __builtin_expect(!!(x), 0)

#define ARRAY_LEN(a)           (sizeof(a) / sizeof((a)[0]))

/* Member i of a set of up to 64, such as a set of nodes. */
#define BIT(i) (UINT64_C(1) << (i))

/* The struct that holds `member` at `ptr`. */
#define CONTAINER_OF(ptr, type, member) ((type *)(void *)((char *)(ptr)-offsetof(type, member)))

/* These have bounded or checked replacements: str_*, snprintf, conf's parsers. Their own headers are included above,
 * because a poisoned name may not even be declared afterwards. */
#undef alloca
#undef strcpy
#undef strcat
#undef sprintf
#pragma GCC poison strcpy strcat sprintf strtok gets atoi atol alloca

#endif
