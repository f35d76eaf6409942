#include "explain_login.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/map.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "proxy/net/tls.h"
#include "proxy/conf/auth_file.h"
#include "proxy/context/proxy.h"
#include "proxy/client/login/hba_explain.h"
#include "console_call.h"

/* The login to explain. The listener is borrowed from the present configuration, so none is kept while a lookup runs. */
struct login_case {
    struct hba_request request;
    const struct listen_conf *listener;
};

/* The answer. NULL: there is none. */
struct explanation {
    const struct hba_choice *choice;
    /* Why there is no choice. */
    const char *no_rules;
    const char *method_name;
    enum auth_method method;
    const char *refusal;
};

static const struct {
    const char *name, *needs;
} methods[] = {
    [METHOD_SCRAM] = {"scram-sha-256", "the password"},
    [METHOD_MD5] = {"md5", "the password"},
    [METHOD_PASSWORD] = {"password", "the password, in clear text"},
    [METHOD_TRUST] = {"trust", "no password"},
    [METHOD_TRUST_LISTED] = {"trust-listed", "no password, but its user in auth_file"},
    [METHOD_SERVER] = {"server", "the password, in clear text, which a login to a node judges"}};

/* Returns NULL, or why no client can ask this. */
static const char *read_login_case(const struct console_call *call, struct login_case *q)
{
    const struct console_parsed *p = &call->parsed;
    const struct config *c = call->proxy->conf;
    const int listener =
        *p->listener ? map_get(c->listen_names, p->listener, strlen(p->listener)) : 0;
    q->request = (struct hba_request){.user = p->user,
                                      .database = *p->database ? p->database : p->user,
                                      .address = {.family = HBA_UNIX},
                                      .tls = p->tls,
                                      .replication = p->replication ? RELAY_PHYSICAL : RELAY_NONE};
    if (listener < 0)
        return "no such listener is configured";
    q->listener = &c->listens[listener];
    if (strcmp(p->address, "unix") == 0)
        return p->tls ? "a Unix socket has no TLS" : NULL;
    if (!hba_address_parse(*p->address ? p->address : "127.0.0.1", &q->request.address))
        return "the address is invalid: write 192.0.2.7, fd00::1 or unix";
    return NULL;
}

static const char *refusal_by_listener(const struct login_case *q)
{
    if (q->request.tls)
        return q->listener->tls == TLS_OFF ? "the listener has no TLS" : NULL;
    return q->request.address.family != HBA_UNIX && q->listener->tls >= TLS_REQUIRE
               ? "the listener requires TLS"
               : NULL;
}

/* What stops a login that the rules admit. */
static const char *refusal_by_settings(const struct config *c, const struct login_case *q,
                                       enum auth_method method)
{
    const struct hba_request *r = &q->request;
    if (!hba_choice_is_console(r->database) &&
        !config_login_database(c, r->database, r->replication == RELAY_PHYSICAL))
        return "no such database is configured";
    if (method == METHOD_TRUST_LISTED && !auth_file_secret(c->secrets, r->user))
        return "the user is not in auth_file";
    if (method == METHOD_SERVER && !r->tls && r->address.family != HBA_UNIX &&
        c->auth.cleartext_passwords != CLEARTEXT_ALLOW)
        return "the password would be sent without TLS (cleartext_passwords)";
    return NULL;
}

static void add_needs(struct strbuf *b, const struct explanation *x)
{
    const struct hba_rule *rule = x->choice ? x->choice->result.rule : NULL;
    strbuf_addf(b, "the client needs %s", methods[x->method].needs);
    if (!rule)
        return;
    if (rule->trust_withheld)
        strbuf_adds(b, " (the line trusts the primary's host, and the primary is on another host)");
    if (rule->clientcert != HBA_CLIENTCERT_OFF)
        strbuf_adds(b, ", and a valid certificate");
    if (rule->method != HBA_PEER && rule->clientcert != HBA_CLIENTCERT_VERIFY_FULL)
        return;
    strbuf_addf(b, "; its %s must ",
                rule->method == HBA_PEER ? "system user"
                : rule->clientname_dn    ? "DN"
                                         : "CN");
    if (rule->map)
        strbuf_addf(b, "pass the map %s", rule->map);
    else
        strbuf_adds(b, "be the user's name");
}

static void add_item(struct table *t, const char *item, const char *value, const char *text)
{
    table_cell(t, item);
    table_cell(t, value);
    table_cell(t, text);
}

/* Returns owned; NULL without memory. */
static struct table *explanation_rows(const struct explanation *x)
{
    static const char *const columns[] = {"item", "value", "explanation"};
    const struct hba_result *r = x->choice ? &x->choice->result : &(const struct hba_result){0};
    char line[16], names[2 * CONF_NAME_MAX + 64], needs[TABLE_CELL_MAX];
    struct strbuf b;
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    if (!t)
        return NULL;
    if (x->choice)
        snprintf(names, sizeof(names), "searched for user \"%s\", database \"%s\"", x->choice->user,
                 x->choice->physical_replication ? "replication" : x->choice->database);
    snprintf(line, sizeof(line), "%d", r->line);
    strbuf_init(&b, needs, sizeof(needs));
    if (x->method)
        add_needs(&b, x);
    add_item(t, "file", r->file, x->choice ? names : x->no_rules);
    add_item(t, "line", r->file ? line : NULL, r->rule ? r->rule->text : NULL);
    add_item(t, "method", x->method_name, x->method ? needs : NULL);
    add_item(t, "verdict", x->refusal ? "refuse" : "authenticate",
             x->refusal ? x->refusal : "the role's own right to log in is not checked here");
    return t;
}

static bool refuse_login_case(struct console_call *call, struct login_case *q)
{
    const char *invalid = read_login_case(call, q);
    if (invalid)
        console_answer_error(call, ERRRESP_INVALID_PARAMETER_VALUE, invalid, NULL);
    return invalid != NULL;
}

static void on_choice(void *arg, const struct hba_choice *choice, const struct err *e)
{
    struct console_call *call = arg;
    const struct config *c = call->proxy->conf;
    struct explanation x = {.choice = choice};
    struct login_case q;
    /* A reload may have removed the listener meanwhile. */
    if (refuse_login_case(call, &q))
        return;
    if (choice) {
        const struct hba_rule *rule = choice->result.rule;
        x.refusal = hba_choice_refusal(choice, q.listener);
        x.method_name = rule ? rule->method_name : NULL;
        x.method = x.refusal ? 0 : choice->method;
    } else if (e->code == ERR_NOTFOUND) {
        x.no_rules = e->text;
        x.method = (enum auth_method)c->auth.method;
        x.method_name = methods[x.method].name;
    } else {
        x.no_rules = "the rules cannot be applied now";
        x.refusal = e->text;
    }
    if (refusal_by_listener(&q))
        x.refusal = refusal_by_listener(&q);
    else if (!x.refusal)
        x.refusal = refusal_by_settings(c, &q, x.method);
    console_answer_rows(call, explanation_rows(&x), "EXPLAIN LOGIN");
}

void explain_login(struct console_call *call)
{
    struct login_case q;
    if (!refuse_login_case(call, &q))
        hba_explain(call->proxy, &q.request, on_choice, call);
}
