/* When the certificates of a PEM file end. Any thread; it reads the file. */
#ifndef TANIST_PROXY_TLS_EXPIRY_H
#define TANIST_PROXY_TLS_EXPIRY_H

#include "replication/base/clock.h"

enum tls_expiry_kind {
    /* A certificate with its issuers: each of them is needed. */
    TLS_EXPIRY_CHAIN = 1,
    /* Trusted authorities, of which only some may be in use. */
    TLS_EXPIRY_AUTHORITIES,
};

/* The certificate that ends the use of a file. */
struct tls_expiry {
    /* Wall clock; 0: the file cannot be read, or has no certificate. */
    usec_t ends_at;
    char subject[128];
};

/* Returns the certificate that ends first. An authority does not count if a later one has its
 * subject, if it has ended by `wall` while another has not, or if the file is a public bundle. */
struct tls_expiry tls_expiry_read(const char *path, enum tls_expiry_kind kind, usec_t wall);

struct tls;
/* After the handshake: returns the certificate that ends first in the peer's verified chain. */
struct tls_expiry tls_expiry_of_peer(const struct tls *t);

#endif
