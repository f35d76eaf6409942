/* The login cache answers what a login must know besides its start-up packet. Equal requests share
 * one read, and core/login_reuse.h decides whether an earlier value serves. Each kind of value has
 * a row in login_sources. Manager's thread, unless a function says otherwise.
 *
 * Each kind has a bound, and the last reference wipes a value. These values serve a later login:
 *
 * - a verifier: for auth_cache_ttl while the primary is down or slow, unless a role has changed;
 *   and in place of a query that no node could answer.
 * - a role and its memberships: only while the primary does not answer, and until a role
 *   changes.
 * - an accepted password, as a keyed hash: for auth_cache_ttl, until a role changes or a node
 *   refuses the pool's key; only for a second while the primary is up and a change would not be seen.
 * - this host's interfaces and users: for one second. */
#ifndef TANIST_METADATA_LOGIN_CACHE_H
#define TANIST_METADATA_LOGIN_CACHE_H

#include <uthash.h>

#include "replication/base/loop.h"
#include "proxy/core/login_reuse.h"
#include "login_value.h"

struct proxy;

enum login_kind {
    LOOKUP_VERIFIER = 0,
    LOOKUP_ROLE, /* The value has the role's memberships, which the next kind saves. */
    LOOKUP_ROLE_OID,
    LOOKUP_INTERFACES,
    LOOKUP_SYSTEM_USER, /* The subject's user is a uid in decimal. */
    LOOKUP_PASSWORD,
    LOOKUP_NR
};

/* Keys are compared as bytes, so unused ones must be zero. */
struct login_key {
    uint8_t kind;
    struct login_subject subject;
    /* The cache sets this keyed hash of the request's password. */
    struct crypto_key hash;
};

/* A request, and on the way back its answer. */
struct login_request {
    struct login_key key;
    /* A read that began at this time or later serves in any case. With `uncached`, no other does. */
    usec_t since;
    bool uncached;
    /* The client has not recently logged in as this user, and must not learn from a quick answer
     * that the role exists. */
    bool stranger;
    /* The login can go on with a password check if verifiers may not be read. */
    bool may_do_without;
    /* A password check has a reference to the password, the user's OID or 0, a hash of the
     * client's address, and a deadline. */
    struct password *password;
    uint32_t role;
    uint64_t address;
    usec_t deadline;

    /* done runs on this loop with the loop's data, and takes the request. The members behind it
     * are the caller's. */
    struct loop *from;
    void (*done)(void *owner, struct login_request *r);
    uint32_t slot;
    uint64_t serial;
    void *arg;

    /* The answer is a reference to a value, or NULL and an error. */
    struct login_value *value;
    struct err err;

    struct login_cache *cache;
    struct loop_msg msg;
    struct list_node link;
};

/* An entry stays while its read is under way. */
struct login_entry {
    UT_hash_handle hh;
    struct login_key key;
    struct login_cache *cache;
    struct list_node link;
    struct list waiters;
    bool reading;
    struct login_value *value;
    /* The reads of the value, and the one under way, began under these terms. */
    struct login_terms value_terms, read_terms;
    /* This is the deadline of the request that began the read. */
    usec_t deadline;
};

struct login_source {
    enum login_reuse reuse;
    /* The cache keeps this many values besides those that are being read. */
    size_t values_max;
    /* This returns an error for a request that must not wait. It may be NULL. */
    int (*admit)(const struct login_entry *e, const struct login_request *r, struct err *why);
    /* This begins a read for the first waiter. login_cache_finish() follows, perhaps at once. */
    void (*read)(struct login_entry *e, const struct login_request *first);
};

typedef struct login_terms login_terms_fn(const struct proxy *p, int cluster);

struct login_cache {
    struct proxy *proxy;
    const struct login_source *sources;
    login_terms_fn *terms;
    struct crypto_key secret;
    struct login_entry *entries;
    /* An entry is in one of these lists. The first idle one is evicted first. */
    struct list idle[LOOKUP_NR], reading[LOOKUP_NR];
    int64_t n_waiters[LOOKUP_NR];
    uv_timer_t timer;
};

/* Starts a zeroed cache on p->loop. Returns false if there are no random numbers. */
bool login_cache_start(struct login_cache *c, struct proxy *p, const struct login_source *sources,
                       login_terms_fn *terms) MUST_CHECK;
/* Closes the timer. proxy.stopping must be set, so that no further read begins. */
void login_cache_close(struct login_cache *c);
/* Frees and wipes everything, after all loops have ended. Open requests get no answer. */
void login_cache_fini(struct login_cache *c);

/* Any thread. Copies the request and takes its password. Returns false without memory; otherwise
 * `done` follows later, unless the process stops. */
bool login_cache_ask(struct login_cache *c, const struct login_request *request) MUST_CHECK;
/* Any thread. Wipes and frees a request that `done` has taken. */
void login_request_free(struct login_request *r);
/* Any thread. Drops the accepted passwords of a user. */
void login_cache_revoke(struct login_cache *c, int cluster, const char *user);

/* Ends the read of e with a value, which it takes, or with NULL and why. After a lasting failure
 * the earlier value is dropped. e may be gone afterwards. */
void login_cache_finish(struct login_entry *e, struct login_value *v, const struct err *why,
                        bool lasting);
/* Any thread. Does the same by a note to the manager. Every failure is lasting. */
void login_cache_post(struct login_entry *e, struct login_value *v, const struct err *why);

#endif
