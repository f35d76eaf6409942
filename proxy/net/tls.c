#include "tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "tls_context.h"
#include "tls_revocation.h"

struct tls {
    SSL *ssl;
    bool established;
    bool needs_alpn;
    bool broken;  /* after a fatal error OpenSSL forbids SSL_shutdown */
    bool starved; /* the last read consumed all that was there */
    /* The host that the certificate must name, if that is an address. */
    char address[INET6_ADDRSTRLEN];
};

static struct tls *tls_new(struct tls_ctx *ctx, int fd)
{
    struct tls *t = ctx ? calloc(1, sizeof *t) : NULL;
    if (!t)
        return NULL;
    t->ssl = tls_ctx_new_ssl(ctx);
    if (!t->ssl || SSL_set_fd(t->ssl, fd) != 1) {
        SSL_free(t->ssl);
        free(t);
        ERR_clear_error();
        return NULL;
    }
    return t;
}

struct tls *tls_accept_new(struct tls_ctx *ctx, int fd)
{
    struct tls *t = tls_new(ctx, fd);
    if (!t)
        return NULL;
    SSL_set_accept_state(t->ssl);
    SSL_set_options(t->ssl, SSL_OP_CLEANSE_PLAINTEXT);
    return t;
}

void tls_end_login(struct tls *t)
{
    SSL_clear_options(t->ssl, SSL_OP_CLEANSE_PLAINTEXT);
}

static bool tls_is_ip(const char *host)
{
    unsigned char raw[sizeof(struct in6_addr)];
    return inet_pton(AF_INET, host, raw) == 1 || inet_pton(AF_INET6, host, raw) == 1;
}

static bool names_an_address(const X509 *cert)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool found = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        found |= sk_GENERAL_NAME_value(names, i)->type == GEN_IPADD;
    GENERAL_NAMES_free(names);
    return found;
}

/* OpenSSL looks for an address only among the iPAddress names. libpq also accepts its text as a
 * dNSName, and as the common name if there is no iPAddress. Source: fe-secure-openssl.c. */
static int on_verify_address(int ok, X509_STORE_CTX *store)
{
    if (ok || X509_STORE_CTX_get_error(store) != X509_V_ERR_IP_ADDRESS_MISMATCH)
        return ok;
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct tls *t = SSL_get_app_data(ssl);
    X509 *cert = X509_STORE_CTX_get0_cert(store);
    const unsigned subject = names_an_address(cert) ? X509_CHECK_FLAG_NEVER_CHECK_SUBJECT
                                                    : X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT;
    if (X509_check_host(cert, t->address, 0, subject | X509_CHECK_FLAG_NO_WILDCARDS, NULL) != 1)
        return 0;
    X509_STORE_CTX_set_error(store, X509_V_OK);
    return 1;
}

static bool tls_set_address(struct tls *t, const char *address)
{
    str_copy(t->address, sizeof(t->address), address);
    SSL_set_verify(t->ssl, SSL_get_verify_mode(t->ssl), on_verify_address);
    return SSL_set_app_data(t->ssl, t) == 1 &&
           X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(t->ssl), address) == 1;
}

/* RFC 6066 forbids addresses in SNI. */
static bool tls_set_name(struct tls *t, const char *hostname, bool verify)
{
    bool ip = tls_is_ip(hostname);
    /* The macro SSL_set_tlsext_host_name drops const; the call only copies. */
    if (!ip && SSL_ctrl(t->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                        (void *)(uintptr_t)hostname) != 1)
        return false;
    if (!verify)
        return true;
    if (ip)
        return tls_set_address(t, hostname);
    X509_VERIFY_PARAM *param = SSL_get0_param(t->ssl);
    X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_set1_host(param, hostname, 0) == 1;
}

struct tls *tls_connect_new(struct tls_ctx *ctx, int fd, const char *hostname)
{
    struct tls *t = tls_new(ctx, fd);
    if (!t)
        return NULL;
    SSL_set_connect_state(t->ssl);
    if (hostname && *hostname && !tls_set_name(t, hostname, tls_ctx_verifies_name(ctx))) {
        ERR_clear_error();
        tls_free(t);
        return NULL;
    }
    return t;
}

