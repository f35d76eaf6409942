#include "mock_verifier.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/service/query.h"
#include "proxy/conf/auth_file.h"
#include "proxy/wire/md5auth.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "login.h"

static const usec_t REFRESH_EVERY = 30 * USEC_PER_SEC;

/* How a cluster stores a new password. */
struct password_settings {
    /* The manager's own. */
    bool asking;
    usec_t due;
    /* Relaxed; workers read them. 0 iterations: the default. */
    _Atomic bool md5;
    _Atomic uint32_t iterations;
};

struct salt_key {
    uint64_t system_identifier;
    struct crypto_key key;
};

struct mock_verifiers {
    struct password_settings settings[REPL_CLUSTERS_MAX];
    struct salt_key keys[PROXY_WORKERS_MAX][REPL_CLUSTERS_MAX]; /* each worker's own */
};

struct mock_verifiers *mock_verifiers_new(void)
{
    return calloc(1, sizeof(struct mock_verifiers));
}

void mock_verifiers_free(struct mock_verifiers *m)
{
    free(m);
}

/* A failure is not logged: auth_query follows on the same connection, and reports it. */
static void on_settings(void *arg, const struct query_result *r, const struct err *e)
{
    struct password_settings *s = arg;
    s->asking = false;
    if (e->code != 0 || query_n_rows(r) != 1)
        return;
    const char *count = query_text(r, 0, 1);
    const uint32_t iterations = count ? (uint32_t)strtoul(count, NULL, 10) : 0;
    atomic_store_explicit(&s->md5, slice_eq(slice_of(query_text(r, 0, 0)), "md5"),
                          memory_order_relaxed);
    atomic_store_explicit(&s->iterations, iterations, memory_order_relaxed);
    s->due = worker_now() + REFRESH_EVERY;
}

void mock_verifier_refresh(struct proxy *p, int cluster)
{
    struct password_settings *s = &p->mock_verifiers->settings[cluster];
    const struct query_spec spec = {.cluster = cluster,
                                    .sql = "SELECT current_setting('password_encryption'), "
                                           "current_setting('scram_iterations', true)",
                                    .timeout = 10 * USEC_PER_SEC};
    struct err e = {0};
    if (!s->asking && worker_now() >= s->due)
        s->asking = manager_query(p->manager, &spec, on_settings, s, &e) == 0;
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
    const struct password_settings *s = &c->w->proxy->mock_verifiers->settings[c->login->cluster];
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
    if (!key || scram_verifier_mock(key, c->user, out) < 0)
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
    return crypto_md5_hex(secret, slice_of(c->user), text + strlen(text)) == 0;
}
