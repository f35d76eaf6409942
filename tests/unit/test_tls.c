#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ERR_STATE OPENSSL_ERR_STATE
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#undef ERR_STATE

#include "proxy/conf/proxy_conf.h"
#include "proxy/net/stream.h"
#include "proxy/net/tls.h"

/* Files of this run: a CA, a server's certificate for db.example and 127.0.0.1, and another CA. */
static char dir[] = "/tmp/tanist-test-tls-XXXXXX";
static char ca_file[64], other_ca_file[64], cert_file[64], key_file[64];
/* Tests write their own certificates here. */
static char own_file[64];

static X509 *make_cert(EVP_PKEY *key, const char *name, X509 *issuer, EVP_PKEY *issuer_key)
{
    X509 *x = X509_new();
    X509_set_version(x, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(x), issuer ? 2 : 1);
    X509_gmtime_adj(X509_getm_notBefore(x), -3600);
    X509_gmtime_adj(X509_getm_notAfter(x), 3600);
    X509_set_pubkey(x, key);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_ASC,
                               (const unsigned char *)name, -1, -1, 0);
    X509_set_issuer_name(x, X509_get_subject_name(issuer ? issuer : x));
    X509V3_CTX ctx;
    X509V3_set_ctx(&ctx, issuer ? issuer : x, x, NULL, NULL, 0);
    const char *value = issuer ? "DNS:db.example,IP:127.0.0.1" : "critical,CA:TRUE";
    X509_EXTENSION *ext = X509V3_EXT_conf_nid(
        NULL, &ctx, issuer ? NID_subject_alt_name : NID_basic_constraints, value);
    assert_non_null(ext);
    X509_add_ext(x, ext, -1);
    X509_EXTENSION_free(ext);
    assert_true(X509_sign(x, issuer_key ? issuer_key : key, EVP_sha256()) > 0);
    return x;
}

static void write_cert(const char *path, X509 *x)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(PEM_write_X509(f, x), 1);
    fclose(f);
}

static int make_files(void **state)
{
    (void)state;
    signal(SIGPIPE, SIG_IGN);
    assert_non_null(mkdtemp(dir));
    snprintf(ca_file, sizeof ca_file, "%s/ca", dir);
    snprintf(other_ca_file, sizeof other_ca_file, "%s/other", dir);
    snprintf(cert_file, sizeof cert_file, "%s/cert", dir);
    snprintf(key_file, sizeof key_file, "%s/key", dir);
    snprintf(own_file, sizeof own_file, "%s/own", dir);
    EVP_PKEY *ca_key = EVP_EC_gen("P-256"), *key = EVP_EC_gen("P-256");
    X509 *ca = make_cert(ca_key, "ca", NULL, NULL), *other = make_cert(key, "other", NULL, NULL);
    X509 *cert = make_cert(key, "server", ca, ca_key);
    write_cert(ca_file, ca);
    write_cert(other_ca_file, other);
    write_cert(cert_file, cert);
    FILE *f = fopen(key_file, "w");
    assert_int_equal(PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL), 1);
    fclose(f);
    X509_free(ca);
    X509_free(other);
    X509_free(cert);
    EVP_PKEY_free(ca_key);
    EVP_PKEY_free(key);
    return 0;
}

static int remove_files(void **state)
{
    (void)state;
    (void)unlink(ca_file);
    (void)unlink(other_ca_file);
    (void)unlink(cert_file);
    (void)unlink(key_file);
    (void)unlink(own_file);
    return rmdir(dir);
}

struct pair {
    int fd[2];
    struct tls *server, *client;
    struct err error; /* of the client's handshake, else the server's */
};

static struct tls_ctx *listen_ctx(enum tls_mode mode)
{
    struct listen_conf l = {.tls = (int)mode};
    struct tls_ctx *ctx = NULL;
    struct err e = {0};
    snprintf(l.tls_cert_file, sizeof l.tls_cert_file, "%s", cert_file);
    snprintf(l.tls_key_file, sizeof l.tls_key_file, "%s", key_file);
    snprintf(l.tls_ca_file, sizeof l.tls_ca_file, "%s", ca_file);
    if (tls_ctx_listen(&l, &ctx, &e) != 0)
        fail_msg("%s", e.text);
    return ctx;
}

