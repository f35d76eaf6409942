/* TLS contexts: settings and files become OpenSSL's context, and are read again when the files change. */
#include "tls_context.h"

#include <stdatomic.h>
#include <uv.h>

#include "replication/base/file_stamps.h"
#include "replication/base/str.h"
#include "replication/pg/monitor_tls.h"
#include "proxy/conf/proxy_conf.h"
#include "certificate_make.h"
#include "tls.h"
#include "tls_revocation.h"

/* A client that reads once for each readiness of its socket must get a whole record: the rest of it would wait inside of its TLS, and the
 * socket would say nothing. libpq has room for so much at least. Source: pqReadData in fe-misc.c. */
enum { RECORD_MAX = 8192 };

/* The last three are a second set of authorities and lists, in the order of the first. */
enum tls_file {
    FILE_CERT,
    FILE_KEY,
    FILE_CA,
    FILE_CRL,
    FILE_CRL_DIR,
    FILE_CA_2,
    FILE_CRL_2,
    FILE_CRL_DIR_2,
    FILE_NR
};

struct tls_settings {
    bool listener;
    bool verify_name;
    /* The second set of authorities must accept the peer too. */
    bool verify_twice;
    /* SSL_VERIFY_ flags. */
    int verify;
    enum tls_version min_version;
    /* A path is empty if the file is not read. */
    char files[FILE_NR][CONF_PATH_MAX];
};

struct tls_ctx {
    _Atomic uint32_t refs; /* acq_rel on the last drop */
    struct tls_settings settings;
    /* The mutex guards the pointer. OpenSSL's context behind it is never changed. */
    uv_mutex_t mutex;
    SSL_CTX *in_service;
    /* The rest belongs to the caller of tls_ctx_renew. The stamps are those of the files in service, and of the last check. */
    uint64_t loaded_stamp, seen_stamp;
    bool failure_reported;
};

/* The oldest queued error is the cause; the queue belongs to the thread, so it must be left empty. */
int tls_error(struct err *e, int code, const char *what)
{
    unsigned long first = ERR_get_error();
    char text[160] = "no further detail";
    if (first)
        ERR_error_string_n(first, text, sizeof text);
    const char *reason = first ? ERR_reason_error_string(first) : NULL;
    ERR_clear_error();
    return err_set(e, code, "%s: %s", what, reason ? reason : text);
}

static int tls_error_file(struct err *e, const char *what, const char *file)
{
    char text[ERR_TEXT_MAX];
    snprintf(text, sizeof text, "%s \"%.150s\"", what, file);
    return tls_error(e, ERR_INVALID, text);
}

