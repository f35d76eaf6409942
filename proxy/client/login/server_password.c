#include "server_password.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/metadata/password.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/own_answers.h"
#include "failure_delay.h"
#include "login.h"
#include "lookups.h"

/* For a client without client_login_timeout. */
static const usec_t PASSWORD_WAIT = 60 * USEC_PER_SEC;

/* The console's own database is on no node. */
static const char CONSOLE_DATABASE[] = "postgres";

void server_password_begin(struct client *c)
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
    if (!l->by_rule || l->method == METHOD_PASSWORD)
        return PASSWORD_BY_ANY;
    if (l->method == METHOD_SERVER)
        return PASSWORD_BY_CLEARTEXT;
    return l->method == METHOD_MD5 ? PASSWORD_BY_SCRAM | PASSWORD_BY_MD5 : PASSWORD_BY_SCRAM;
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

void server_password_check(struct client *c, struct slice password)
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
