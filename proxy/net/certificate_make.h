/* Makes private keys and certificates, as PEM text. Any thread; it touches no file. */
#ifndef TANIST_PROXY_CERTIFICATE_MAKE_H
#define TANIST_PROXY_CERTIFICATE_MAKE_H

#include "replication/base/err.h"
#include "replication/base/str.h"

/* A key's text fits into the first size, and a certificate with 200 long names into the second. */
enum { CERTIFICATE_KEY_MAX = 512, CERTIFICATE_TEXT_MAX = 32 * 1024 };

/* What a certificate may be used for. An authority has no other use. */
enum certificate_use {
    CERTIFICATE_SERVER = 1 << 0,
    CERTIFICATE_CLIENT = 1 << 1,
    CERTIFICATE_AUTHORITY = 1 << 2,
};

struct certificate_request {
    /* The private key that the certificate belongs to. */
    const char *key;
    /* The subject; at least one of the two is not NULL. */
    const char *common_name, *organization;
    /* Host names and IP addresses, separated by commas; NULL for none. */
    const char *names;
    /* A sum of enum certificate_use. */
    unsigned uses;
    int days;
    /* The key of the authority that signs, and certificates of which one belongs to that key. Both
     * are NULL for a self-signed certificate. */
    const char *signer_key, *signer_certificates;
};

/* Appends a new private key on the curve P-256. The caller wipes `out` after use. */
int certificate_make_key(struct strbuf *out, struct err *e) MUST_CHECK;

/* Appends the certificate. Its validity begins a day ago, because the clocks of its readers may be
 * behind. Returns ERR_NOTFOUND if no certificate of the signer belongs to the signer's key. */
int certificate_make(const struct certificate_request *r, struct strbuf *out, struct err *e)
    MUST_CHECK;

#endif
