/* SASLprep (RFC 4013) with the outcome that PostgreSQL has. The tables are libidn's, and the
 * normalization is libunistring's. Any thread. */
#ifndef TANIST_WIRE_SASLPREP_H
#define TANIST_WIRE_SASLPREP_H

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct saslprep {
    /* SCRAM derives its keys from these bytes. */
    struct slice text;
    /* The memory is NULL if the text is borrowed from the password. */
    void *memory;
    size_t size;
};

/* Prepares a password. One that is not UTF-8, or that the profile prohibits, stays as it is.
 * Returns 0 or ERR_NOMEM; saslprep_fini() follows either. */
int saslprep_init(struct saslprep *out, struct slice password) MUST_CHECK;
/* Wipes and frees the prepared text. */
void saslprep_fini(struct saslprep *p);

#endif
