/* SCRAM-SHA-256 (RFC 5802, RFC 7677) and SCRAM-SHA-256-PLUS with the channel binding tls-server-end-point (RFC 5929), as
 * PostgreSQL speaks them; both roles. Pure step machines.
 *
 * Server role, towards a client: init -> [offer_binding -> select] -> first -> final. Success yields the client's own key, with which the client
 * role can log in to every node that has the same verifier: no password is ever known.
 * Client role, towards a node: init -> [bind] -> first -> final -> verify.
 *
 * Each step is called once, in order; after an error the object can only be wiped. Nonces come from the caller
 * (SCRAM_NONCE_RAW random bytes in base64). Passwords go through saslprep.h.
 *
 * Codes: ERR_PROTO the peer's message is malformed; ERR_AUTH the proof or signature is wrong; ERR_REFUSED asked for
 * something not offered; ERR_STATE keys do not fit this server; ERR_LIMIT a bound; ERR_TLS the channel binding is wrong or
 * was downgraded. */
#ifndef TANIST_WIRE_SCRAM_H
#define TANIST_WIRE_SCRAM_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/bytes.h"
#include "replication/base/err.h"
#include "replication/base/str.h"
#include "crypto.h"

#define SCRAM_MECHANISM      "SCRAM-SHA-256"
#define SCRAM_MECHANISM_PLUS "SCRAM-SHA-256-PLUS"

enum {
    SCRAM_MSG_MAX = 1024, /* of any single message, as in PostgreSQL */
    SCRAM_SALT_MAX = 64,
    SCRAM_BINDING_MAX = 64,
    SCRAM_SALT_DEFAULT = 16,
    SCRAM_NONCE_RAW = 18,
    SCRAM_NONCE_MAX = 128, /* of one side's nonce, in characters */
    SCRAM_ITERATIONS_DEFAULT = 4096,
    SCRAM_ITERATIONS_MAX = 1000000, /* we never compute more for a peer: it would stop a worker */
    SCRAM_VERIFIER_TEXT_MAX = 256   /* with NUL */
};

/* What pg_authid.rolpassword holds: SCRAM-SHA-256$iterations:salt$StoredKey:ServerKey. */
struct scram_verifier {
    uint32_t iterations;
    uint32_t salt_len;
    uint8_t salt[SCRAM_SALT_MAX];
    struct crypto_key stored_key, server_key;
};

/* What logs in to a node without the password. Of one verifier: another salt has other keys. Secret. */
struct scram_keys {
    uint32_t iterations;
    uint32_t salt_len;
    uint8_t salt[SCRAM_SALT_MAX];
    struct crypto_key client_key, server_key;
};

bool scram_is_verifier(const char *text);
MUST_CHECK int scram_verifier_parse(const char *text, struct scram_verifier *out);
/* text has SCRAM_VERIFIER_TEXT_MAX bytes. */
void scram_verifier_format(const struct scram_verifier *v, char *text);
MUST_CHECK int scram_verifier_make(struct slice password, struct slice salt, uint32_t iterations,
                                   struct scram_verifier *out);
/* For a user that does not exist: the same salt for the same name every time, and no password fits. */
MUST_CHECK int scram_verifier_mock(const struct crypto_key *secret, const char *user,
                                   struct scram_verifier *out);
/* A password in clear against a verifier: 0 and the keys (may be NULL), or ERR_AUTH. */
MUST_CHECK int scram_verifier_check(const struct scram_verifier *v, struct slice password,
                                    struct scram_keys *keys);
void scram_verifier_wipe(struct scram_verifier *v);
void scram_keys_wipe(struct scram_keys *k);

/* The three messages that the proof signs, joined by commas. */
struct scram_auth_message {
    size_t n;
    char text[3 * SCRAM_MSG_MAX];
};

/* The hash of the server's certificate. n is 0 if there is none. */
struct scram_binding {
    size_t n;
    uint8_t hash[SCRAM_BINDING_MAX];
};

