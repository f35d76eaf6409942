/* Authentication against the role's verifier as the nodes have it. Without one, server_password.c goes on. */
#include <stdio.h>
#include <string.h>

#include "auth.h"
#include "proxy/conf/auth_file.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "failure_delay.h"
#include "login.h"
#include "lookups.h"
#include "mock_verifier.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/metadata/password.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

static const char *mismatch_reason(const struct login *l)
{
    static const char *const without_verifier[STANDING_NR] = {
        [STANDING_GOOD] = "the method cannot use the role's stored password",
        [STANDING_NO_LOGIN] = "the method cannot use the role's stored password",
        [STANDING_UNKNOWN] = "no such role",
        [STANDING_NO_PASSWORD] = "the role has no password",
        [STANDING_EXPIRED] = "the password has expired"};
    return l->mock ? without_verifier[l->standing] : "wrong password";
}

/* Refuses the login in PostgreSQL's words for a wrong password. */
static void client_auth_refuse_password(struct client *c, const char *reason)
{
    char text[160];
    snprintf(text, sizeof(text), "password authentication failed for user \"%s\"", c->id.user);
    client_auth_refuse(c, ERRRESP_INVALID_PASSWORD, text, reason);
}

void client_auth_on_mismatch(struct client *c)
{
    const typeof(c->login->refusal) refusal = c->login->refusal;
    if (!refusal.code) {
        client_auth_refuse_password(c, mismatch_reason(c->login));
        return;
    }
    /* This was no guess, so it must not delay the users at this address whom the rules admit. */
    failure_delay_refund(c);
    client_auth_refuse(c, refusal.code, refusal.text, refusal.reason[0] ? refusal.reason : NULL);
}

static void ask_md5(struct client *c)
{
    uint8_t out[32];
    struct writer w = writer_of(out, sizeof(out));
    if (crypto_random(c->login->salt, MD5AUTH_SALT) < 0) {
        client_fatal(c, ERRRESP_INTERNAL_ERROR, "no random numbers", NULL);
        return;
    }
    encode_auth(&w, AUTH_MD5, (struct slice){(const char *)c->login->salt, MD5AUTH_SALT});
    c->login->expect = EXPECT_MD5;
    client_login_send(c, &w);
}

static void ask_password(struct client *c)
{
    uint8_t out[32];
    struct writer w = writer_of(out, sizeof(out));
    encode_auth(&w, AUTH_CLEARTEXT, (struct slice){0});
    c->login->expect = EXPECT_PASSWORD;
    client_login_send(c, &w);
}

/* As in PostgreSQL, a rule with scram-sha-256 does not fall back to md5. */
static bool use_verifier(struct login *l, const char *verifier)
{
    if (!md5auth_is_hash(verifier))
        return scram_verifier_parse(verifier, &l->verifier) == 0;
    return l->line != HBA_SCRAM && str_copy(l->md5, sizeof(l->md5), verifier);
}

/* NULL, or one that is no verifier: a made-up one, so that the exchange looks the same. */
static bool take_verifier(struct client *c, const char *verifier)
{
    struct login *l = c->login;
    char made[SCRAM_VERIFIER_TEXT_MAX];
    l->md5[0] = 0;
    l->mock = !verifier || !use_verifier(l, verifier);
    if (l->mock && !(mock_verifier_text(c, made) && use_verifier(l, made)) &&
        mock_verifier_scram(c, &l->verifier) < 0) {
        client_fatal(c, ERRRESP_INTERNAL_ERROR, "authentication is not possible", NULL);
        return false;
    }
    return true;
}

void client_auth_on_verifier(struct client *c, const char *verifier, const struct err *e)
{
    struct login *l = c->login;
    if (c->state != CLIENT_AUTH || !l)
        return;
    if (e && e->code != 0 && e->code != ERR_NOTFOUND) {
        char text[ERR_TEXT_MAX + 128];
        snprintf(text, sizeof(text), "cannot look up user \"%s\": %s", c->id.user, e->text);
        client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW, text,
                     strcmp(e->sqlstate, "42501") == 0
                         ? "Set method = server in section [auth], or grant the monitor's role "
                           "what auth_query reads."
                         : "auth_query must be answered by a node of the cluster.");
        return;
    }
    if (!take_verifier(c, verifier))
        return;
    if (c->login->method == METHOD_PASSWORD)
        ask_password(c);
    else if (l->md5[0])
        ask_md5(c);
    else
        client_sasl_begin(c);
}

void client_auth_refuse_later(struct client *c, int code, const char *text, const char *reason)
{
    struct login *l = c->login;
    BUG_ON(code == 0);
    l->refusal.code = code;
    (void)str_copy(l->refusal.text, sizeof(l->refusal.text), text);
    (void)str_copy(l->refusal.reason, sizeof(l->refusal.reason), reason ? reason : "");
    client_move(c, CLIENT_AUTH);
    client_auth_on_verifier(c, NULL, NULL);
}