static struct tls_ctx *server_ctx(enum tls_mode mode, const char *ca, bool with_cert)
{
    struct server_tls_conf s = {.mode = (int)mode};
    struct tls_ctx *ctx = NULL;
    struct err e = {0};
    snprintf(s.ca_file, sizeof s.ca_file, "%s", ca);
    if (with_cert) {
        snprintf(s.cert_file, sizeof s.cert_file, "%s", cert_file);
        snprintf(s.key_file, sizeof s.key_file, "%s", key_file);
    }
    if (tls_ctx_server(&s, &ctx, &e) != 0)
        fail_msg("%s", e.text);
    return ctx;
}

/* Both sides step until they are done; the client's result (1 or an error), and takes the contexts. */
static int shake(struct pair *p, struct tls_ctx *listener, struct tls_ctx *connector,
                 const char *host)
{
    *p = (struct pair){.fd = {-1, -1}};
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, p->fd), 0);
    p->server = tls_accept_new(listener, p->fd[0]);
    p->client = tls_connect_new(connector, p->fd[1], host);
    assert_non_null(p->server);
    assert_non_null(p->client);
    /* The connections hold the contexts. */
    tls_ctx_unref(listener);
    tls_ctx_unref(connector);
    int client = 0, server = 0;
    for (int i = 0; i < 100; i++) {
        if (client != 1)
            client = tls_handshake(p->client, &p->error);
        if (client != 1 && client != TLS_WANT_READ && client != TLS_WANT_WRITE)
            return client;
        if (server != 1)
            server = tls_handshake(p->server, &p->error);
        if (server != 1 && server != TLS_WANT_READ && server != TLS_WANT_WRITE)
            return server;
        if (client == 1 && server == 1)
            return 1;
    }
    fail_msg("the handshake does not end");
    return 0;
}

static void pair_close(struct pair *p)
{
    tls_free(p->server);
    tls_free(p->client);
    close(p->fd[0]);
    close(p->fd[1]);
}

