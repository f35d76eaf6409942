/* The worker's side of auth.h: auth_file, the verifiers that the worker knows, and its questions to the manager. */
#include <string.h>

#include "replication/base/str.h"
#include "proxy/conf/auth_file.h"
#include "proxy/pool/verdicts.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/own_answers.h"
#include "auth.h"
#include "auth_private.h"
#include "failure_delay.h"
#include "mock_verifier.h"

static struct known *known_at(const struct worker *w, int cluster, const char *user)
{
    return &w->proxy->auth
                ->known[w->id][(slice_hash(slice_of(user)) + (uint64_t)cluster) % KNOWN_MAX];
}

static bool is_known(const struct known *k, const struct worker *w, int cluster, const char *user)
{
    const struct proxy *p = w->proxy;
    return worker_now() < k->until && k->cluster == cluster && !k->secret &&
           strcmp(k->user, user) == 0 &&
           k->defaults == atomic_load_explicit(&p->defaults, memory_order_relaxed) &&
           k->changes == atomic_load_explicit(&p->auth->changes, memory_order_relaxed);
}

static void tell_client(struct client *c, const struct known *k, const struct err *e)
{
    if (!c->login)
        return;
    c->login->standing = k->standing;
    client_auth_on_verifier(c, k->found ? k->verifier : NULL, e);
}

static void on_answer(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    struct worker *w = on->data;
    struct client *c = client_find(w, q->slot, q->serial);
    if (q->known.until)
        *known_at(w, q->cluster, q->user) = q->known;
    if (c && q->does_without)
        client_auth_without_verifier(c);
    else if (c)
        tell_client(c, &q->known, &q->err);
    question_free(q);
}

/* Returns false without memory, or without room in the manager's queue. */
static bool ask(struct worker *w, int cluster, const char *user, struct question proto)
{
    struct question *q = malloc(sizeof(*q));
    if (!q)
        return false;
    *q = proto;
    q->w = w;
    q->cluster = cluster;
    q->on_answer = on_answer;
    q->msg.run = auth_on_question;
    str_copy(q->user, sizeof(q->user), user);
    if (loop_post(&w->proxy->loop, &q->msg))
        return true;
    free(q);
    return false;
}

static void ask_for_client(struct client *c, int cluster, struct question proto)
{
    proto.slot = c->slot;
    proto.serial = c->session.serial;
    if (!ask(c->w, cluster, c->user, proto))
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
}

/* The same for the same password and daemon: a client that does not fit is judged by it twice. */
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
    c->login->standing = !secret   ? STANDING_UNKNOWN
                         : *secret ? STANDING_GOOD
                                   : STANDING_NO_PASSWORD;
    if (!secret || md5auth_is_hash(secret) || scram_is_verifier(secret)) {
        client_auth_on_verifier(c, secret, &none);
        return true;
    }
    struct known *k = known_at(c->w, -1, c->user);
    const uint64_t hash = slice_hash(slice_of(secret)) + (uint64_t)c->login->method +
                          ((uint64_t)c->login->cluster << 8);
    if (k->secret != hash || strcmp(k->user, c->user) != 0) {
        *k = (struct known){.cluster = -1, .secret = hash};
        /* As in PostgreSQL and pgbouncer, an empty password never matches. */
        k->found = *secret && make_verifier(c, secret, k);
        (void)str_copy(k->user, sizeof(k->user), c->user);
    }
    client_auth_on_verifier(c, k->found ? k->verifier : NULL, &none);
    return true;
}

void auth_fetch(struct client *c, int cluster)
{
    static const struct err none;
    if (judge_by_file(c))
        return;
    const struct known *k = known_at(c->w, cluster, c->user);
    const bool may_do_without = c->login->by_rule || c->login->method == METHOD_PASSWORD;
    const bool stranger = !failure_delay_knows(c);
    if (!stranger && is_known(k, c->w, cluster, c->user))
        tell_client(c, k, &none);
    else
        ask_for_client(c, cluster,
                       (struct question){.stranger = stranger, .may_do_without = may_do_without});
}

void auth_fetch_fresh(struct client *c, int cluster)
{
    if (judge_by_file(c))
        return;
    ask_for_client(c, cluster, (struct question){.since = c->connected_at});
}

void auth_forget(struct worker *w, int cluster, const char *user)
{
    (void)ask(w, cluster, user, (struct question){.forget = true});
    /* The refused client may connect again, to any worker, before the manager has run. */
    forget_known(w->proxy->auth);
    verdicts_forget(w, cluster, user);
}