void client_auth_without_verifier(struct client *c)
{
    if (c->state != CLIENT_AUTH || !c->login)
        return;
    c->login->without_verifier = true;
    client_move(c, CLIENT_RULES);
    client_wake(c);
}

/* The answer, a password or the response to md5, is followed by a NUL. */
static void check_password(struct client *c, struct slice pw)
{
    struct login *l = c->login;
    char hash[MD5AUTH_ROOM];
    int rc = ERR_AUTH;
    if (l->expect == EXPECT_MD5) {
        rc = md5auth_verify(l->md5, l->salt, pw.p);
        l->creds.kind = CRED_MD5;
        str_copy(l->creds.md5, sizeof(l->creds.md5), l->md5);
    } else if (l->md5[0]) {
        if (md5auth_hash(c->id.user, pw.p, hash) == 0 && crypto_equal(hash, l->md5, MD5AUTH_TEXT))
            rc = 0;
        l->creds.kind = CRED_MD5;
        str_copy(l->creds.md5, sizeof(l->creds.md5), l->md5);
    } else {
        rc = scram_verifier_check(&l->verifier, pw, &l->creds.scram);
        l->creds.kind = CRED_SCRAM;
    }
    crypto_wipe(hash, sizeof(hash));
    if (rc < 0 || l->mock)
        client_auth_on_mismatch(c);
    else
        client_login_enter(c);
}

/* For a client without client_login_timeout. */
static const usec_t PASSWORD_WAIT = 60 * USEC_PER_SEC;

/* The console's own database is on no node. */
static const char CONSOLE_DATABASE[] = "postgres";

/* Asks the client for its password in clear, or refuses it if its connection is not fit for that. */
static void server_password_begin(struct client *c)
{
    uint8_t out[16];
    struct writer w = writer_of(out, sizeof(out));
    const bool asked_anyway = c->login->method == METHOD_PASSWORD && !c->login->by_rule;
    if (!asked_anyway && !c->st.tls && strcmp(c->id.peer, "unix") != 0 &&
        c->w->conf->auth.cleartext_passwords != CLEARTEXT_ALLOW) {
        client_auth_refuse(c, ERRRESP_INVALID_AUTHORIZATION,
                           "this login needs TLS, because the password is sent in clear",
                           "turn tls on in section [listen] and connect with sslmode=require, or "
                           "set cleartext_passwords = allow in section [auth]");
        return;
    }
    encode_auth(&w, AUTH_CLEARTEXT, (struct slice){0});
    c->login->expect = EXPECT_SERVER_PASSWORD;
    client_login_send(c, &w);
}

static void apply_outcome(struct client *c, const struct password_outcome *r,
                          struct password *password)
{
    const int code = (int)errresp_code_of(r->err.sqlstate, ERRRESP_INVALID_AUTHORIZATION);
    switch (r->result) {
    case PASSWORD_ACCEPTED:
        creds_clear(&c->login->creds);
        c->login->creds = r->creds;
        c->login->creds.password = r->creds.kind == CRED_PASSWORD ? password_ref(password) : NULL;
        client_login_enter(c);
        return;
    case PASSWORD_REFUSED:
        if (r->err.code == ERR_SERVER)
            client_auth_refuse(c, code, r->err.text, "the node has refused the login");
        else
            client_auth_refuse_password(c, r->err.text);
        return;
    case PASSWORD_UNCHECKED:
        failure_delay_refund(c);
        if (r->err.code == ERR_SERVER)
            client_auth_refuse(
                c, code, r->err.text,
                "give the user a line for tanist's address in the node's pg_hba.conf");
        else
            client_auth_refuse(c, ERRRESP_INVALID_AUTHORIZATION,
                               "the password cannot be checked; the log of tanist says why",
                               r->err.text);
        return;
    case PASSWORD_UNAVAILABLE:
        LOG_AT(LOG_WARNING, "auth.verdict.failed",
               LOG_KV({"peer", c->id.peer}, {"user", c->id.user}, {"database", c->id.database}),
               "%s", r->err.text);
        failure_delay_refund(c);
        client_refuse_login(c, &r->err);
        return;
    case PASSWORD_DENIED:
        failure_delay_refund(c);
        client_refuse_login(c, &r->err);
        return;
    case PASSWORD_NONE:
    default:
        BUG("an answer without a result");
    }
}

static void on_password_checked(void *owner, struct login_request *r)
{
    struct client *c = client_find(owner, r->slot, r->serial);
    const struct password_outcome failed = {.result = PASSWORD_UNAVAILABLE, .err = r->err};
    if (c && c->state == CLIENT_AUTH && c->login)
        apply_outcome(c, r->value ? &r->value->check : &failed, r->password);
    login_request_free(r);
}

