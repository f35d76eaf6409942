#include "mock_verifier.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proxy/metadata/metadata.h"
#include "proxy/conf/auth_file.h"
#include "proxy/wire/md5auth.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "login.h"

enum { DERIVED_MAX = 64 };

/* A verifier that a worker has derived from a password in auth_file, whose hash is `secret`. */
struct derived {
    uint64_t secret;
    bool found;
    char user[RAW_NAME_MAX + 1], verifier[SCRAM_VERIFIER_TEXT_MAX];
};

struct salt_key {
    uint64_t system_identifier;
    struct crypto_key key;
};

/* Each worker uses its own row. */
struct mock_verifiers {
    struct derived derived[PROXY_WORKERS_MAX][DERIVED_MAX];
    struct salt_key keys[PROXY_WORKERS_MAX][REPL_CLUSTERS_MAX];
};

struct mock_verifiers *mock_verifiers_new(void)
{
    return calloc(1, sizeof(struct mock_verifiers));
}

void mock_verifiers_free(struct mock_verifiers *m)
{
    if (m)
        crypto_wipe(m, sizeof(*m));
    free(m);
}

/* A real salt is the same at every member and after a restart. The system identifier is so, too, and a stranger does not know it.
 * It has few random bits, so it is stretched. Returns NULL if OpenSSL refuses. */
static const struct crypto_key *salt_key_of(const struct client *c)
{
    const struct proxy *p = c->w->proxy;
    const struct topology *t = worker_topo(c->w, c->login->cluster);
    struct salt_key *k = &p->mock_verifiers->keys[c->w->id][c->login->cluster];
    char text[24];
    if (t && t->system_identifier && t->system_identifier != k->system_identifier) {
        snprintf(text, sizeof(text), "%" PRIu64, t->system_identifier);
        if (crypto_pbkdf2(slice_of(text), slice_of("tanist mock salt"), SCRAM_ITERATIONS_DEFAULT,
                          &k->key) < 0)
            return NULL;
        k->system_identifier = t->system_identifier;
    }
    return k->system_identifier ? &k->key : &p->mock_key;
}

struct verifier_kind {
    bool md5;
    uint32_t iterations; /* 0: the default */
};

/* Without auth_query all users are in auth_file, so an unknown one looks like its first. */
static struct verifier_kind usual_kind(const struct client *c)
{
    const struct config *conf = c->w->conf;
    const struct verifiers *s = &c->w->proxy->metadata->verifiers[c->login->cluster];
    const char *secret = *conf->auth.auth_query ? NULL : auth_file_first_secret(conf->secrets);
    struct scram_verifier v;
    if (!secret)
        return (struct verifier_kind){atomic_load_explicit(&s->md5, memory_order_relaxed),
                                      atomic_load_explicit(&s->iterations, memory_order_relaxed)};
    if (scram_verifier_parse(secret, &v) < 0)
        return (struct verifier_kind){.md5 = md5auth_is_hash(secret) ||
                                             c->login->method == METHOD_MD5};
    const struct verifier_kind kind = {.iterations = v.iterations};
    scram_verifier_wipe(&v);
    return kind;
}

int mock_verifier_scram(const struct client *c, struct scram_verifier *out)
{
    const struct crypto_key *key = salt_key_of(c);
    const uint32_t iterations = usual_kind(c).iterations;
    if (!key || scram_verifier_mock(key, c->id.user, out) < 0)
        return ERR_STATE;
    if (iterations)
        out->iterations = iterations;
    return 0;
}

bool mock_verifier_text(const struct client *c, char text[SCRAM_VERIFIER_TEXT_MAX])
{
    struct scram_verifier v;
    if (mock_verifier_scram(c, &v) < 0)
        return false;
    scram_verifier_format(&v, text);
    if (!usual_kind(c).md5)
        return true;
    const struct slice secret = {(const char *)c->w->proxy->mock_key.b, CRYPTO_KEY};
    (void)str_copy(text, SCRAM_VERIFIER_TEXT_MAX, "md5");
    return crypto_md5_hex(secret, slice_of(c->id.user), text + strlen(text)) == 0;
}

/* The verifier is the same for the same password and cluster. */
static bool make_verifier(const struct client *c, const char *password, struct derived *k)
{
    struct scram_verifier v;
    char md5[MD5AUTH_ROOM];
    if (c->login->method == METHOD_MD5)
        return md5auth_hash(c->id.user, password, md5) == 0 &&
               str_copy(k->verifier, sizeof(k->verifier), md5);
    if (mock_verifier_scram(c, &v) < 0)
        return false;
    const struct slice salt = {(const char *)v.salt, v.salt_len};
    struct scram_verifier made;
    const bool done =
        scram_verifier_make(slice_of(password), salt, SCRAM_ITERATIONS_DEFAULT, &made) == 0;
    if (done)
        scram_verifier_format(&made, k->verifier);
    scram_verifier_wipe(&made);
    return done;
}

const char *mock_verifier_of_password(const struct client *c, const char *secret)
{
    struct derived *k = &c->w->proxy->mock_verifiers
                             ->derived[c->w->id][slice_hash(slice_of(c->id.user)) % DERIVED_MAX];
    const uint64_t hash = slice_hash(slice_of(secret)) + (uint64_t)c->login->method +
                          ((uint64_t)c->login->cluster << 8);
    if (k->secret != hash || strcmp(k->user, c->id.user) != 0) {
        *k = (struct derived){.secret = hash};
        /* As in PostgreSQL and pgbouncer, an empty password never matches. */
        k->found = *secret && make_verifier(c, secret, k);
        (void)str_copy(k->user, sizeof(k->user), c->id.user);
    }
    return k->found ? k->verifier : NULL;
}