static void test_modes(void **state)
{
    static const struct {
        enum tls_mode listen, connect;
        bool other_ca, client_cert;
        const char *host;
        int result;
        const char *says;
    } rows[] = {
        {TLS_PREFER, TLS_PREFER, true, false, "nonsense", 1, NULL},
        {TLS_REQUIRE, TLS_REQUIRE, true, false, "nonsense", 1, NULL},
        {TLS_REQUIRE, TLS_VERIFY_CA, false, false, "nonsense", 1, NULL},
        {TLS_REQUIRE, TLS_VERIFY_CA, true, false, "db.example", ERR_AUTH, "certificate refused"},
        {TLS_REQUIRE, TLS_VERIFY_FULL, false, false, "db.example", 1, NULL},
        {TLS_REQUIRE, TLS_VERIFY_FULL, false, false, "127.0.0.1", 1, NULL},
        {TLS_REQUIRE, TLS_VERIFY_FULL, false, false, "127.0.0.2", ERR_AUTH, "IP address mismatch"},
        {TLS_REQUIRE, TLS_VERIFY_FULL, false, false, "db.example.org", ERR_AUTH,
         "ostname mismatch"},
        {TLS_REQUIRE, TLS_VERIFY_FULL, true, false, "db.example", ERR_AUTH, "certificate refused"},
        {TLS_VERIFY_CA, TLS_VERIFY_FULL, false, true, "db.example", 1, NULL},
        {TLS_VERIFY_FULL, TLS_REQUIRE, false, false, "db.example", ERR_TLS,
         "peer did not return a certificate"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pair p;
        int rc = shake(&p, listen_ctx(rows[i].listen),
                       server_ctx(rows[i].connect, rows[i].other_ca ? other_ca_file : ca_file,
                                  rows[i].client_cert),
                       rows[i].host);
        if (rc != rows[i].result)
            fail_msg("row %zu: %d, %s", i, rc, p.error.text);
        if (rows[i].says && !strstr(p.error.text, rows[i].says))
            fail_msg("row %zu says: %s", i, p.error.text);
        if (rc == 1) {
            assert_string_equal(tls_version_name(p.client), "TLSv1.3");
        }
        pair_close(&p);
    }
}

/* ---- Certificates of a test's own ---- */

static EVP_PKEY *read_key(const char *path)
{
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    EVP_PKEY *key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
    fclose(f);
    return key;
}

static void add_name(X509 *x, const char *field, const char *value, int n)
{
    assert_int_equal(X509_NAME_add_entry_by_txt(X509_get_subject_name(x), field, V_ASN1_UTF8STRING,
                                                (const unsigned char *)value, n, -1, 0),
                     1);
}

/* Returns a certificate for key_file that the other CA has issued, without a subject and a signature. */
static X509 *begin_cert(void)
{
    EVP_PKEY *key = read_key(key_file);
    X509 *issuer = make_cert(key, "other", NULL, NULL), *x = make_cert(key, "x", issuer, key);
    X509_NAME_ENTRY_free(X509_NAME_delete_entry(X509_get_subject_name(x), 0));
    X509_free(issuer);
    EVP_PKEY_free(key);
    return x;
}

/* Takes x. The other CA's key is key_file. */
static void write_own(X509 *x)
{
    EVP_PKEY *key = read_key(key_file);
    assert_true(X509_sign(x, key, EVP_sha256()) > 0);
    write_cert(own_file, x);
    X509_free(x);
    EVP_PKEY_free(key);
}

/* libpq gives the same verdicts, except that it would match the wildcard with an address. */
static void test_address_as_a_name(void **state)
{
    static const struct {
        const char *common, *alternative, *host;
        bool is_of_our_ca;
        int result;
    } rows[] = {
        {"127.0.0.1", NULL, "127.0.0.1", true, 1},
        {"127.0.0.1", NULL, "127.0.0.1", false, ERR_AUTH},
        {"127.0.0.1", NULL, "127.0.0.2", true, ERR_AUTH},
        {"::1", NULL, "::1", true, 1},
        {"127.0.0.1", "DNS:db.example", "127.0.0.1", true, 1},
        {"127.0.0.1", "IP:127.0.0.2", "127.0.0.1", true, ERR_AUTH},
        {"server", "DNS:127.0.0.1,IP:127.0.0.2", "127.0.0.1", true, 1},
        {"*.0.0.1", NULL, "127.0.0.1", true, ERR_AUTH},
        {"db.example", "IP:127.0.0.1", "db.example", true, 1},
        {"db.example", "DNS:other.example", "db.example", true, ERR_AUTH},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        X509 *x = begin_cert();
        X509_EXTENSION_free(X509_delete_ext(x, 0));
        add_name(x, "CN", rows[i].common, -1);
        if (rows[i].alternative) {
            X509_EXTENSION *names =
                X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, rows[i].alternative);
            assert_int_equal(X509_add_ext(x, names, -1), 1);
            X509_EXTENSION_free(names);
        }
        write_own(x);

        struct listen_conf l = {.tls = TLS_REQUIRE};
        struct tls_ctx *listener = NULL;
        struct pair p = {0};
        snprintf(l.tls_cert_file, sizeof l.tls_cert_file, "%s", own_file);
        snprintf(l.tls_key_file, sizeof l.tls_key_file, "%s", key_file);
        assert_int_equal(tls_ctx_listen(&l, &listener, &p.error), 0);
        const char *ca = rows[i].is_of_our_ca ? other_ca_file : ca_file;
        const int rc = shake(&p, listener, server_ctx(TLS_VERIFY_FULL, ca, false), rows[i].host);
        if (rc != rows[i].result)
            fail_msg("row %zu: %d, %s", i, rc, p.error.text);
        pair_close(&p);
    }
}

static struct listen_conf listen_with(const char *cert, const char *ca)
{
    struct listen_conf l = {.tls = TLS_REQUIRE};
    snprintf(l.tls_cert_file, sizeof l.tls_cert_file, "%s", cert);
    snprintf(l.tls_key_file, sizeof l.tls_key_file, "%s", key_file);
    snprintf(l.tls_ca_file, sizeof l.tls_ca_file, "%s", ca);
    return l;
}

