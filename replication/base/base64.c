#include "base64.h"

#include <string.h>

/* OpenSSL has a type of this name, which would clash with our error code. */
#define ERR_STATE OPENSSL_ERR_STATE
#include <openssl/evp.h>
#undef ERR_STATE

#include "bug.h"
#include "err.h"

enum { PIECE_CHARS = 256 };

size_t base64_encode(const void *p, size_t n, char *out)
{
    BUG_ON(n > INT32_MAX / 2);
    return (size_t)EVP_EncodeBlock((unsigned char *)out, p, (int)n);
}

/* Decodes `text` to n bytes. OpenSSL tolerates blanks, stray padding and spare bits, so only a text
 * that encoding gives back is accepted. */
static bool decode_piece(struct slice text, uint8_t *out, size_t n)
{
    uint8_t bytes[PIECE_CHARS / 4 * 3] = {};
    char again[PIECE_CHARS + 1];
    const bool is_exact = EVP_DecodeBlock(bytes, (const unsigned char *)text.p, (int)text.n) >= 0 &&
                          base64_encode(bytes, n, again) == text.n &&
                          memcmp(again, text.p, text.n) == 0;
    memcpy(out, bytes, n);
    explicit_bzero(bytes, sizeof(bytes));
    explicit_bzero(again, sizeof(again));
    return is_exact;
}

int base64_decode(struct slice in, uint8_t *out, size_t cap, size_t *out_n)
{
    if (in.n % 4 != 0)
        return ERR_INVALID;
    const size_t padding = in.n ? (size_t)(in.p[in.n - 1] == '=') + (in.p[in.n - 2] == '=') : 0;
    const size_t n = in.n / 4 * 3 - padding;
    if (n > cap)
        return ERR_LIMIT;
    for (size_t at = 0; at < in.n; at += PIECE_CHARS) {
        const bool is_last = in.n - at <= PIECE_CHARS;
        const struct slice piece = {in.p + at, is_last ? in.n - at : PIECE_CHARS};
        if (!decode_piece(piece, out + at / 4 * 3, piece.n / 4 * 3 - (is_last ? padding : 0)))
            return ERR_INVALID;
    }
    *out_n = n;
    return 0;
}
