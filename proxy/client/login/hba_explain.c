#include "hba_explain.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "proxy/context/worker.h"
#include "proxy/core/raw_name.h"
#include "proxy/metadata/lookup_sources.h"
#include "proxy/metadata/metadata.h"

/* The rules and the configuration are those of the moment of the request. */
struct explanation {
    struct proxy *proxy;
    struct config *conf;
    struct hba *rules;
    struct hba_request request;
    char user[RAW_NAME_MAX + 1], database[RAW_NAME_MAX + 1];
    struct login_value *interfaces, *role, *forced_role;
    /* Where the role that is being read goes. */
    struct login_value **awaited;
    hba_explain_cb done;
    void *arg;
};

static void finish(struct explanation *x, const struct hba_choice *choice, const struct err *e)
{
    x->done(x->arg, choice, e);
    login_value_unref(x->interfaces);
    login_value_unref(x->role);
    login_value_unref(x->forced_role);
    hba_unref(x->rules);
    config_unref(x->conf);
    free(x);
}

static void choose(struct explanation *x);

static void on_role(void *owner, struct login_request *r)
{
    struct explanation *x = r->arg;
    struct err failure = {0};
    (void)owner;
    err_set(&failure, ERR_STATE, "cannot look up the memberships: %s", r->err.text);
    *x->awaited = r->value;
    r->value = NULL;
    login_request_free(r);
    if (*x->awaited)
        choose(x);
    else
        finish(x, NULL, &failure);
}

static void choose(struct explanation *x)
{
    const struct hba_lookups lookups = {
        .roles = x->role ? &x->role->roles : NULL,
        .forced_roles = x->forced_role ? &x->forced_role->roles : NULL,
        .interfaces = x->interfaces ? x->interfaces->interfaces : NULL,
        .n_interfaces = x->interfaces ? x->interfaces->n_interfaces : 0};
    const struct hba_choice choice = hba_choose(x->rules, x->conf, &x->request, &lookups);
    if (choice.result.outcome != HBA_NEEDS_ROLES) {
        finish(x, &choice, &(struct err){0});
        return;
    }
    x->awaited = choice.forced ? &x->forced_role : &x->role;
    BUG_ON(*x->awaited != NULL);
    struct login_request r = {.key.kind = LOOKUP_ROLE,
                              .since = worker_now(),
                              .uncached = true,
                              .from = &x->proxy->loop,
                              .done = on_role,
                              .arg = x};
    r.key.subject.cluster = (uint8_t)hba_choice_cluster(x->conf, &x->request);
    str_copy(r.key.subject.user, sizeof(r.key.subject.user), choice.user);
    if (!login_cache_ask(&x->proxy->metadata->logins, &r))
        finish(x, NULL, &(struct err){.code = ERR_NOMEM, .text = "out of memory"});
}

static struct hba *rules_for(const struct proxy *p, const struct hba_request *request,
                             struct err *e)
{
    const enum hba_use use = hba_choice_use(p->conf, request);
    if (use == HBA_USE_NONE) {
        err_set(e, ERR_NOTFOUND, "%s, so [auth] method applies",
                p->conf->auth.auth_hba == AUTH_HBA_OFF
                    ? "auth_hba is off"
                    : "by default, rules are only for clients on other hosts");
        return NULL;
    }
    if (use == HBA_USE_FILE)
        return p->conf->hba;
    if (!p->conf->reads_server_rules) {
        err_set(e, ERR_STATE, "tanist listens only on the loopback");
        return NULL;
    }
    const struct hba_offer *offer = &p->metadata->hba[hba_choice_cluster(p->conf, request)].offer;
    if (!offer->rules)
        err_set(e, ERR_STATE, "the primary's rules are not known. %s",
                offer->hint[0] ? offer->hint : "Try again in a moment.");
    return offer->rules;
}

void hba_explain(struct proxy *p, const struct hba_request *request, hba_explain_cb done, void *arg)
{
    struct err e = {0};
    struct hba *rules = rules_for(p, request, &e);
    struct explanation *x = rules ? malloc(sizeof(*x)) : NULL;
    if (!x) {
        if (rules)
            err_set(&e, ERR_NOMEM, "out of memory");
        done(arg, NULL, &e);
        return;
    }
    *x = (struct explanation){
        .proxy = p, .conf = p->conf, .rules = rules, .request = *request, .done = done, .arg = arg};
    config_ref(x->conf);
    hba_ref(rules);
    str_copy(x->user, sizeof(x->user), request->user);
    str_copy(x->database, sizeof(x->database), request->database);
    x->request.user = x->user;
    x->request.database = x->database;
    /* A failure leaves them unknown, as at a login. */
    if (hba_needs_interfaces(rules))
        x->interfaces = lookup_interfaces(&e);
    choose(x);
}
