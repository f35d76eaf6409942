/* A login under way: from the start-up packet to the startup response. Worker's thread. */
#ifndef TANIST_CLIENT_LOGIN_H
#define TANIST_CLIENT_LOGIN_H

#include <stddef.h>
#include <stdint.h>

#include "proxy/conf/proxy_conf.h"
#include "proxy/core/session/params.h"
#include "proxy/metadata/login_value.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/md5auth.h"
#include "proxy/wire/scram.h"
#include "failure_delay.h"

struct client;
struct database_conf;

enum { LOGIN_MESSAGE_MAX = 16 * 1024 };

enum login_expect {
    EXPECT_NOTHING,
    EXPECT_SASL_INITIAL,
    EXPECT_SASL_RESPONSE,
    EXPECT_MD5,
    EXPECT_PASSWORD,
    EXPECT_SERVER_PASSWORD /* in clear, for a node to judge */
};

/* The role that had a name when a login began. */
struct role_seen {
    bool known;
    /* The OID is 0 if there was no such role, or if that is not known. */
    uint32_t oid;
    /* See login_value.defaults. */
    uint64_t defaults;
};

/* What is needed only until the client is in. It begins with what is secret, and only that is wiped. */
struct login {
    struct creds creds;
    struct scram_verifier verifier;
    char md5[MD5AUTH_ROOM];
    struct scram_server scram; /* the messages that it ends with were on the wire */
    enum auth_method method;
    /* A rule has chosen the method, not [auth] method. */
    bool by_rule;
    /* The method of the rule that has admitted the login; 0: no rules apply. */
    enum hba_method line;
    /* With a line: a hash of the [database] section that the rules were applied to. */
    uint64_t section;
    enum login_expect expect;
    enum role_standing standing;
    bool console, mock;
    /* auth_file has given the verifier. */
    bool by_file;
    /* The monitor may not read pg_authid, so a node judges the password. */
    bool without_verifier;
    /* The roles behind the client's name and behind the user of [database]. They are read before
     * the password is checked, so that no password of an earlier role leads to a later one. */
    struct role_seen role, forced_role;
    int cluster; /* whose roles count */
    uint8_t salt[MD5AUTH_SALT];
    char rule[96]; /* "FILE:LINE" of the rule that chose the method, for the log; empty: none */
    struct login_delay delay;
    /* lookups.c keeps its answers here. */
    struct login_request *lookups;
    /* A refusal is held back since `at`, unless that is 0. One with a code but no time waits for the client's password. */
    struct {
        usec_t at;
        int code;
        char text[ERR_TEXT_MAX], reason[ERR_TEXT_MAX];
    } refusal;
    struct params params; /* allocated only as far as its len */
};

/* login_rules.c: sets login.method and begins the authentication, or refuses the client. Called again when a client in
 * CLIENT_RULES is woken. */
void client_rules_apply(struct client *c);
/* Returns false if a reload has since given the client's database another cluster, dbname or user. */
bool client_rules_still_hold(const struct client *c);

/* sasl.c: the SCRAM exchange against login.verifier. The last two take the body of the client's message. */
void client_sasl_begin(struct client *c);
void client_sasl_on_initial(struct client *c, const uint8_t *body, size_t n);
void client_sasl_on_response(struct client *c, const uint8_t *body, size_t n);

/* refusal.c: ends a failed authentication. The client gets the SQLSTATE and text; reason, which may be NULL, is only logged. */
void client_auth_refuse(struct client *c, int code, const char *text, const char *reason);

/* authentication.c: the same, but only after the client has answered a request for its password, because a balancer's health check
 * ends with that request. The answer is not checked, so the client cannot learn whether it is right. */
void client_auth_refuse_later(struct client *c, int code, const char *text, const char *reason);

/* authentication.c: the same as client_auth_refuse() for an answer that does not fit the verifier. */
void client_auth_on_mismatch(struct client *c);

/* refusal.c: sends a refusal that is held back, if auth_failure_delay has passed. */
void client_auth_refuse_if_due(struct client *c);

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
/* startup_packet.c: handles the input that the login has kept, without reading. It uses the worker's buffer, so no other read may
 * be in progress. */
void client_startup_resume(struct client *c);

/* authentication.c: the answer to auth_fetch. verifier is NULL if there is no such role. */
void client_auth_on_verifier(struct client *c, const char *verifier, const struct err *e);
/* The other answer: no verifier can be read, so a node judges the password. */
void client_auth_without_verifier(struct client *c);

/* Welcomes the authenticated client, or makes it wait for what that needs. Called again after each wait. */
void client_login_welcome(struct client *c);

/* Goes on with a login that was woken: it has got a server connection, or will get none. */
void client_login_on_woken(struct client *c);

/* lease_ops.refused during a login. */
void client_login_refused(struct client *c, const struct err *e);

/* Wipes and frees client.login, if there is one. */
void client_login_free(struct client *c);

/* Copies the names, cut to 63 bytes each. Without memory it returns false and keeps the old ones. */
bool client_set_names(struct client *c, const char *peer, const char *user, const char *database,
                      const char *application_name) MUST_CHECK;

#endif
