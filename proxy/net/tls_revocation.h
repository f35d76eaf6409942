/* Certificate revocation lists. All are read when a context is made, so that no handshake waits for
 * a disk. Private to the TLS module. */
#ifndef TANIST_PROXY_TLS_REVOCATION_H
#define TANIST_PROXY_TLS_REVOCATION_H

#include <stdint.h>

#include "tls_context.h"

struct tls_revocation {
    /* An empty path is not read. */
    const char *file, *dir;
};

/* Adds the lists to a context whose CAs are loaded. If there is any list, also one from the CA file,
 * each CA of a chain needs a current one, as in PostgreSQL. Returns 0 or ERR_INVALID. */
int tls_revocation_load(SSL_CTX *s, struct tls_revocation from, struct err *e) MUST_CHECK;

/* Returns true if the context checks certificates against lists. */
bool tls_revocation_is_checked(const SSL_CTX *s);

/* Returns the sum of stamp() over the lists in a directory. */
uint64_t tls_revocation_stamp(const char *dir, uint64_t (*stamp)(const char *path));

#endif