/* Shakes hands with a client that has this certificate, or none if it is empty. */
static int shake_as(struct pair *p, const struct listen_conf *l, const char *cert)
{
    struct server_tls_conf s = {.mode = TLS_REQUIRE};
    struct tls_ctx *listener = NULL, *connector = NULL;
    struct err e = {0};
    snprintf(s.cert_file, sizeof s.cert_file, "%s", cert);
    snprintf(s.key_file, sizeof s.key_file, "%s", *cert ? key_file : "");
    if (tls_ctx_listen(l, &listener, &e) != 0 || tls_ctx_server(&s, &connector, &e) != 0)
        fail_msg("%s", e.text);
    return shake(p, listener, connector, "h");
}

static void test_certificate_request(void **state)
{
    const struct {
        enum tls_mode mode;
        bool rules;
        const char *ca, *cert;
        int result;
        bool requested, verified;
    } rows[] = {
        {TLS_REQUIRE, false, ca_file, cert_file, 1, false, false},
        {TLS_REQUIRE, false, other_ca_file, cert_file, 1, false, false},
        {TLS_REQUIRE, true, "", cert_file, 1, false, false},
        {TLS_REQUIRE, true, ca_file, cert_file, 1, true, true},
        {TLS_ALLOW, true, ca_file, cert_file, 1, true, true},
        {TLS_REQUIRE, true, ca_file, "", 1, true, false},
        {TLS_REQUIRE, true, other_ca_file, cert_file, ERR_AUTH, true, false},
        {TLS_VERIFY_CA, false, ca_file, cert_file, 1, true, true},
        {TLS_VERIFY_CA, true, ca_file, "", ERR_TLS, true, false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pair p;
        struct tls_names names;
        struct listen_conf l = listen_with(cert_file, rows[i].ca);
        l.tls = (int)rows[i].mode;
        l.has_login_rules = rows[i].rules;
        assert_int_equal(shake_as(&p, &l, rows[i].cert), rows[i].result);
        assert_int_equal(tls_requests_certificate(p.server), rows[i].requested);
        assert_int_equal(tls_peer_verified(p.server), rows[i].verified);
        assert_int_equal(tls_peer_names(p.server, &names, &p.error),
                         rows[i].verified ? 0 : ERR_NOTFOUND);
        assert_string_equal(names.cn, rows[i].verified ? "server" : "");
        pair_close(&p);
    }
}

/* Takes x. */
static void expect_names(X509 *x, int result, const char *cn, const char *dn)
{
    struct pair p;
    struct tls_names names;
    struct listen_conf l = listen_with(cert_file, other_ca_file);
    l.has_login_rules = true;
    write_own(x);
    assert_int_equal(shake_as(&p, &l, own_file), 1);
    assert_int_equal(tls_peer_names(p.server, &names, &p.error), result);
    assert_string_equal(names.cn, cn);
    assert_string_equal(names.dn, dn);
    pair_close(&p);
}

static void test_names(void **state)
{
    char long_name[TLS_NAME_MAX];
    (void)state;
    X509 *x = begin_cert();
    add_name(x, "O", "Example, Inc.", -1);
    add_name(x, "CN", "j\xc3\xb6rg", -1);
    add_name(x, "CN", "second", -1);
    expect_names(x, 0, "j\xc3\xb6rg", "CN=second,CN=j\\C3\\B6rg,O=Example\\, Inc.");
    x = begin_cert();
    add_name(x, "O", "a\0b", 3);
    expect_names(x, 0, "", "O=a\\00b");
    x = begin_cert();
    add_name(x, "CN", "postgres\0.example", 17);
    expect_names(x, ERR_INVALID, "", "");
    memset(long_name, 'n', sizeof long_name);
    for (int n = TLS_NAME_MAX - 3; n <= TLS_NAME_MAX; n += 3) {
        x = begin_cert();
        add_name(x, "CN", long_name, n);
        expect_names(x, ERR_INVALID, "", "");
    }
}

static void test_server_end_point(void **state)
{
    EVP_PKEY *ec = EVP_EC_gen("P-256"), *ed = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    const struct {
        EVP_PKEY *signer;
        const EVP_MD *signed_with, *bound_with;
    } rows[] = {{ec, EVP_sha256(), EVP_sha256()},
                {ec, EVP_sha384(), EVP_sha384()},
                {ec, EVP_sha512(), EVP_sha512()},
                {ed, NULL, NULL}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct pair p;
        uint8_t want[TLS_HASH_MAX], got[TLS_HASH_MAX];
        unsigned n = 0;
        X509 *x = begin_cert();
        add_name(x, "CN", "own", -1);
        assert_true(X509_sign(x, rows[i].signer, rows[i].signed_with) > 0);
        write_cert(own_file, x);
        if (rows[i].bound_with)
            assert_int_equal(X509_digest(x, rows[i].bound_with, want, &n), 1);
        const struct listen_conf l = listen_with(own_file, "");
        assert_int_equal(shake_as(&p, &l, cert_file), 1);
        assert_int_equal(tls_server_end_point(p.server, got), n);
        assert_memory_equal(got, want, n);
        assert_int_equal(tls_server_end_point(p.client, got), n);
        assert_memory_equal(got, want, n);
        pair_close(&p);
        X509_free(x);
    }
    EVP_PKEY_free(ec);
    EVP_PKEY_free(ed);
}

/* The length of the name makes the files differ in size, even within one tick of the file system's clock. */
static void write_named(const char *name)
{
    X509 *x = begin_cert();
    add_name(x, "CN", name, -1);
    write_own(x);
}

static void expect_served(struct tls_ctx *listener, const char *name)
{
    struct pair p;
    struct tls_names names;
    tls_ctx_ref(listener);
    assert_int_equal(shake(&p, listener, server_ctx(TLS_VERIFY_CA, other_ca_file, false), "h"), 1);
    assert_int_equal(tls_peer_names(p.client, &names, &p.error), 0);
    assert_string_equal(names.cn, name);
    pair_close(&p);
}

static void test_renew(void **state)
{
    struct tls_ctx *ctx = NULL;
    struct err e = {0};
    struct pair before;
    uint8_t ours[TLS_HASH_MAX], theirs[TLS_HASH_MAX];
    const struct listen_conf l = listen_with(own_file, "");
    (void)state;
    write_named("first");
    assert_int_equal(tls_ctx_listen(&l, &ctx, &e), 0);
    assert_int_equal(tls_ctx_renew(ctx, &e), 0);
    assert_int_equal(tls_ctx_renew(ctx, &e), 0);
    tls_ctx_ref(ctx);
    assert_int_equal(shake(&before, ctx, server_ctx(TLS_REQUIRE, "", false), "h"), 1);

    /* A half-written file is reported once, and so is a missing one. */
    assert_int_equal(truncate(own_file, 200), 0);
    for (int i = 0; i < 4; i++)
        assert_int_equal(tls_ctx_renew(ctx, &e), i == 1 ? ERR_INVALID : 0);
    assert_int_equal(unlink(own_file), 0);
    for (int i = 0; i < 4; i++)
        assert_int_equal(tls_ctx_renew(ctx, &e), i == 1 ? ERR_INVALID : 0);
    expect_served(ctx, "first");

    write_named("the second certificate");
    assert_int_equal(tls_ctx_renew(ctx, &e), 0);
    expect_served(ctx, "first");
    assert_int_equal(tls_ctx_renew(ctx, &e), 1);
    assert_int_equal(tls_ctx_renew(ctx, &e), 0);
    expect_served(ctx, "the second certificate");

    /* An older connection binds to the certificate of its own handshake. */
    assert_int_equal(tls_server_end_point(before.server, ours), 32);
    assert_int_equal(tls_server_end_point(before.client, theirs), 32);
    assert_memory_equal(ours, theirs, 32);
    pair_close(&before);
    tls_ctx_unref(ctx);
}

static void test_off_and_bad_files(void **state)
{
    (void)state;
    struct err e = {0};
    struct tls_ctx *ctx = NULL;
    struct listen_conf l = {.tls = TLS_OFF};
    struct server_tls_conf s = {.mode = TLS_OFF};
    assert_int_equal(tls_ctx_listen(&l, &ctx, &e), 0);
    assert_null(ctx);
    assert_int_equal(tls_ctx_server(&s, &ctx, &e), 0);
    assert_null(ctx);
    assert_null(tls_connect_new(ctx, -1, "h"));
    tls_ctx_unref(ctx);
    l.tls = TLS_REQUIRE;
    snprintf(l.tls_cert_file, sizeof l.tls_cert_file, "%s/none", dir);
    assert_int_equal(tls_ctx_listen(&l, &ctx, &e), ERR_INVALID);
    assert_null(ctx);
    assert_non_null(strstr(e.text, "cannot load certificate file"));
    /* The other CA's certificate has the same key as the server's, the CA's has not. */
    snprintf(l.tls_cert_file, sizeof l.tls_cert_file, "%s", ca_file);
    snprintf(l.tls_key_file, sizeof l.tls_key_file, "%s", key_file);
    assert_int_equal(tls_ctx_listen(&l, &ctx, &e), ERR_INVALID);
    s.mode = TLS_VERIFY_CA;
    snprintf(s.ca_file, sizeof s.ca_file, "%s", key_file);
    assert_int_equal(tls_ctx_server(&s, &ctx, &e), ERR_INVALID);
    assert_non_null(strstr(e.text, "cannot load CA file"));
}

/* Nobody is asked on the terminal. */
static void test_passphrase(void **state)
{
    (void)state;
    char locked[64];
    struct err e = {0};
    struct tls_ctx *ctx = NULL;
    struct listen_conf l = {.tls = TLS_REQUIRE};
    snprintf(locked, sizeof locked, "%s/locked", dir);
    FILE *f = fopen(locked, "w");
    EVP_PKEY *key = EVP_EC_gen("P-256");
    char secret[] = "secret";
    assert_int_equal(PEM_write_PrivateKey(f, key, EVP_aes_256_cbc(), NULL, 0, NULL, secret), 1);
    fclose(f);
    EVP_PKEY_free(key);
    snprintf(l.tls_cert_file, sizeof l.tls_cert_file, "%s", cert_file);
    snprintf(l.tls_key_file, sizeof l.tls_key_file, "%s", locked);
    assert_int_equal(tls_ctx_listen(&l, &ctx, &e), ERR_INVALID);
    assert_non_null(strstr(e.text, "/locked\" has a passphrase"));
    assert_non_null(strstr(e.text, "openssl pkey"));
    (void)unlink(locked);
}

/* A handshake without SSLRequest needs the name of the protocol, or it could be meant for another server. */
static void test_alpn(void **state)
{
    static const struct {
        const char *alpn;
        int result;
    } rows[] = {{"\012postgresql", 1}, {"", ERR_TLS}, {"\010http/1.1", ERR_TLS}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        int fd[2], rc = TLS_WANT_READ;
        struct err e = {0};
        struct tls_ctx *listener = listen_ctx(TLS_REQUIRE);
        SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fd), 0);
        struct tls *server = tls_accept_new(listener, fd[0]);
        tls_need_alpn(server);
        SSL *client = SSL_new(ctx);
        SSL_set_fd(client, fd[1]);
        SSL_set_alpn_protos(client, (const unsigned char *)rows[i].alpn,
                            (unsigned)strlen(rows[i].alpn));
        for (int turn = 0; turn < 10 && rc == TLS_WANT_READ; turn++) {
            (void)SSL_connect(client);
            rc = tls_handshake(server, &e);
        }
        assert_int_equal(rc, rows[i].result);
        SSL_free(client);
        SSL_CTX_free(ctx);
        tls_free(server);
        tls_ctx_unref(listener);
        close(fd[0]);
        close(fd[1]);
    }
}