/* libpq 17 offers ALPN "postgresql"; others offer nothing. Anything else is not for us. */
static int tls_on_alpn(SSL *ssl, const unsigned char **out, unsigned char *out_n,
                       const unsigned char *in, unsigned in_n, void *arg)
{
    static const unsigned char ours[] = "\012postgresql";
    (void)ssl;
    (void)arg;
    unsigned char *picked = NULL;
    if (SSL_select_next_proto(&picked, out_n, ours, sizeof ours - 1, in, in_n) !=
        OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    *out = picked;
    return SSL_TLSEXT_ERR_OK;
}

static void tls_set_options(SSL_CTX *s, const struct tls_settings *set)
{
    SSL_CTX_set_min_proto_version(s,
                                  set->min_version == TLS_V1_3 ? TLS1_3_VERSION : TLS1_2_VERSION);
    /* No resumption: it would skip the revocation lists, for no gain with long-lived sessions. A peer that just
     * closes its socket ends the stream as in plain text; the protocol above has its own lengths. */
    SSL_CTX_set_options(s, SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |
                               SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_num_tickets(s, 0);
    SSL_CTX_set_session_cache_mode(s, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(s, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                            SSL_MODE_RELEASE_BUFFERS);
    /* One recv takes a record's header and body together. */
    SSL_CTX_set_read_ahead(s, 1);
    SSL_CTX_set_verify(s, set->verify, NULL);
    if (set->listener) {
        SSL_CTX_set_alpn_select_cb(s, tls_on_alpn, NULL);
        SSL_CTX_set_max_send_fragment(s, RECORD_MAX);
    }
}

/* OpenSSL would ask on the terminal, and the daemon would wait for ever. */
static int on_passphrase(char *buf, int size, int writing, void *arg)
{
    (void)buf;
    (void)size;
    (void)writing;
    *(bool *)arg = true;
    return -1;
}

static int tls_load_key(SSL_CTX *s, const char *key, struct err *e)
{
    bool asked = false;
    SSL_CTX_set_default_passwd_cb(s, on_passphrase);
    SSL_CTX_set_default_passwd_cb_userdata(s, &asked);
    const int rc = SSL_CTX_use_PrivateKey_file(s, key, SSL_FILETYPE_PEM);
    SSL_CTX_set_default_passwd_cb_userdata(s, NULL);
    SSL_CTX_set_default_passwd_cb(s, NULL);
    if (rc == 1)
        return 0;
    if (!asked)
        return tls_error_file(e, "cannot load private key file", key);
    ERR_clear_error();
    return err_set(
        e, ERR_INVALID,
        "private key file \"%.100s\" has a passphrase, which a daemon cannot ask for: store it "
        "without one (openssl pkey -in FILE -out NEW), readable only to tanist's user",
        key);
}

static int tls_load_pair(SSL_CTX *s, const char *cert, const char *key, struct err *e)
{
    if (SSL_CTX_use_certificate_chain_file(s, cert) != 1)
        return tls_error_file(e, "cannot load certificate file", cert);
    if (tls_load_key(s, key, e) != 0)
        return e->code;
    if (SSL_CTX_check_private_key(s) != 1)
        return tls_error_file(e, "the private key does not belong to certificate", cert);
    return 0;
}

static bool tls_use_texts(SSL_CTX *s, const struct strbuf *cert, const struct strbuf *key)
{
    BIO *cert_in = BIO_new_mem_buf(cert->p, -1), *key_in = BIO_new_mem_buf(key->p, -1);
    X509 *x = cert_in ? PEM_read_bio_X509(cert_in, NULL, NULL, NULL) : NULL;
    EVP_PKEY *k = key_in ? PEM_read_bio_PrivateKey(key_in, NULL, NULL, NULL) : NULL;
    const bool ok = x && k && SSL_CTX_use_cert_and_key(s, x, k, NULL, 1) == 1;
    EVP_PKEY_free(k);
    X509_free(x);
    BIO_free(key_in);
    BIO_free(cert_in);
    return ok;
}

/* A listener's own certificate. No client can verify it, so it is stored nowhere. */
static int tls_make_pair(SSL_CTX *s, struct err *e)
{
    char key_text[CERTIFICATE_KEY_MAX], cert_text[1024];
    struct strbuf key, cert;
    strbuf_init(&key, key_text, sizeof(key_text));
    strbuf_init(&cert, cert_text, sizeof(cert_text));
    const struct certificate_request request = {
        .key = key_text, .common_name = "tanist", .uses = CERTIFICATE_SERVER, .days = 36500};
    int rc = certificate_make_key(&key, e);
    if (rc == 0)
        rc = certificate_make(&request, &cert, e);
    if (rc == 0 && !tls_use_texts(s, &cert, &key))
        rc = tls_error(e, ERR_TLS, "cannot use a new certificate");
    OPENSSL_cleanse(key_text, sizeof(key_text));
    return rc;
}

static int tls_load_ca(SSL_CTX *s, const char *ca, struct err *e)
{
    if (!*ca) {
        if (SSL_CTX_set_default_verify_paths(s) != 1)
            return tls_error(e, ERR_INVALID, "cannot load the system's CA certificates");
        return 0;
    }
    if (SSL_CTX_load_verify_locations(s, ca, NULL) != 1)
        return tls_error_file(e, "cannot load CA file", ca);
    return 0;
}

/* files: the authorities, a file of lists and a directory of lists. */
static int tls_load_trust(SSL_CTX *s, const char files[][CONF_PATH_MAX], struct err *e)
{
    if (tls_load_ca(s, files[0], e) != 0)
        return e->code;
    return tls_revocation_load(s, (struct tls_revocation){files[1], files[2]}, e);
}

static int on_verify_twice(X509_STORE_CTX *first, void *second_store)
{
    if (X509_verify_cert(first) != 1)
        return 0;
    X509_STORE_CTX *second = X509_STORE_CTX_new();
    const bool begun = second &&
                       X509_STORE_CTX_init(second, second_store, X509_STORE_CTX_get0_cert(first),
                                           X509_STORE_CTX_get0_untrusted(first)) == 1 &&
                       X509_STORE_CTX_set_default(second, "ssl_server") == 1;
    const bool verified = begun && X509_verify_cert(second) == 1;
    if (!verified)
        X509_STORE_CTX_set_error(first,
                                 begun ? X509_STORE_CTX_get_error(second) : X509_V_ERR_OUT_OF_MEM);
    X509_STORE_CTX_free(second);
    return verified;
}

/* The place in a context that owns the context with its second set of authorities. */
static int second_index;

static void free_second(void *, void *second, CRYPTO_EX_DATA *, int, long, void *)
{
    SSL_CTX_free(second);
}

static void make_second_index(void)
{
    second_index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, free_second);
}

static int tls_load_second_trust(SSL_CTX *s, const struct tls_settings *set, struct err *e)
{
    static uv_once_t once = UV_ONCE_INIT;
    uv_once(&once, make_second_index);
    SSL_CTX *second = SSL_CTX_new(TLS_client_method());
    if (!second || second_index < 0 || SSL_CTX_set_ex_data(s, second_index, second) != 1) {
        SSL_CTX_free(second);
        return tls_error(e, ERR_NOMEM, "cannot make a TLS context");
    }
    SSL_CTX_set_cert_verify_callback(s, on_verify_twice, SSL_CTX_get_cert_store(second));
    return tls_load_trust(second, &set->files[FILE_CA_2], e);
}

/* Returns an owned context, or NULL with e set. */
static SSL_CTX *tls_load(const struct tls_settings *set, struct err *e)
{
    const char *ca = set->files[FILE_CA];
    SSL_CTX *s = SSL_CTX_new(set->listener ? TLS_server_method() : TLS_client_method());
    if (!s) {
        tls_error(e, ERR_NOMEM, "cannot make a TLS context");
        return NULL;
    }
    tls_set_options(s, set);
    int rc = 0;
    if (*set->files[FILE_CERT])
        rc = tls_load_pair(s, set->files[FILE_CERT], set->files[FILE_KEY], e);
    else if (set->listener)
        rc = tls_make_pair(s, e);
    if (rc == 0 && set->verify != SSL_VERIFY_NONE)
        rc = tls_load_trust(s, &set->files[FILE_CA], e);
    if (rc == 0 && set->verify_twice)
        rc = tls_load_second_trust(s, set, e);
    if (rc != 0) {
        SSL_CTX_free(s);
        return NULL;
    }
    /* Clients choose their certificate by the CA names that we announce. */
    if (set->listener && *ca)
        SSL_CTX_set_client_CA_list(s, SSL_load_client_CA_file(ca));
    return s;
}

static uint64_t tls_stamp(const struct tls_settings *set)
{
    uint64_t stamps[FILE_NR];
    for (int i = 0; i < FILE_NR; i++)
        stamps[i] = i == FILE_CRL_DIR || i == FILE_CRL_DIR_2
                        ? tls_revocation_stamp(set->files[i], file_stamp)
                        : file_stamp(set->files[i]);
    return slice_hash((struct slice){(const char *)stamps, sizeof(stamps)});
}

static int tls_ctx_new(const struct tls_settings *set, struct tls_ctx **out, struct err *e)
{
    /* The stamp comes first, so that a change during the reading is seen later. */
    const uint64_t stamp = tls_stamp(set);
    SSL_CTX *s = tls_load(set, e);
    if (!s)
        return e->code;
    struct tls_ctx *ctx = calloc(1, sizeof(*ctx));
    if (!ctx || uv_mutex_init(&ctx->mutex) != 0) {
        free(ctx);
        SSL_CTX_free(s);
        return err_set(e, ERR_NOMEM, "no memory for a TLS context");
    }
    atomic_init(&ctx->refs, 1);
    ctx->settings = *set;
    ctx->in_service = s;
    ctx->loaded_stamp = ctx->seen_stamp = stamp;
    *out = ctx;
    return 0;
}

int tls_ctx_listen(const struct listen_conf *conf, struct tls_ctx **out, struct err *e)
{
    struct tls_settings set = {.listener = true,
                               .min_version = (enum tls_version)conf->tls_min_version};
    *out = NULL;
    if (conf->tls == TLS_OFF)
        return 0;
    if (conf->tls >= TLS_VERIFY_CA)
        set.verify = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    else if (conf->has_login_rules && *conf->tls_ca_file)
        set.verify = SSL_VERIFY_PEER;
    str_copy(set.files[FILE_CERT], CONF_PATH_MAX, conf->tls_cert_file);
    str_copy(set.files[FILE_KEY], CONF_PATH_MAX, conf->tls_key_file);
    if (set.verify != SSL_VERIFY_NONE) {
        str_copy(set.files[FILE_CA], CONF_PATH_MAX, conf->tls_ca_file);
        str_copy(set.files[FILE_CRL], CONF_PATH_MAX, conf->tls_crl_file);
        str_copy(set.files[FILE_CRL_DIR], CONF_PATH_MAX, conf->tls_crl_dir);
    }
    return tls_ctx_new(&set, out, e);
}

static void add_trust(struct tls_settings *set, const char *ca, struct tls_revocation lists)
{
    set->verify_twice = set->verify != SSL_VERIFY_NONE;
    set->verify = SSL_VERIFY_PEER;
    char(*files)[CONF_PATH_MAX] = &set->files[set->verify_twice ? FILE_CA_2 : FILE_CA];
    str_copy(files[0], CONF_PATH_MAX, ca);
    str_copy(files[1], CONF_PATH_MAX, lists.file);
    str_copy(files[2], CONF_PATH_MAX, lists.dir);
}

int tls_ctx_server_above(const struct server_tls_conf *conf, const struct monitor_tls *floor,
                         struct tls_ctx **out, struct err *e)
{
    struct tls_settings set = {
        .min_version = floor->needs_tls13 ? TLS_V1_3 : (enum tls_version)conf->min_version,
        .verify_name = conf->mode == TLS_VERIFY_FULL || floor->mode == SSLMODE_VERIFY_FULL};
    *out = NULL;
    str_copy(set.files[FILE_CERT], CONF_PATH_MAX, conf->cert_file);
    str_copy(set.files[FILE_KEY], CONF_PATH_MAX,
             *conf->key_file ? conf->key_file : conf->cert_file);
    if (conf->mode >= TLS_VERIFY_CA)
        add_trust(&set, conf->ca_file, (struct tls_revocation){conf->crl_file, conf->crl_dir});
    if (floor->mode >= SSLMODE_VERIFY_CA)
        add_trust(&set, floor->ca_file, (struct tls_revocation){floor->crl_file, floor->crl_dir});
    return tls_ctx_new(&set, out, e);
}

int tls_ctx_server(const struct server_tls_conf *conf, struct tls_ctx **out, struct err *e)
{
    static const struct monitor_tls no_floor = {.mode = SSLMODE_DISABLE};
    *out = NULL;
    return conf->mode == TLS_OFF ? 0 : tls_ctx_server_above(conf, &no_floor, out, e);
}

int tls_ctx_renew(struct tls_ctx *ctx, struct err *e)
{
    const uint64_t stamp = tls_stamp(&ctx->settings);
    /* A file that is being written may be valid and still lack a part of its chain, so the files must stand still first. */
    if (stamp != ctx->seen_stamp) {
        ctx->seen_stamp = stamp;
        ctx->failure_reported = false;
        return 0;
    }
    if (stamp == ctx->loaded_stamp)
        return 0;
    SSL_CTX *s = tls_load(&ctx->settings, e);
    if (tls_stamp(&ctx->settings) != stamp || (!s && ctx->failure_reported)) {
        SSL_CTX_free(s);
        return 0;
    }
    if (!s) {
        ctx->failure_reported = true;
        return e->code;
    }
    uv_mutex_lock(&ctx->mutex);
    SSL_CTX *old = ctx->in_service;
    ctx->in_service = s;
    uv_mutex_unlock(&ctx->mutex);
    SSL_CTX_free(old);
    ctx->loaded_stamp = stamp;
    return 1;
}

bool tls_ctx_is_current(const struct tls_ctx *ctx)
{
    return tls_stamp(&ctx->settings) == ctx->loaded_stamp;
}

SSL *tls_ctx_new_ssl(struct tls_ctx *ctx)
{
    uv_mutex_lock(&ctx->mutex);
    SSL_CTX *s = ctx->in_service;
    const bool held = SSL_CTX_up_ref(s) == 1;
    uv_mutex_unlock(&ctx->mutex);
    if (!held)
        return NULL;
    SSL *ssl = SSL_new(s);
    SSL_CTX_free(s);
    return ssl;
}

bool tls_listen_lacks_lists(const struct listen_conf *conf)
{
    struct tls_ctx *ctx = NULL;
    struct err e = {0};
    const bool lacks = tls_ctx_listen(conf, &ctx, &e) == 0 && ctx &&
                       ctx->settings.verify != SSL_VERIFY_NONE &&
                       !tls_revocation_is_checked(ctx->in_service);
    tls_ctx_unref(ctx);
    return lacks;
}

bool tls_ctx_verifies_name(const struct tls_ctx *ctx)
{
    return ctx->settings.verify_name;
}

void tls_ctx_ref(struct tls_ctx *ctx)
{
    if (ctx)
        atomic_fetch_add_explicit(&ctx->refs, 1, memory_order_relaxed);
}

void tls_ctx_unref(struct tls_ctx *ctx)
{
    if (!ctx || atomic_fetch_sub_explicit(&ctx->refs, 1, memory_order_acq_rel) != 1)
        return;
    SSL_CTX_free(ctx->in_service);
    uv_mutex_destroy(&ctx->mutex);
    free(ctx);
}
