/* A verdict is what a node says to a password when tanist logs in with it. This file decides which node is asked, what its answer
 * means, and how long an acceptance is believed. pool/verdicts.h does the asking. Pure. */
#ifndef TANIST_CORE_VERDICT_H
#define TANIST_CORE_VERDICT_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"
#include "replication/core/topology.h"
#include "creds.h"
#include "login_order.h"
#include "raw_name.h"

enum verdict {
    VERDICT_NONE = 0,
    VERDICT_ACCEPTED,
    VERDICT_REFUSED,    /* the authentication failed */
    VERDICT_NOT_JUDGED, /* the node has not checked the password, and the operator must act */
    VERDICT_DENIED,     /* the node refuses the login for another lasting reason */
    VERDICT_UNAVAILABLE /* another node, or a later login, may do better */
};

/* Sets of the ways in which a node can ask for a password. */
enum {
    VERDICT_BY_SCRAM = 1 << CRED_SCRAM,
    VERDICT_BY_MD5 = 1 << CRED_MD5,
    VERDICT_BY_PASSWORD = 1 << CRED_PASSWORD,
    VERDICT_BY_ANY = VERDICT_BY_SCRAM | VERDICT_BY_MD5 | VERDICT_BY_PASSWORD
};

/* All but the password that a verdict depends on. Zero it first: its bytes are hashed. */
struct verdict_subject {
    uint8_t cluster;
    /* VERDICT_BY_*: a node that asks in another way checks another password than the client's rule means. */
    uint8_t methods;
    /* pg_hba.conf has separate lines for physical replication. */
    bool physical;
    /* The session will not be of this user in this database, so the user needs no right to it. */
    bool password_only;
    char user[RAW_NAME_MAX + 1], database[RAW_NAME_MAX + 1];
};

/* The keyed hash of a subject and a password. Returns 0 or ERR_STATE. */
int verdict_hash(const struct crypto_key *key, const struct verdict_subject *s,
                 struct slice password, struct crypto_key *out) MUST_CHECK;

/* Returns the node to ask: the primary, else a replica that serves reads; -1 if there is none. Bit i of tried excludes node i. */
int verdict_choose_node(const struct topology *t, uint64_t tried);

/* Checks a node's first authentication request (enum auth_code); login_order.h checks the rest. Returns what it asks for, or
 * CRED_NONE and an error for verdict_of_error() if the node would not check the password that the subject means. */
enum cred_kind verdict_asked(const struct verdict_subject *s, uint32_t request, struct err *e);

/* What the failure e of a login means, which had come as far as `order`. Its first request has passed verdict_asked(). */
enum verdict verdict_of_error(const struct verdict_subject *s, const struct err *e,
                              enum login_order order);

/* -- The cache of acceptances ------------------------------------------------------------------------------------------ */

enum { VERDICT_SETS = 256, VERDICT_WAYS = 8 };

struct verdict_entry {
    struct crypto_key hash;
    /* A hash of cluster and user. */
    uint64_t user;
    /* proxy.defaults when the login began. */
    uint64_t defaults;
    /* CRED_NONE: the entry is free. With CRED_PASSWORD there is no password: the client brings it. */
    struct creds creds;
};

/* Zero is empty. */
struct verdict_cache {
    struct verdict_entry sets[VERDICT_SETS][VERDICT_WAYS];
};

/* What is known now about changes of the cluster's roles. */
struct verdict_terms {
    usec_t now, ttl;
    /* A role last changed no later than this. */
    usec_t changed_at;
    /* A change before this moment would be known. */
    usec_t watched_until;
    uint64_t defaults;
};

/* Stores an acceptance without its password, in place of the oldest of its set if need be. */
void verdict_cache_put(struct verdict_cache *c, const struct verdict_subject *s,
                       const struct crypto_key *hash, const struct creds *accepted,
                       uint64_t defaults);
/* Returns the acceptance, borrowed, if it is still believed; else NULL. */
const struct creds *verdict_cache_get(const struct verdict_cache *c, const struct crypto_key *hash,
                                      const struct verdict_terms *terms);
/* Wipes the entries of a user. */
void verdict_cache_forget(struct verdict_cache *c, int cluster, const char *user);
/* Wipes the entries that are older than ttl. */
void verdict_cache_expire(struct verdict_cache *c, usec_t now, usec_t ttl);

#endif
