#include "lookups.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/metadata.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/own_answers.h"
#include "login.h"

void lookups_wait(struct client *c)
{
    BUG_ON(c->state != CLIENT_RULES);
    wait_end_if(&c->session.lease.wait, WAIT_LOGIN_RULES);
    wait_begin(&c->session.lease.wait, WAIT_LOGIN_RULES,
               &c->w->waits.queues[c->login->cluster][QUEUE_OTHER]);
}

static void wake_login(struct client *c)
{
    if (c->session.lease.wait.reason != WAIT_LOGIN_RULES)
        return;
    wait_end(&c->session.lease.wait);
    client_wake(c);
}

void lookups_wake(struct worker *w, int cluster)
{
    LIST_FOR_EACH (n, &w->waits.queues[cluster][QUEUE_OTHER])
        wake_login(client_of(lease_at(n)));
}

struct login_request lookups_request(const struct client *c, enum login_kind kind, const char *name)
{
    struct login_request r = {
        .key = {.kind = (uint8_t)kind, .subject.cluster = (uint8_t)c->login->cluster},
        .since = worker_now(),
        .from = &c->w->loop,
        .slot = c->links.slot,
        .serial = c->session.serial};
    str_copy(r.key.subject.user, sizeof(r.key.subject.user), name);
    return r;
}

bool lookups_send(struct client *c, const struct login_request *r)
{
    const bool sent = login_cache_ask(&c->w->proxy->metadata->logins, r);
    if (!sent)
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
    return sent;
}

/* The step of the rules runs again after each wait, so the login keeps its answers, chained by arg. */
static void on_lookup(void *owner, struct login_request *r)
{
    struct client *c = client_find(owner, r->slot, r->serial);
    if (!c || !c->login) {
        login_request_free(r);
        return;
    }
    r->arg = c->login->lookups;
    c->login->lookups = r;
    wake_login(c);
}

const struct login_value *lookups_get(struct client *c, enum login_kind kind, const char *name,
                                      struct err *e)
{
    struct login_request wanted = lookups_request(c, kind, name);
    for (const struct login_request *r = c->login->lookups; r; r = r->arg)
        if (memcmp(&r->key, &wanted.key, sizeof(r->key)) == 0) {
            *e = r->err;
            return r->value;
        }
    err_clear(e);
    wanted.since = c->id.connected_at;
    wanted.done = on_lookup;
    if (lookups_send(c, &wanted))
        lookups_wait(c);
    return NULL;
}

void lookups_end(struct client *c)
{
    for (struct login_request *r; (r = c->login->lookups) != NULL; login_request_free(r))
        c->login->lookups = r->arg;
}
