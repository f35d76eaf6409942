#include "hba_choice.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/conf/auth_file.h"
#include "proxy/net/tls.h"

bool hba_choice_read_peer(const char *peer, char host[HBA_HOST_ROOM], struct hba_address *out)
{
    const char *port = strrchr(peer, ':');
    if (!port) {
        snprintf(host, HBA_HOST_ROOM, "[local]");
        *out = (struct hba_address){.family = HBA_UNIX};
        return strcmp(peer, "unix") == 0;
    }
    const int bracket = peer[0] == '[';
    snprintf(host, HBA_HOST_ROOM, "%.*s", (int)(port - peer) - 2 * bracket, peer + bracket);
    return hba_address_parse(host, out);
}

enum hba_use hba_choice_use(const struct config *conf, const struct hba_request *request)
{
    const bool local = !request->unnamed && (request->address.family == HBA_UNIX ||
                                             hba_address_is_loopback(&request->address));
    if (conf->hba)
        return HBA_USE_FILE;
    if (conf->auth.auth_hba == AUTH_HBA_SERVER)
        return HBA_USE_SERVER;
    return conf->auth.auth_hba == AUTH_HBA_OFF || local ? HBA_USE_NONE : HBA_USE_RESTRICTS;
}

bool hba_choice_is_console(const char *database)
{
    return strcmp(database, "tanist") == 0 || strcmp(database, "pgbouncer") == 0;
}

static const struct database_conf *section_of(const struct config *conf,
                                              const struct hba_request *request)
{
    if (hba_choice_is_console(request->database))
        return NULL;
    return config_login_database(conf, request->database, request->replication == RELAY_PHYSICAL);
}

int hba_choice_cluster(const struct config *conf, const struct hba_request *request)
{
    const struct database_conf *db = section_of(conf, request);
    return db ? config_database_cluster(conf, db) : 0;
}

static enum auth_method method_of_line(const struct config *conf, const struct hba_rule *rule)
{
    static const enum auth_method methods[HBA_OTHER + 1] = {
        [HBA_TRUST] = METHOD_TRUST,  [HBA_CERT] = METHOD_TRUST, [HBA_PEER] = METHOD_TRUST,
        [HBA_SCRAM] = METHOD_SCRAM,  [HBA_MD5] = METHOD_MD5,    [HBA_PASSWORD] = METHOD_PASSWORD,
        [HBA_SERVER] = METHOD_SERVER};
    const enum auth_method method = methods[rule->method];
    BUG_ON(method == 0);
    if (method != METHOD_TRUST)
        return method;
    /* Without auth_query, auth_file lists everybody who may log in, as in pgbouncer. */
    return conf->secrets && !conf->auth.auth_query[0] ? METHOD_TRUST_LISTED : METHOD_TRUST;
}

static void refuse_choice(struct hba_choice *choice, const char *reason)
{
    choice->result.outcome = HBA_UNSUPPORTED;
    choice->result.reason = reason;
}

/* Takes the line's method only where [auth] asks for no password, so that nobody gets in whom [auth] alone would refuse. */
static void restrict_method(const struct config *conf, struct hba_choice *choice)
{
    const enum auth_method own = (enum auth_method)conf->auth.method, line = choice->method;
    choice->by_rule = auth_method_trusts(own) && !auth_method_trusts(line);
    choice->method = choice->by_rule ? line : own;
    if (line == METHOD_SERVER && choice->method != METHOD_SERVER)
        refuse_choice(choice, "only a login to a node can check this password; set auth_hba = "
                              "server in section [auth]");
    else if (choice->by_rule && own == METHOD_TRUST_LISTED &&
             !auth_file_secret(conf->secrets, choice->user))
        refuse_choice(choice, "the user is not in auth_file");
}

struct hba_choice hba_choose(const struct hba *rules, const struct config *conf,
                             const struct hba_request *request, const struct hba_lookups *lookups)
{
    const enum hba_use use = hba_choice_use(conf, request);
    BUG_ON(!rules || use == HBA_USE_NONE);
    const bool console = hba_choice_is_console(request->database);
    const struct database_conf *db = use == HBA_USE_FILE ? NULL : section_of(conf, request);
    struct hba_login login = {
        .user = request->user,
        .database = db && db->dbname[0] ? db->dbname : request->database,
        .address = request->address,
        .tls = request->tls,
        /* The console ignores the parameter, so a line for replication must not open it. */
        .physical_replication = request->replication == RELAY_PHYSICAL && !console,
        .roles = lookups->roles,
        .interfaces = lookups->interfaces,
        .n_interfaces = lookups->n_interfaces};
    struct hba_choice own = {.user = login.user,
                             .database = login.database,
                             .physical_replication = login.physical_replication};
    if (use == HBA_USE_RESTRICTS && request->unnamed) {
        refuse_choice(&own, "the proxy has not named the client's address");
        return own;
    }
    own.result = console && use == HBA_USE_RESTRICTS ? hba_match_any_database(rules, &login)
                                                     : hba_match(rules, &login);
    if (!hba_result_admits(&own.result))
        return own;
    if (db && db->user[0] && strcmp(db->user, request->user) != 0) {
        struct hba_choice forced = own;
        forced.forced = true;
        forced.user = login.user = db->user;
        login.roles = lookups->forced_roles;
        forced.result = hba_match(rules, &login);
        if (!hba_result_admits(&forced.result))
            return forced;
    }
    own.method = method_of_line(conf, own.result.rule);
    own.by_rule = true;
    if (use == HBA_USE_RESTRICTS)
        restrict_method(conf, &own);
    return own;
}

const char *hba_choice_refusal(const struct hba_choice *choice, const struct listen_conf *listener)
{
    const struct hba_result *r = &choice->result;
    if (r->outcome == HBA_NO_MATCH)
        return "no line matches";
    if (r->outcome == HBA_UNSUPPORTED)
        return r->reason;
    BUG_ON(r->outcome != HBA_MATCH);
    if (r->rule->method == HBA_REJECT)
        return "the line rejects it";
    if (r->rule->clientcert != HBA_CLIENTCERT_OFF && !*listener->tls_ca_file)
        return "the line needs a client certificate: set tls_ca_file in [listen]";
    if (r->rule->needs_crl && tls_listen_lacks_lists(listener))
        return "the primary checks revocation lists: set tls_crl_file in [listen]";
    return NULL;
}
