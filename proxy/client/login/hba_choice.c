#include "hba_choice.h"

#include <string.h>

#include "replication/base/bug.h"

bool hba_choice_applies(const struct config *conf)
{
    return conf->hba || conf->auth.auth_hba == AUTH_HBA_SERVER;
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

static bool admits(const struct hba_result *r)
{
    return r->outcome == HBA_MATCH && r->rule->method != HBA_REJECT;
}

struct hba_choice hba_choose(const struct hba *rules, const struct config *conf,
                             const struct hba_request *request, const struct hba_lookups *lookups)
{
    BUG_ON(!rules);
    const struct database_conf *db =
        conf->auth.auth_hba == AUTH_HBA_SERVER ? section_of(conf, request) : NULL;
    struct hba_login login = {
        .user = request->user,
        .database = db && db->dbname[0] ? db->dbname : request->database,
        .address = request->address,
        .tls = request->tls,
        /* The console ignores the parameter, so a line for replication must not open it. */
        .physical_replication =
            request->replication == RELAY_PHYSICAL && !hba_choice_is_console(request->database),
        .roles = lookups->roles,
        .interfaces = lookups->interfaces,
        .n_interfaces = lookups->n_interfaces};
    const struct hba_choice own = {.result = hba_match(rules, &login),
                                   .user = login.user,
                                   .database = login.database,
                                   .physical_replication = login.physical_replication};
    if (!admits(&own.result) || !db || !db->user[0] || strcmp(db->user, request->user) == 0)
        return own;
    struct hba_choice forced = own;
    forced.forced = true;
    forced.user = login.user = db->user;
    login.roles = lookups->forced_roles;
    forced.result = hba_match(rules, &login);
    return admits(&forced.result) ? own : forced;
}

enum auth_method hba_choice_method(const struct config *conf, const struct hba_rule *rule)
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
