/* Base64, by OpenSSL. Pure. */
#ifndef TANIST_BASE_BASE64_H
#define TANIST_BASE_BASE64_H

#include <stddef.h>
#include <stdint.h>

#include "attrs.h"
#include "str.h"

/* Room for n bytes in base64, with the NUL. */
#define BASE64_ROOM(n) ((((n) + 2) / 3) * 4 + 1)

/* Standard alphabet with padding, NUL-terminated; out must have BASE64_ROOM(n) bytes. Returns the length. */
size_t base64_encode(const void *p, size_t n, char *out);
/* Strict: no white space, padding required, no stray bits. 0, ERR_INVALID, or ERR_LIMIT if it is over cap. */
MUST_CHECK int base64_decode(struct slice in, uint8_t *out, size_t cap, size_t *out_n);

#endif
