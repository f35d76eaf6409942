/* TLS on a non-blocking descriptor that the caller owns. Only this module and wire/crypto.c include OpenSSL.
 *
 * A context is refcounted: any thread may hold it and start connections from it. Its settings never change; a reload makes a new one.
 * A connection keeps the certificates that it began with. A connection (struct tls) belongs to one thread at a time and has no tie to
 * a loop: it may move with its descriptor to another thread while no call on it is running. No call on a connection blocks. SIGPIPE
 * must be ignored by the process. */
#ifndef TANIST_PROXY_TLS_H
#define TANIST_PROXY_TLS_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/err.h"

struct listen_conf;
struct monitor_tls;
struct server_tls_conf;
struct tls_ctx;
struct tls;

/* Besides these, negative results are enum err_code. Call again, with the same or a longer buffer, when the descriptor
 * is ready in that direction (a read may have to wait for writability and the other way round). */
enum { TLS_WANT_READ = -100, TLS_WANT_WRITE = -101 };

/* Reads certificate, key, CA files and revocation lists. *out is NULL for TLS_OFF (and the result 0). Returns owned. */
int tls_ctx_listen(const struct listen_conf *conf, struct tls_ctx **out, struct err *e) MUST_CHECK;
int tls_ctx_server(const struct server_tls_conf *conf, struct tls_ctx **out, struct err *e)
    MUST_CHECK;
/* The same for a cluster whose monitor insists on TLS. A node's certificate must satisfy both: each
 * that verifies does so with its own authorities and lists. */
int tls_ctx_server_above(const struct server_tls_conf *conf, const struct monitor_tls *floor,
                         struct tls_ctx **out, struct err *e) MUST_CHECK;
void tls_ctx_ref(struct tls_ctx *ctx); /* NULL (TLS is off) is fine, here too: */
void tls_ctx_unref(struct tls_ctx *ctx);

/* Reads the files of a listener. Returns true if it verifies clients without a revocation list. */
bool tls_listen_lacks_lists(const struct listen_conf *conf);

/* Reads the context's files again if they have changed, and have then stood still since the previous call. One thread calls this
 * at intervals, never a worker. Returns 1 if new connections now get the new files, else 0. Files that cannot be used leave the old
 * ones in service and are tried at each call; the error is returned once for each change. */
int tls_ctx_renew(struct tls_ctx *ctx, struct err *e) MUST_CHECK;
/* Returns true if the files on disk are those in service. Only the thread that renews may call it. */
bool tls_ctx_is_current(const struct tls_ctx *ctx);

/* Borrows fd until tls_free. NULL when out of memory, or if ctx is NULL: a reload may turn TLS off after an SSLRequest was sent.
 * hostname is the node's host as configured:
 * for SNI and for verify-full; an IP address is compared with the certificate's addresses. */
struct tls *tls_accept_new(struct tls_ctx *ctx, int fd) MUST_CHECK;
struct tls *tls_connect_new(struct tls_ctx *ctx, int fd, const char *hostname) MUST_CHECK;

/* Before the handshake with a client that begins with it, without an SSLRequest: it must have said by ALPN that it speaks PostgreSQL's
 * protocol, or a browser could be made to send it requests. */
void tls_need_alpn(struct tls *t);

/* An accepted connection wipes OpenSSL's copy of what was read, which may be a password, until this call. */
void tls_end_login(struct tls *t);

/* 1 done, TLS_WANT_*, or ERR_TLS / ERR_EOF / ERR_IO with text. ERR_AUTH: the settings refuse the peer's certificate or version. */
int tls_handshake(struct tls *t, struct err *e) MUST_CHECK;

/* Bytes moved (at least 1), 0 when the peer closed (read only), TLS_WANT_*, or an error. cap and n are at least 1.
 * A read must be repeated until it wants something or the caller remembers tls_pending: bytes may wait inside, of which
 * the descriptor says nothing. A partial write is normal. */
long tls_read(struct tls *t, void *buf, size_t cap, struct err *e) MUST_CHECK;
long tls_write(struct tls *t, const void *buf, size_t n, struct err *e) MUST_CHECK;

/* May tls_read give bytes without the descriptor becoming readable? */
bool tls_pending(const struct tls *t);

/* Says goodbye to the peer once, if that is possible without waiting. Before the descriptor is closed. */
void tls_shutdown(struct tls *t);
void tls_free(struct tls *t); /* NULL is fine; does not close the descriptor */

const char *tls_version_name(const struct tls *t); /* "TLSv1.3" */

enum { TLS_NAME_MAX = 1024, TLS_HASH_MAX = 64 };

/* The subject of a certificate, as PostgreSQL compares it with user names. */
struct tls_names {
    /* The first common name; empty if there is none. */
    char cn[TLS_NAME_MAX];
    /* The distinguished name in the form of RFC 2253, such as "CN=app,O=Example". */
    char dn[TLS_NAME_MAX];
};

/* Does this side ask its peer for a certificate? A listener does so with tls = verify-ca or verify-full, or with tls_ca_file and
 * listen_conf.has_login_rules. A certificate that cannot be verified then fails the handshake, as in PostgreSQL. */
bool tls_requests_certificate(const struct tls *t);

/* Did the peer present a certificate that the CA file verifies? */
bool tls_peer_verified(const struct tls *t);

/* Returns true if that certificate was also checked against revocation lists. */
bool tls_checks_revocation(const struct tls *t);

/* Gives the names of that certificate. Returns 0, ERR_NOTFOUND if there is no verified one, or ERR_INVALID if a name has an embedded
 * NUL or is too long. After an error both names are empty. */
int tls_peer_names(const struct tls *t, struct tls_names *out, struct err *e) MUST_CHECK;

/* After the handshake, on either side: writes the channel binding tls-server-end-point (RFC 5929) to hash, which has TLS_HASH_MAX
 * bytes, and returns its length. Returns 0 if none is defined for the server's certificate, as with a signature by Ed25519. */
size_t tls_server_end_point(const struct tls *t, uint8_t *hash);

#endif