enum { BULK = 1 << 20 };

/* A megabyte through a small socket: partial writes, waits on both sides, nothing lost. */
static void test_bulk(void **state)
{
    (void)state;
    struct pair p;
    struct err e = {0};
    static uint8_t sent[BULK], got[BULK];
    assert_int_equal(shake(&p, listen_ctx(TLS_REQUIRE), server_ctx(TLS_REQUIRE, "", false), "h"),
                     1);
    for (size_t i = 0; i < BULK; i++)
        sent[i] = (uint8_t)(i * 31 + (i >> 8));
    size_t n_sent = 0, n_got = 0;
    bool waited = false;
    for (int turns = 0; n_got < BULK && turns < 100000; turns++) {
        if (n_sent < BULK) {
            long n = tls_write(p.client, sent + n_sent, BULK - n_sent, &e);
            waited |= n == TLS_WANT_WRITE;
            assert_true(n > 0 || n == TLS_WANT_WRITE);
            n_sent += n > 0 ? (size_t)n : 0;
        }
        long n = tls_read(p.server, got + n_got,
                          n_got % 3              ? 777
                          : BULK - n_got < 20000 ? BULK - n_got
                                                 : 20000,
                          &e);
        assert_true(n > 0 || n == TLS_WANT_READ);
        if (n == TLS_WANT_READ)
            assert_false(tls_pending(p.server));
        n_got += n > 0 ? (size_t)n : 0;
    }
    assert_int_equal(n_got, BULK);
    assert_memory_equal(sent, got, BULK);
    assert_true(waited);
    pair_close(&p);
}

