#include "crypto.h"

#include <limits.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/random.h>

/* OpenSSL has a type of this name, which would clash with our error code. */
#define ERR_STATE OPENSSL_ERR_STATE
#include <openssl/crypto.h>
#include <openssl/evp.h>
#undef ERR_STATE

#include "replication/base/bug.h"
#include "replication/base/err.h"

enum { CRYPTO_BLOCK = 64 }; /* of SHA-256 */

/* OpenSSL 3 looks EVP_sha256() up by its name at each use, which takes longer than a hash. So this is done once in a process. */
static const EVP_MD *crypto_digest(void)
{
#if OPENSSL_VERSION_NUMBER >= 0x30000000L
    static _Atomic(EVP_MD *) known;
    EVP_MD *md = atomic_load_explicit(&known, memory_order_acquire), *first = NULL;
    if (md)
        return md;
    md = EVP_MD_fetch(NULL, "SHA256", NULL);
    if (atomic_compare_exchange_strong(&known, &first, md))
        return md;
    EVP_MD_free(md); /* another thread was faster */
    return first;
#else
    return EVP_sha256();
#endif
}

int crypto_sha256(const void *p, size_t n, uint8_t out[CRYPTO_KEY])
{
    return EVP_Digest(p, n, out, NULL, crypto_digest(), NULL) == 1 ? 0 : ERR_STATE;
}

/* The hash of the key xor `pad`, and p. */
static bool crypto_hmac_half(EVP_MD_CTX *ctx, const struct crypto_key *key, uint8_t pad,
                             struct slice p, uint8_t out[CRYPTO_KEY])
{
    uint8_t block[CRYPTO_BLOCK];
    for (size_t i = 0; i < CRYPTO_BLOCK; i++)
        block[i] = i < CRYPTO_KEY ? key->b[i] ^ pad : pad;
    const bool ok = EVP_DigestInit_ex(ctx, crypto_digest(), NULL) == 1 &&
                    EVP_DigestUpdate(ctx, block, sizeof(block)) == 1 &&
                    EVP_DigestUpdate(ctx, p.p, p.n) == 1 && EVP_DigestFinal_ex(ctx, out, NULL) == 1;
    crypto_wipe(block, sizeof(block));
    return ok;
}

/* RFC 2104. HMAC() of OpenSSL 3 makes five objects for each call, which takes twice as long. */
int crypto_hmac(const struct crypto_key *key, const void *p, size_t n, uint8_t out[CRYPTO_KEY])
{
    uint8_t inner[CRYPTO_KEY];
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    const bool ok =
        ctx && crypto_hmac_half(ctx, key, 0x36, (struct slice){p, n}, inner) &&
        crypto_hmac_half(ctx, key, 0x5c, (struct slice){(const char *)inner, sizeof(inner)}, out);
    EVP_MD_CTX_free(ctx);
    crypto_wipe(inner, sizeof(inner));
    return ok ? 0 : ERR_STATE;
}

int crypto_pbkdf2(struct slice password, struct slice salt, uint32_t iterations,
                  struct crypto_key *out)
{
    if (iterations == 0 || iterations > INT_MAX || password.n > INT_MAX || salt.n > INT_MAX)
        return ERR_INVALID;
    return PKCS5_PBKDF2_HMAC(password.p ? password.p : "", (int)password.n,
                             (const unsigned char *)salt.p, (int)salt.n, (int)iterations,
                             EVP_sha256(), CRYPTO_KEY, out->b) == 1
               ? 0
               : ERR_STATE;
}

static void crypto_hex(const uint8_t *p, size_t n, char *out)
{
    for (size_t i = 0; i < n; i++) {
        *out++ = "0123456789abcdef"[p[i] >> 4];
        *out++ = "0123456789abcdef"[p[i] & 15];
    }
    *out = '\0';
}

int crypto_md5_hex(struct slice a, struct slice b, char out[CRYPTO_MD5_HEX + 1])
{
    uint8_t digest[CRYPTO_MD5_HEX / 2];
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    if (!ctx)
        return ERR_STATE;
    int rc = ERR_STATE;
    if (EVP_DigestInit_ex(ctx, EVP_md5(), NULL) == 1 && EVP_DigestUpdate(ctx, a.p, a.n) == 1 &&
        EVP_DigestUpdate(ctx, b.p, b.n) == 1 && EVP_DigestFinal_ex(ctx, digest, NULL) == 1) {
        crypto_hex(digest, sizeof(digest), out);
        rc = 0;
    }
    EVP_MD_CTX_free(ctx);
    return rc;
}

/* From the kernel: so few bytes come at once and whole. */
static int crypto_gcm(const struct crypto_key *key, uint8_t *p, size_t n, bool encrypts)
{
    static const uint8_t nonce[12];
    EVP_CIPHER_CTX *ctx = n <= INT_MAX ? EVP_CIPHER_CTX_new() : NULL;
    int written = 0;
    const bool ok =
        ctx && EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, key->b, nonce, encrypts) == 1 &&
        EVP_CipherUpdate(ctx, p, &written, p, (int)n) == 1 &&
        (encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, CRYPTO_TAG, p + n) == 1) &&
        EVP_CipherFinal_ex(ctx, p + n, &written) == 1 &&
        (!encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, CRYPTO_TAG, p + n) == 1);
    EVP_CIPHER_CTX_free(ctx);
    return ok ? 0 : ERR_STATE;
}

int crypto_encrypt_once(const struct crypto_key *key, uint8_t *p, size_t n)
{
    return crypto_gcm(key, p, n, true);
}

int crypto_decrypt_once(const struct crypto_key *key, uint8_t *p, size_t n)
{
    return crypto_gcm(key, p, n, false);
}

int crypto_random(void *p, size_t n)
{
    BUG_ON(n > CRYPTO_RANDOM_MAX);
    return getrandom(p, n, 0) == (ssize_t)n ? 0 : ERR_STATE;
}

bool crypto_equal(const void *a, const void *b, size_t n)
{
    return CRYPTO_memcmp(a, b, n) == 0;
}

void crypto_wipe(void *p, size_t n)
{
    OPENSSL_cleanse(p, n);
}
