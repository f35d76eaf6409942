/* CRC-32C, the checksum of WAL records. Pure. */
#ifndef TANIST_WAL_CRC32C_H
#define TANIST_WAL_CRC32C_H

#include <stddef.h>
#include <stdint.h>

/* Returns the checksum of earlier bytes, whose checksum is `crc`, followed by these. That of no bytes is 0. It uses the instructions
 * of x86-64 and ARMv8 if the processor has them. */
uint32_t crc32c_add(uint32_t crc, const uint8_t *p, size_t n);

/* Returns the same without special instructions. */
uint32_t crc32c_add_portable(uint32_t crc, const uint8_t *p, size_t n);

#endif