/* A client that reads 8 kB once whenever its socket is readable, as libpq does, has everything when the socket falls silent. */
static void test_one_read(void **state)
{
    (void)state;
    int fd[2];
    struct err e = {0};
    static uint8_t sent[100000], got[8192];
    struct tls_ctx *listener = listen_ctx(TLS_REQUIRE);
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fd), 0);
    struct tls *server = tls_accept_new(listener, fd[0]);
    SSL *client = SSL_new(ctx);
    SSL_set_fd(client, fd[1]);
    for (int i = 0, rc = 0; i < 10 && rc != 1; i++) {
        (void)SSL_connect(client);
        rc = tls_handshake(server, &e);
    }
    size_t n_sent = 0, n_got = 0;
    for (int turns = 0; n_got < sizeof sent && turns < 1000; turns++) {
        const long n =
            n_sent < sizeof sent ? tls_write(server, sent + n_sent, sizeof sent - n_sent, &e) : 0;
        n_sent += n > 0 ? (size_t)n : 0;
        const int m = SSL_read(client, got, sizeof got);
        n_got += m > 0 ? (size_t)m : 0;
        assert_int_equal(SSL_pending(client), 0);
    }
    assert_int_equal(n_got, sizeof sent);
    SSL_free(client);
    SSL_CTX_free(ctx);
    tls_free(server);
    tls_ctx_unref(listener);
    close(fd[0]);
    close(fd[1]);
}

