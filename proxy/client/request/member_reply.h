/* The reply to a member's question (members.h): a length of four bytes, and an encrypted table. Its
 * key follows from the secret of the member that replies and from the question's seal, so it is new
 * for each question, and only who can read the members' keys in etcd has it. Any thread. */
#ifndef TANIST_CLIENT_MEMBER_REPLY_H
#define TANIST_CLIENT_MEMBER_REPLY_H

#include "replication/base/table_pack.h"
#include "proxy/wire/crypto.h"

/* The bound of a reply, without its length. */
enum { MEMBER_REPLY_MAX = TABLE_PACKED_MAX + CRYPTO_TAG };

/* Returns the whole reply (owned) and sets *n, or returns NULL without memory. */
uint8_t *member_reply_write(const struct crypto_key *key, const struct table *t, size_t *n)
    MUST_CHECK;
/* Decrypts the n bytes behind the length in place. Returns their table (owned), or NULL if they are
 * incomplete, changed or for another key. */
struct table *member_reply_read(const struct crypto_key *key, uint8_t *p, size_t n) MUST_CHECK;

#endif