/* The node's line for tanist's address must check the same password as the client's rule does. */
static uint8_t methods_of(const struct login *l)
{
    if (l->line == HBA_SERVER)
        return PASSWORD_BY_CLEARTEXT;
    if (l->line == HBA_MD5)
        return PASSWORD_BY_SCRAM | PASSWORD_BY_MD5;
    return l->line == HBA_SCRAM ? PASSWORD_BY_SCRAM : PASSWORD_BY_ANY;
}

/* Returns false if a reload has removed the database or moved it to another cluster. */
static bool fill_subject(const struct client *c, struct login_subject *s)
{
    const struct login *l = c->login;
    const struct database_conf *db = l->console ? NULL : client_login_database(c);
    if (!l->console && (!db || config_database_cluster(c->w->conf, db) != l->cluster))
        return false;
    s->methods = methods_of(l);
    s->physical = !l->console && c->id.replication == RELAY_PHYSICAL;
    s->password_only = l->console || db->user[0];
    str_copy(s->database, sizeof(s->database),
             l->console      ? CONSOLE_DATABASE
             : db->dbname[0] ? db->dbname
                             : c->id.database);
    return true;
}

/* The answer has come, and failure_delay_admits() has admitted it. The login goes on, or is refused, when the result is there. */
static void server_password_check(struct client *c, struct slice password)
{
    struct login_request r = lookups_request(c, LOOKUP_PASSWORD, c->id.user);
    r.role = c->login->role.oid;
    r.address = c->login->delay.keys.address;
    r.deadline = c->deadline ? c->deadline : r.since + PASSWORD_WAIT;
    r.done = on_password_checked;
    BUG_ON(c->login->expect != EXPECT_SERVER_PASSWORD);
    c->login->expect = EXPECT_NOTHING;
    if (password.n == 0) {
        client_auth_refuse_password(c, "the password is empty");
        return;
    }
    if (!fill_subject(c, &r.key.subject)) {
        client_fatal(c, ERRRESP_INVALID_CATALOG_NAME, "the database is not configured any more",
                     NULL);
        return;
    }
    r.password = password_new(password);
    if (r.password)
        lookups_send(c, &r);
    else
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
}

static void on_password(struct client *c, const uint8_t *body, size_t n)
{
    struct login *l = c->login;
    struct slice pw;
    if (decode_string(body, n, &pw) < 0) {
        client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, "invalid password message", NULL);
        return;
    }
    if (l->expect == EXPECT_SERVER_PASSWORD) {
        server_password_check(c, pw);
        return;
    }
    check_password(c, pw);
}

/* Method trust-listed: no password is asked for, but auth_file must name the user. */
static void admit_if_listed(struct client *c)
{
    char text[160];
    if (auth_file_secret(c->w->conf->secrets, c->id.user)) {
        client_login_enter(c);
        return;
    }
    snprintf(text, sizeof(text), "trust authentication failed for user \"%s\"", c->id.user);
    client_auth_refuse(c, ERRRESP_INVALID_AUTHORIZATION, text, "add the user to auth_file");
}

void client_auth_begin(struct client *c)
{
    client_move(c, CLIENT_AUTH);
    if ((c->login->console && c->id.rights == RIGHTS_ADMIN) || c->login->method == METHOD_TRUST) {
        client_login_enter(c);
        return;
    }
    if (c->login->method == METHOD_TRUST_LISTED)
        admit_if_listed(c);
    else if (c->login->method == METHOD_SERVER || c->login->without_verifier)
        server_password_begin(c);
    else
        auth_fetch(c);
}

size_t client_auth_message(struct client *c, const uint8_t *p, size_t n)
{
    struct frame f = {0};
    const enum frame_result r = frame_next(p, n, FRAME_FRONTEND, &f);
    if (r == FRAME_BAD || (r == FRAME_OK && (f.type != 'p' || f.total > LOGIN_MESSAGE_MAX))) {
        if (r == FRAME_OK && f.type == 'X')
            client_close(c, "client left during authentication");
        else
            client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, "expected a password response", NULL);
        return 0;
    }
    if (r == FRAME_MORE || f.total > n || !c->login)
        return 0;
    const uint8_t *body = p + FRAME_HEADER;
    const enum login_expect expect = c->login->expect;
    const bool proves = expect != EXPECT_NOTHING && expect != EXPECT_SASL_INITIAL;
    if (proves && !failure_delay_admits(c))
        return 0;
    switch (expect) {
    case EXPECT_SASL_INITIAL:
        client_sasl_on_initial(c, body, f.body_len);
        break;
    case EXPECT_SASL_RESPONSE:
        client_sasl_on_response(c, body, f.body_len);
        break;
    case EXPECT_MD5:
    case EXPECT_PASSWORD:
    case EXPECT_SERVER_PASSWORD:
        on_password(c, body, f.body_len);
        break;
    case EXPECT_NOTHING:
    default:
        client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, "password was not asked for", NULL);
        break;
    }
    return f.total;
}