static void test_pending(void **state)
{
    (void)state;
    struct pair p;
    struct err e = {0};
    char buf[8];
    assert_int_equal(shake(&p, listen_ctx(TLS_REQUIRE), server_ctx(TLS_REQUIRE, "", false), "h"),
                     1);
    /* Two records arrive together; the descriptor is silent after the first read, but the second waits inside. */
    assert_int_equal(tls_write(p.server, "one", 3, &e), 3);
    assert_int_equal(tls_write(p.server, "two", 3, &e), 3);
    assert_int_equal(tls_read(p.client, buf, 2, &e), 2);
    assert_true(tls_pending(p.client));
    assert_int_equal(tls_read(p.client, buf, sizeof buf, &e), 1);
    assert_true(tls_pending(p.client));
    assert_int_equal(tls_read(p.client, buf, sizeof buf, &e), 3);
    assert_memory_equal(buf, "two", 3);
    assert_int_equal(tls_read(p.client, buf, sizeof buf, &e), TLS_WANT_READ);
    assert_false(tls_pending(p.client));
    pair_close(&p);
}

struct reader {
    struct stream st;
    char got[16];
    size_t n;
    bool ready;
};

static void on_reader_ready(struct stream *st)
{
    CONTAINER_OF(st, struct reader, st)->ready = true;
}

static void on_reader_readable(struct stream *st)
{
    struct reader *r = CONTAINER_OF(st, struct reader, st);
    struct err e = {0};
    const long n = stream_recv(st, r->got + r->n, sizeof r->got - r->n, &e);
    assert_true(n > 0 || n == ERR_AGAIN);
    r->n += n > 0 ? (size_t)n : 0;
}

