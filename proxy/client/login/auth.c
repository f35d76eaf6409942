#include "auth.h"

#include <string.h>

#include "proxy/conf/auth_file.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/verifiers.h"
#include "proxy/client/state/client.h"
#include "login.h"
#include "lookups.h"
#include "mock_verifier.h"

static void apply_verifier(struct client *c, const struct login_request *r)
{
    const struct login_value *v = r->value;
    /* Another query may admit only some users, which no node knows. */
    if (r->may_do_without && strcmp(r->err.sqlstate, "42501") == 0 &&
        verifiers_by_default_query(c->w->conf)) {
        client_auth_without_verifier(c);
        return;
    }
    c->login->standing = v ? v->standing : STANDING_UNKNOWN;
    c->login->creds.read_at = v ? v->read_at : 0;
    if (v && v->oid)
        c->login->role = (struct role_seen){.known = true, .oid = v->oid, .defaults = v->defaults};
    client_auth_on_verifier(c, v && v->exists ? v->verifier : NULL, &r->err);
}

static void on_verifier(void *owner, struct login_request *r)
{
    struct client *c = client_find(owner, r->slot, r->serial);
    if (c && c->login)
        apply_verifier(c, r);
    login_request_free(r);
}

/* True: the user is in auth_file, or that file has all users; the client was judged by what is there. */
static bool judge_by_file(struct client *c)
{
    static const struct err none;
    const struct config *conf = c->w->conf;
    const char *secret = auth_file_secret(conf->secrets, c->id.user);
    if (!secret && *conf->auth.auth_query)
        return false;
    c->login->by_file = true;
    c->login->creds.read_at = worker_now();
    c->login->standing = !secret   ? STANDING_UNKNOWN
                         : *secret ? STANDING_GOOD
                                   : STANDING_NO_PASSWORD;
    const bool in_clear = secret && !md5auth_is_hash(secret) && !scram_is_verifier(secret);
    client_auth_on_verifier(c, in_clear ? mock_verifier_of_password(c, secret) : secret, &none);
    return true;
}

void auth_fetch(struct client *c)
{
    if (judge_by_file(c))
        return;
    struct login_request r = lookups_request(c, LOOKUP_VERIFIER, c->id.user);
    r.stranger = !failure_delay_knows(c);
    r.may_do_without = c->login->by_rule || c->login->method == METHOD_PASSWORD;
    r.done = on_verifier;
    lookups_send(c, &r);
}

bool auth_tells_role(const struct client *c)
{
    const enum auth_method method = c->login->method;
    return (method == METHOD_SCRAM || method == METHOD_MD5 || method == METHOD_PASSWORD) &&
           !c->login->without_verifier && verifiers_by_default_query(c->w->conf) &&
           !auth_file_secret(c->w->conf->secrets, c->id.user);
}
