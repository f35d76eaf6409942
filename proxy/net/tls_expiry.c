#include "tls_expiry.h"

#include <time.h>

#include "tls_context.h"

/* A file with more authorities is a public bundle, in which an unused one is always about to end. */
enum { OWN_AUTHORITIES_MAX = 20 };

static usec_t end_of(const X509 *x)
{
    struct tm tm;
    if (ASN1_TIME_to_tm(X509_get0_notAfter(x), &tm) != 1)
        return 1;
    const usec_t at = (usec_t)timegm(&tm) * USEC_PER_SEC;
    return at > 0 ? at : 1;
}

static bool is_superseded(const STACK_OF(X509) * all, const X509 *x, usec_t wall)
{
    const usec_t end = end_of(x);
    const bool unused = end <= wall || sk_X509_num(all) > OWN_AUTHORITIES_MAX;
    for (int i = 0; i < sk_X509_num(all); i++) {
        const X509 *other = sk_X509_value(all, i);
        if ((unused || X509_subject_name_cmp(x, other) == 0) && end_of(other) > end)
            return true;
    }
    return false;
}

/* Keys and revocation lists between the certificates are passed over. */
static void read_certificates(const char *path, STACK_OF(X509) * all)
{
    char no_passphrase[] = "";
    BIO *file = BIO_new_file(path, "r");
    X509 *x;
    while (file && (x = PEM_read_bio_X509_AUX(file, NULL, NULL, no_passphrase)) != NULL)
        if (sk_X509_push(all, x) <= 0)
            X509_free(x);
    BIO_free(file);
}

/* `all` may be NULL. */
static struct tls_expiry first_to_end(const STACK_OF(X509) * all, enum tls_expiry_kind kind,
                                      usec_t wall)
{
    struct tls_expiry first = {0};
    for (int i = 0; i < sk_X509_num(all); i++) {
        const X509 *x = sk_X509_value(all, i);
        if ((first.ends_at && end_of(x) >= first.ends_at) ||
            (kind == TLS_EXPIRY_AUTHORITIES && is_superseded(all, x, wall)))
            continue;
        first = (struct tls_expiry){.ends_at = end_of(x)};
        (void)X509_NAME_oneline(X509_get_subject_name(x), first.subject, sizeof(first.subject));
    }
    return first;
}

struct tls_expiry tls_expiry_of_peer(const struct tls *t)
{
    return first_to_end(SSL_get0_verified_chain(tls_ssl(t)), TLS_EXPIRY_CHAIN, 0);
}

struct tls_expiry tls_expiry_read(const char *path, enum tls_expiry_kind kind, usec_t wall)
{
    STACK_OF(X509) *all = sk_X509_new_null();
    if (all)
        read_certificates(path, all);
    const struct tls_expiry first = first_to_end(all, kind, wall);
    sk_X509_pop_free(all, X509_free);
    ERR_clear_error();
    return first;
}