static void turn(struct loop *l, struct reader *r, bool answers)
{
    if (answers)
        stream_send(&r->st, "x", 1);
    uv_run(&l->uv, UV_RUN_NOWAIT);
}

/* What TLS holds is read without another byte from the peer, whatever is sent in between, paused or not. */
static void test_stream_pending(void **state)
{
    static const struct stream_ops ops = {.on_ready = on_reader_ready,
                                          .on_readable = on_reader_readable};
    (void)state;
    struct pair p;
    struct loop l;
    struct err e = {0};
    struct reader r = {.n = 0};
    assert_int_equal(shake(&p, listen_ctx(TLS_REQUIRE), server_ctx(TLS_REQUIRE, "", false), "h"),
                     1);
    assert_int_equal(loop_init(&l, "test", 0, &e), 0);
    assert_int_equal(stream_open(&r.st, &ops, &l, p.fd[0], &e), 0);
    stream_start_tls(&r.st, p.server);
    turn(&l, &r, false);
    assert_true(r.ready);
    assert_int_equal(tls_write(p.client, "one", 3, &e), 3);
    assert_int_equal(tls_write(p.client, "two", 3, &e), 3);
    assert_int_equal(tls_write(p.client, "six", 3, &e), 3);
    turn(&l, &r, false);
    assert_int_equal(r.n, 3);
    turn(&l, &r, true);
    assert_int_equal(r.n, 6);
    stream_pause(&r.st);
    turn(&l, &r, true);
    turn(&l, &r, true);
    assert_int_equal(r.n, 6);
    stream_resume(&r.st);
    turn(&l, &r, true);
    assert_int_equal(r.n, 9);
    assert_memory_equal(r.got, "onetwosix", 9);
    stream_close(&r.st);
    uv_run(&l.uv, UV_RUN_NOWAIT);
    loop_fini(&l);
    tls_free(p.client);
    close(p.fd[1]);
}

static void test_close(void **state)
{
    (void)state;
    struct pair p;
    struct err e = {0};
    char buf[8];
    assert_int_equal(shake(&p, listen_ctx(TLS_REQUIRE), server_ctx(TLS_REQUIRE, "", false), "h"),
                     1);
    tls_shutdown(p.client);
    assert_int_equal(tls_read(p.server, buf, sizeof buf, &e), 0);
    pair_close(&p);
    /* A peer that just goes away ends the stream too. */
    assert_int_equal(shake(&p, listen_ctx(TLS_REQUIRE), server_ctx(TLS_REQUIRE, "", false), "h"),
                     1);
    shutdown(p.fd[1], SHUT_RDWR);
    assert_int_equal(tls_read(p.server, buf, sizeof buf, &e), 0);
    long n = tls_write(p.server, "x", 1, &e);
    assert_true(n == ERR_IO || n == ERR_EOF || n == ERR_TLS);
    tls_shutdown(p.server);
    pair_close(&p);
}

static void test_garbage(void **state)
{
    (void)state;
    struct pair p = {.fd = {-1, -1}};
    struct err e = {0};
    struct tls_ctx *ctx = listen_ctx(TLS_REQUIRE);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, p.fd), 0);
    p.server = tls_accept_new(ctx, p.fd[0]);
    tls_ctx_unref(ctx);
    assert_int_equal(tls_handshake(p.server, &e), TLS_WANT_READ);
    assert_int_equal(write(p.fd[1], "GET / HTTP/1.0\r\n\r\n", 18), 18);
    assert_int_equal(tls_handshake(p.server, &e), ERR_TLS);
    assert_non_null(strstr(e.text, "TLS handshake"));
    pair_close(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_modes),
        cmocka_unit_test(test_address_as_a_name),
        cmocka_unit_test(test_off_and_bad_files),
        cmocka_unit_test(test_bulk),
        cmocka_unit_test(test_one_read),
        cmocka_unit_test(test_pending),
        cmocka_unit_test(test_stream_pending),
        cmocka_unit_test(test_close),
        cmocka_unit_test(test_garbage),
        cmocka_unit_test(test_passphrase),
        cmocka_unit_test(test_alpn),
        cmocka_unit_test(test_certificate_request),
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_server_end_point),
        cmocka_unit_test(test_renew),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