/* What a client says about channel binding at the start of its first message. */
enum scram_gs2 {
    /* "n": the client does not bind. */
    SCRAM_GS2_UNBOUND = 0,
    /* "y": the client would bind, but saw no offer. */
    SCRAM_GS2_NOT_OFFERED,
    /* "p": the client binds. */
    SCRAM_GS2_BOUND,
    SCRAM_GS2_NR
};

enum scram_state {
    SCRAM_NONE = 0,
    SCRAM_INIT,
    SCRAM_WAIT_FINAL,     /* server: sent server-first; client: sent client-first */
    SCRAM_WAIT_SIGNATURE, /* client: sent client-final */
    SCRAM_DONE,
    SCRAM_FAILED,
    SCRAM_STATE_NR
};

struct scram_server {
    enum scram_state state;
    bool mock; /* the verifier is made up: do all the work, then say no */
    bool plus; /* the client selected SCRAM-SHA-256-PLUS */
    enum scram_gs2 gs2;
    struct scram_binding binding;
    uint32_t nonce_at, nonce_len; /* of both nonces together, in auth.text */
    struct scram_verifier verifier;
    struct crypto_key client_key; /* once DONE */
    struct scram_auth_message auth;
};

/* Copies the verifier. */
void scram_server_init(struct scram_server *s, const struct scram_verifier *v, bool mock);
/* Offers SCRAM-SHA-256-PLUS as well, unless the binding is empty. Copies it. */
void scram_server_offer_binding(struct scram_server *s, const struct scram_binding *b);
/* Takes the client's choice of a mechanism. Returns false if that was not offered. Without this call it is SCRAM-SHA-256. */
MUST_CHECK bool scram_server_select(struct scram_server *s, struct slice mechanism);
/* Takes client-first, appends server-first to out. nonce is ours: printable ASCII without comma. */
MUST_CHECK int scram_server_first(struct scram_server *s, struct slice in, const char *nonce,
                                  struct writer *out, struct err *e);
/* Takes client-final, appends server-final to out. 0 means that the client knows the password. */
MUST_CHECK int scram_server_final(struct scram_server *s, struct slice in, struct writer *out,
                                  struct err *e);
/* After success. */
void scram_server_keys(const struct scram_server *s, struct scram_keys *out);

struct scram_client {
    enum scram_state state;
    bool from_keys;
    enum scram_gs2 gs2;
    struct scram_binding binding;
    struct slice password;        /* borrowed until scram_client_final returns */
    struct scram_keys keys;       /* given, or computed by scram_client_final */
    uint32_t nonce_at, nonce_len; /* ours, in auth.text */
    struct scram_auth_message auth;
};

/* Lends the password until scram_client_final. */
void scram_client_init_password(struct scram_client *c, struct slice password);
/* Copies the keys. */
void scram_client_init_keys(struct scram_client *c, const struct scram_keys *keys);
/* Binds the exchange if the server has offered SCRAM-SHA-256-PLUS, and otherwise tells the server that no offer arrived. Copies the
 * binding, which is not empty. Without this call the exchange is unbound. */
void scram_client_bind(struct scram_client *c, const struct scram_binding *b, bool offered);
/* Returns the mechanism to select. */
const char *scram_client_mechanism(const struct scram_client *c);
/* Appends client-first to out. */
MUST_CHECK int scram_client_first(struct scram_client *c, const char *nonce, struct writer *out);
/* Takes server-first, appends client-final to out. */
MUST_CHECK int scram_client_final(struct scram_client *c, struct slice in, struct writer *out,
                                  struct err *e);
/* Takes server-final: 0 when the server, too, knows the verifier. */
MUST_CHECK int scram_client_verify(struct scram_client *c, struct slice in, struct err *e);
void scram_client_wipe(struct scram_client *c);

#endif