/* Translates the failure of an SSL_ call; `rc` is its result. SSL_get_error wants errno and the queue untouched. */
static int tls_failure(struct tls *t, int rc, const char *what, struct err *e)
{
    int saved = errno;
    switch (SSL_get_error(t->ssl, rc)) {
    case SSL_ERROR_WANT_READ:
        return TLS_WANT_READ;
    case SSL_ERROR_WANT_WRITE:
        return TLS_WANT_WRITE;
    case SSL_ERROR_ZERO_RETURN:
        return err_set(e, ERR_EOF, "%s: the peer closed the connection", what);
    case SSL_ERROR_SYSCALL:
        t->broken = true;
        if (ERR_peek_error())
            return tls_error(e, ERR_TLS, what);
        if (saved == 0)
            return err_set(e, ERR_EOF, "%s: the peer closed the connection", what);
        return err_errno(e, saved, "%s", what);
    default:
        t->broken = true;
        return tls_error(e, ERR_TLS, what);
    }
}

static void tls_begin(void)
{
    ERR_clear_error();
    errno = 0;
}

void tls_need_alpn(struct tls *t)
{
    t->needs_alpn = true;
}

/* Did the handshake fail because TLS 1.3 is the minimum and the peer lacks it? Call before the error queue is emptied. */
static bool tls_below_minimum(const struct tls *t)
{
    const int reason = ERR_GET_REASON(ERR_peek_error());
    return SSL_get_min_proto_version(t->ssl) == TLS1_3_VERSION &&
           (reason == SSL_R_TLSV1_ALERT_PROTOCOL_VERSION || reason == SSL_R_UNSUPPORTED_PROTOCOL);
}

int tls_handshake(struct tls *t, struct err *e)
{
    tls_begin();
    int rc = SSL_do_handshake(t->ssl);
    if (rc == 1) {
        const unsigned char *protocol = NULL;
        unsigned n = 0;
        SSL_get0_alpn_selected(t->ssl, &protocol, &n);
        if (t->needs_alpn && n == 0)
            return err_set(e, ERR_TLS,
                           "TLS handshake: without an SSLRequest, ALPN must name \"postgresql\"");
        t->established = true;
        return 1;
    }
    long verify = SSL_get_verify_result(t->ssl);
    const bool too_old = tls_below_minimum(t);
    int code = tls_failure(t, rc, "TLS handshake", e);
    /* A broken handshake is retried, in mode prefer without TLS. A raised minimum must not lead there. */
    if (code == ERR_TLS && too_old)
        return err_set(e, ERR_AUTH,
                       "TLS handshake: the peer's protocol version is older than the configured "
                       "minimum, TLSv1.3");
    /* "certificate verify failed" alone does not tell an operator what to mend. Trying again would not mend it either, so it
     * is told from handshakes that broke. */
    if (code == ERR_TLS && verify != X509_V_OK)
        return err_set(e, ERR_AUTH, "TLS handshake: certificate refused: %s",
                       X509_verify_cert_error_string(verify));
    return code;
}

long tls_read(struct tls *t, void *buf, size_t cap, struct err *e)
{
    BUG_ON(cap == 0);
    tls_begin();
    int rc = SSL_read(t->ssl, buf, cap > INT_MAX ? INT_MAX : (int)cap);
    t->starved = rc <= 0;
    if (rc > 0)
        return rc;
    int code = tls_failure(t, rc, "TLS read", e);
    return code == ERR_EOF ? 0 : code;
}

long tls_write(struct tls *t, const void *buf, size_t n, struct err *e)
{
    BUG_ON(n == 0);
    tls_begin();
    int rc = SSL_write(t->ssl, buf, n > INT_MAX ? INT_MAX : (int)n);
    if (rc > 0)
        return rc;
    return tls_failure(t, rc, "TLS write", e);
}

bool tls_pending(const struct tls *t)
{
    /* SSL_has_pending also counts a record that is not yet whole; after a starved read that would spin the caller. */
    return SSL_pending(t->ssl) > 0 || (!t->starved && SSL_has_pending(t->ssl) == 1);
}

void tls_shutdown(struct tls *t)
{
    if (!t->established || t->broken)
        return;
    tls_begin();
    /* One call sends close_notify; its answer is not waited for. */
    (void)SSL_shutdown(t->ssl);
    ERR_clear_error();
}

