/* The certificates that tanist makes, as OpenSSL verifies them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proxy/net/certificate_make.h"
#include "proxy/net/tls_context.h"

struct pair {
    char key[CERTIFICATE_KEY_MAX], certificate[CERTIFICATE_TEXT_MAX];
};

static int make(struct pair *p, struct certificate_request r)
{
    struct err e = {0};
    struct strbuf b;
    strbuf_init(&b, p->key, sizeof(p->key));
    assert_int_equal(certificate_make_key(&b, &e), 0);
    strbuf_init(&b, p->certificate, sizeof(p->certificate));
    r.key = p->key;
    r.days = 30;
    return certificate_make(&r, &b, &e);
}

static void make_authority(struct pair *p, const char *name)
{
    assert_int_equal(
        make(p, (struct certificate_request){.common_name = name, .uses = CERTIFICATE_AUTHORITY}),
        0);
}

static X509 *parse(const struct pair *p)
{
    BIO *in = BIO_new_mem_buf(p->certificate, -1);
    X509 *x = PEM_read_bio_X509(in, NULL, NULL, NULL);
    BIO_free(in);
    assert_non_null(x);
    return x;
}

/* Verifies with a clock that is an hour behind. */
static bool verifies(const struct pair *p, int purpose, const struct pair *authority)
{
    X509 *x = parse(p), *root = parse(authority);
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    assert_true(X509_STORE_add_cert(store, root) && X509_STORE_CTX_init(check, store, x, NULL) &&
                X509_STORE_CTX_set_purpose(check, purpose));
    X509_STORE_CTX_set_time(check, 0, time(NULL) - 3600);
    const bool ok = X509_verify_cert(check) == 1;
    X509_STORE_CTX_free(check);
    X509_STORE_free(store);
    X509_free(root);
    X509_free(x);
    return ok;
}

static void test_self_signed_names(void **)
{
    static struct pair own;
    assert_int_equal(make(&own, (struct certificate_request){.common_name = "tanist",
                                                             .names = "db.example, 10.0.0.7,,::1",
                                                             .uses = CERTIFICATE_SERVER}),
                     0);
    assert_true(verifies(&own, X509_PURPOSE_SSL_SERVER, &own));
    X509 *x = parse(&own);
    assert_int_equal(X509_check_host(x, "db.example", 0, 0, NULL), 1);
    assert_int_equal(X509_check_host(x, "10.0.0.7", 0, 0, NULL), 0);
    assert_int_equal(X509_check_ip_asc(x, "10.0.0.7", 0), 1);
    assert_int_equal(X509_check_ip_asc(x, "::1", 0), 1);
    assert_int_equal(X509_check_ca(x), 0);
    X509_free(x);
}

static void test_signer_is_found_by_its_key(void **)
{
    static struct pair old, current, server;
    static char both[2 * CERTIFICATE_TEXT_MAX];
    make_authority(&old, "old");
    make_authority(&current, "current");
    (void)snprintf(both, sizeof(both), "%s%s", old.certificate, current.certificate);
    struct certificate_request r = {.organization = "nodes",
                                    .names = "pg1",
                                    .uses = CERTIFICATE_SERVER,
                                    .signer_key = current.key,
                                    .signer_certificates = both};
    assert_int_equal(make(&server, r), 0);
    assert_true(verifies(&server, X509_PURPOSE_SSL_SERVER, &current));
    assert_false(verifies(&server, X509_PURPOSE_SSL_CLIENT, &current));
    assert_false(verifies(&server, X509_PURPOSE_SSL_SERVER, &old));

    r.uses |= CERTIFICATE_CLIENT;
    assert_int_equal(make(&server, r), 0);
    assert_true(verifies(&server, X509_PURPOSE_SSL_CLIENT, &current));

    r.signer_certificates = old.certificate;
    assert_int_equal(make(&server, r), ERR_NOTFOUND);
    r.signer_key = "no key";
    assert_int_equal(make(&server, r), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_self_signed_names),
        cmocka_unit_test(test_signer_is_found_by_its_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
