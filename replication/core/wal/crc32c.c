#include "crc32c.h"

#include <string.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#define HAS_INSTRUCTIONS()  __builtin_cpu_supports("sse4.2")
#define WITH_INSTRUCTIONS   __attribute__((target("sse4.2")))
#define ADD_WORD(crc, word) ((crc) = (uint32_t)_mm_crc32_u64(crc, word))
#define ADD_BYTE(crc, byte) ((crc) = _mm_crc32_u8(crc, byte))
#elif defined(__AARCH64EL__)
#include <sys/auxv.h>
/* gcc and clang disagree on how a single function enables these instructions, but their assemblers do not. */
#define HAS_INSTRUCTIONS() (getauxval(AT_HWCAP) & HWCAP_CRC32)
#define WITH_INSTRUCTIONS
#define ADD_WORD(crc, word) \
    __asm__ volatile(".arch_extension crc\ncrc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(word))
#define ADD_BYTE(crc, byte) \
    __asm__ volatile(".arch_extension crc\ncrc32cb %w0, %w0, %w1" : "+r"(crc) : "r"(byte))
#endif

/* One step of the division by the reflected Castagnoli polynomial, and the remainders after four steps. */
#define STEP(x)    (((x) >> 1) ^ (((x) % 2) * 0x82F63B78U))
#define NIBBLE(x)  STEP(STEP(STEP(STEP(x))))
#define NIBBLES(x) NIBBLE(x), NIBBLE((x) + 1), NIBBLE((x) + 2), NIBBLE((x) + 3)
static const uint32_t remainders[16] = {NIBBLES(0U), NIBBLES(4U), NIBBLES(8U), NIBBLES(12U)};

uint32_t crc32c_add_portable(uint32_t crc, const uint8_t *p, size_t n)
{
    crc = ~crc;
    for (size_t i = 0; i < n; i++) {
        crc ^= p[i];
        crc = (crc >> 4) ^ remainders[crc % 16];
        crc = (crc >> 4) ^ remainders[crc % 16];
    }
    return ~crc;
}

#ifdef HAS_INSTRUCTIONS
WITH_INSTRUCTIONS static uint32_t add_by_instructions(uint32_t crc, const uint8_t *p, size_t n)
{
    crc = ~crc;
    for (uint64_t word; n >= sizeof word; p += sizeof word, n -= sizeof word) {
        memcpy(&word, p, sizeof word);
        ADD_WORD(crc, word);
    }
    for (size_t i = 0; i < n; i++)
        ADD_BYTE(crc, p[i]);
    return ~crc;
}
#endif

uint32_t crc32c_add(uint32_t crc, const uint8_t *p, size_t n)
{
#ifdef HAS_INSTRUCTIONS
    if (HAS_INSTRUCTIONS())
        return add_by_instructions(crc, p, n);
#endif
    return crc32c_add_portable(crc, p, n);
}