void tls_free(struct tls *t)
{
    if (!t)
        return;
    SSL_free(t->ssl);
    free(t);
}

const char *tls_version_name(const struct tls *t)
{
    return SSL_get_version(t->ssl);
}

bool tls_requests_certificate(const struct tls *t)
{
    return (SSL_get_verify_mode(t->ssl) & SSL_VERIFY_PEER) != 0;
}

/* Like PostgreSQL, this takes the bytes of the first CN as they are. Source: be_tls_open_server in be-secure-openssl.c. */
static int tls_common_name(const X509_NAME *subject, char *out, struct err *e)
{
    const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    *out = '\0';
    if (at < 0)
        return 0;
    const ASN1_STRING *cn = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
    const size_t n = (size_t)ASN1_STRING_length(cn);
    if (n >= TLS_NAME_MAX)
        return err_set(e, ERR_INVALID, "the common name of the client certificate is too long");
    if (n > 0)
        memcpy(out, ASN1_STRING_get0_data(cn), n);
    out[n] = '\0';
    if (strlen(out) != n)
        return err_set(e, ERR_INVALID, "the common name of the client certificate contains a NUL");
    return 0;
}

/* The RFC 2253 form escapes every control character, so the text has no NUL. */
static int tls_distinguished_name(const X509_NAME *subject, char *out, struct err *e)
{
    BIO *text = BIO_new(BIO_s_mem());
    int rc = 0;
    if (!text || X509_NAME_print_ex(text, subject, 0, XN_FLAG_RFC2253) < 0) {
        rc = tls_error(e, ERR_INVALID, "cannot read the subject of the client certificate");
    } else if (BIO_ctrl_pending(text) >= TLS_NAME_MAX) {
        rc = err_set(e, ERR_INVALID, "the subject of the client certificate is too long");
    } else {
        const int n = BIO_read(text, out, TLS_NAME_MAX - 1);
        out[n > 0 ? n : 0] = '\0';
    }
    BIO_free(text);
    return rc;
}

const SSL *tls_ssl(const struct tls *t)
{
    return t->ssl;
}

bool tls_peer_verified(const struct tls *t)
{
    /* OpenSSL's result is X509_V_OK also if no certificate was sent. */
    return t->established && tls_requests_certificate(t) && SSL_get0_peer_certificate(t->ssl) &&
           SSL_get_verify_result(t->ssl) == X509_V_OK;
}

bool tls_checks_revocation(const struct tls *t)
{
    return tls_revocation_is_checked(SSL_get_SSL_CTX(t->ssl));
}

int tls_peer_names(const struct tls *t, struct tls_names *out, struct err *e)
{
    int rc = 0;
    if (!tls_peer_verified(t))
        rc = err_set(e, ERR_NOTFOUND, "the client has no verified certificate");
    const X509_NAME *subject = rc ? NULL : X509_get_subject_name(SSL_get0_peer_certificate(t->ssl));
    if (rc == 0)
        rc = tls_common_name(subject, out->cn, e);
    if (rc == 0)
        rc = tls_distinguished_name(subject, out->dn, e);
    if (rc != 0)
        out->cn[0] = out->dn[0] = '\0';
    return rc;
}

size_t tls_server_end_point(const struct tls *t, uint8_t *hash)
{
    static_assert(TLS_HASH_MAX >= EVP_MAX_MD_SIZE, "every digest fits");
    BUG_ON(!t->established);
    X509 *cert =
        SSL_is_server(t->ssl) ? SSL_get_certificate(t->ssl) : SSL_get0_peer_certificate(t->ssl);
    int nid = NID_undef;
    unsigned n = 0;
    if (cert && X509_get_signature_info(cert, &nid, NULL, NULL, NULL) != 1)
        nid = NID_undef;
    /* The hash is that of the certificate's signature, but SHA-256 replaces MD5 and SHA-1. Source: RFC 5929, section 4.1. */
    if (nid == NID_md5 || nid == NID_sha1)
        nid = NID_sha256;
    const EVP_MD *md = nid == NID_undef ? NULL : EVP_get_digestbynid(nid);
    if (!md || X509_digest(cert, md, hash, &n) != 1)
        n = 0;
    ERR_clear_error();
    return n;
}
