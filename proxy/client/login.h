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

#endif
