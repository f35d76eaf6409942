/* The worker's side of auth.h: auth_file, and its questions to the manager. */
#include <string.h>

#include "replication/base/str.h"
#include "proxy/conf/auth_file.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/own_answers.h"
#include "auth.h"
#include "auth_private.h"
#include "failure_delay.h"
#include "mock_verifier.h"

static void tell_client(struct client *c, const struct known *k, const struct err *e)
{
    if (!c->login)
        return;
    c->login->standing = k->standing;
    c->login->creds.read_at = k->read_at;
    if (k->role.known)
        c->login->role = k->role;
    client_auth_on_verifier(c, k->found ? k->verifier : NULL, e);
}

static void on_answer(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    struct worker *w = on->data;
    struct client *c = client_find(w, q->slot, q->serial);
    if (c && q->does_without)
        client_auth_without_verifier(c);
    else if (c)
        tell_client(c, &q->known, &q->err);
    question_free(q);
}

/* The verifier is the same for the same password and cluster. */
static bool make_verifier(const struct client *c, const char *password, struct known *k)
{
    struct scram_verifier v;
    char md5[MD5AUTH_ROOM];
    if (c->login->method == METHOD_MD5)
        return md5auth_hash(c->user, password, md5) == 0 &&
               str_copy(k->verifier, sizeof(k->verifier), md5);
    if (mock_verifier_scram(c, &v) < 0)
        return false;
    const struct slice salt = {(const char *)v.salt, v.salt_len};
    struct scram_verifier made;
    const bool done =
        scram_verifier_make(slice_of(password), salt, SCRAM_ITERATIONS_DEFAULT, &made) == 0;
    if (done)
        scram_verifier_format(&made, k->verifier);
    scram_verifier_wipe(&made);
    return done;
}

/* True: the user is in auth_file, or that file has all users; the client was judged by what is there. */
static bool judge_by_file(struct client *c)
{
    static const struct err none;
    const struct config *conf = c->w->conf;
    const char *secret = auth_file_secret(conf->secrets, c->user);
    if (!secret && *conf->auth.auth_query)
        return false;
    c->login->creds.read_at = worker_now();
    c->login->standing = !secret   ? STANDING_UNKNOWN
                         : *secret ? STANDING_GOOD
                                   : STANDING_NO_PASSWORD;
    if (!secret || md5auth_is_hash(secret) || scram_is_verifier(secret)) {
        client_auth_on_verifier(c, secret, &none);
        return true;
    }
    struct known *k =
        &c->w->proxy->auth->known[c->w->id][slice_hash(slice_of(c->user)) % KNOWN_MAX];
    const uint64_t hash = slice_hash(slice_of(secret)) + (uint64_t)c->login->method +
                          ((uint64_t)c->login->cluster << 8);
    if (k->secret != hash || strcmp(k->user, c->user) != 0) {
        *k = (struct known){.secret = hash};
        /* As in PostgreSQL and pgbouncer, an empty password never matches. */
        k->found = *secret && make_verifier(c, secret, k);
        (void)str_copy(k->user, sizeof(k->user), c->user);
    }
    client_auth_on_verifier(c, k->found ? k->verifier : NULL, &none);
    return true;
}

void auth_fetch(struct client *c, int cluster)
{
    if (judge_by_file(c))
        return;
    struct question *q = malloc(sizeof(*q));
    if (q) {
        *q = (struct question){.msg.run = auth_on_question,
                               .w = c->w,
                               .on_answer = on_answer,
                               .cluster = cluster,
                               .slot = c->slot,
                               .serial = c->session.serial,
                               .stranger = !failure_delay_knows(c),
                               .may_do_without =
                                   c->login->by_rule || c->login->method == METHOD_PASSWORD,
                               .since = worker_now()};
        str_copy(q->user, sizeof(q->user), c->user);
    }
    if (q && loop_post(&c->w->proxy->loop, &q->msg))
        return;
    free(q);
    client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
}

bool auth_tells_role(const struct client *c)
{
    const enum auth_method method = c->login->method;
    return (method == METHOD_SCRAM || method == METHOD_MD5 || method == METHOD_PASSWORD) &&
           !c->login->without_verifier && auth_query_is_default(c->w->conf) &&
           !auth_file_secret(c->w->conf->secrets, c->user);
}
