/* What logs a user in to a node. All of it is secret. Pure. */
#ifndef TANIST_CORE_CREDS_H
#define TANIST_CORE_CREDS_H

#include "replication/base/clock.h"
#include "proxy/wire/md5auth.h"
#include "proxy/wire/scram.h"

struct password;

/* The numbers are passed in a takeover. */
enum cred_kind { CRED_NONE = 0, CRED_SCRAM, CRED_MD5, CRED_PASSWORD };

/* Copied and ended by creds_copy() and creds_clear() of metadata/password.h. */
struct creds {
    enum cred_kind kind;
    struct scram_keys scram;
    char md5[MD5AUTH_ROOM];
    /* A reference, for CRED_PASSWORD; else NULL. */
    struct password *password;
    /* A password check that began then has accepted them. 0: a verifier or the settings gave them. */
    usec_t accepted_at;
    /* The OID of the role that this check is about, or 0. */
    uint32_t role;
    /* The verifier or check was asked for at this time. A later one is never replaced by it. */
    usec_t read_at;
};

#endif
