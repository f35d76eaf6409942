/* What connections need of their context. Private to tls.c and tls_context.c. Any thread. */
#ifndef TANIST_PROXY_TLS_CONTEXT_H
#define TANIST_PROXY_TLS_CONTEXT_H

/* OpenSSL has a type of the name of one of our error codes; we need neither the type nor the clash. */
#define ERR_STATE OPENSSL_ERR_STATE
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#undef ERR_STATE

#include "replication/base/err.h"

struct tls;
struct tls_ctx;

/* Returns OpenSSL's side of the connection, borrowed. */
const SSL *tls_ssl(const struct tls *t);

/* Returns an owned connection with the certificates now in service, or NULL without memory. */
SSL *tls_ctx_new_ssl(struct tls_ctx *ctx) MUST_CHECK;

/* Must a node's certificate carry its host name? */
bool tls_ctx_verifies_name(const struct tls_ctx *ctx);

/* Sets e from OpenSSL's error queue, empties the queue, and returns code. */
int tls_error(struct err *e, int code, const char *what);

#endif
