#include "member_reply.h"

#include <stdlib.h>

uint8_t *member_reply_write(const struct crypto_key *key, const struct table *t, size_t *n)
{
    const size_t size = table_packed_size(t);
    *n = 4 + size + CRYPTO_TAG;
    uint8_t *reply = malloc(*n);
    if (!reply)
        return NULL;
    struct writer w = writer_of(reply, *n);
    write_u32(&w, (uint32_t)(size + CRYPTO_TAG));
    table_pack(t, &w);
    if (crypto_encrypt_once(key, reply + 4, size) == 0)
        return reply;
    free(reply);
    return NULL;
}

struct table *member_reply_read(const struct crypto_key *key, uint8_t *p, size_t n)
{
    if (n <= CRYPTO_TAG || crypto_decrypt_once(key, p, n - CRYPTO_TAG) != 0)
        return NULL;
    return table_unpack(p, n - CRYPTO_TAG);
}
