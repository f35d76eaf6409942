/* A login under way: from the start-up packet to the welcome. Worker's thread. */
#ifndef TANIST_CLIENT_LOGIN_H
#define TANIST_CLIENT_LOGIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proxy/core/session/params.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/md5auth.h"
#include "proxy/wire/scram.h"

struct client;
struct database_conf;

enum { LOGIN_MESSAGE_MAX = 16 * 1024 };

enum login_expect {
    EXPECT_NOTHING,
    EXPECT_SASL_INITIAL,
    EXPECT_SASL_RESPONSE,
    EXPECT_MD5,
    EXPECT_PASSWORD
};

/* What is needed only until the client is in. It begins with what is secret, and only that is wiped. */
struct login {
    struct creds creds;
    struct scram_verifier verifier;
    char md5[MD5AUTH_ROOM];
    char *password;            /* or the answer to md5; owned */
    struct scram_server scram; /* the messages that it ends with were on the wire */
    enum login_expect expect;
    bool console, mock;
    bool judged;    /* it did not fit the cached verifier; a fresh one decides */
    uint64_t known; /* hash of the verifier that it was asked by */
    int cluster;    /* whose roles count */
    uint8_t salt[MD5AUTH_SALT];
    struct params params; /* not zeroed: params_init */
};

/* authentication.c: asks for a password, or lets the client in at once. */
void client_auth_begin(struct client *c);
/* Bytes of the message that were used; 0: more are needed, or the client is gone. */
size_t client_auth_message(struct client *c, const uint8_t *p, size_t n);

/* login.c: it is who it says. */
void client_login_enter(struct client *c);
void client_login_send(struct client *c, const struct writer *w);
/* The configured database that it asks for; NULL: there is none. */
const struct database_conf *client_login_database(const struct client *c);

/* startup_packet.c: reads from the socket of a client that has not logged in. */
void client_startup_on_bytes(struct client *c);

/* authentication.c: the answer to auth_fetch. verifier is NULL if there is no such role. */
void client_auth_on_verifier(struct client *c, const char *verifier, const struct err *e);

/* Welcomes the authenticated client, or makes it wait for what that needs. Called again after each wait. */
void client_login_welcome(struct client *c);

/* Goes on with a login that was woken: it has got a server connection, or will get none. */
void client_login_on_woken(struct client *c);

/* lease_ops.refused during a login. */
void client_login_refused(struct client *c, const struct err *e);

/* Wipes and frees client.login, if there is one. */
void client_login_free(struct client *c);

#endif
