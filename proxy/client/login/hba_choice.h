/* Which line of the rules decides a login, given the [database] sections. Pure, any thread: a login and `tanist explain-login` both
 * use it. */
#ifndef TANIST_CLIENT_HBA_CHOICE_H
#define TANIST_CLIENT_HBA_CHOICE_H

#include "proxy/conf/proxy_conf.h"
#include "proxy/core/hba/hba.h"
#include "proxy/core/relay_kind.h"

/* What a client brings. The names are those of its start-up packet. */
struct hba_request {
    const char *user, *database;
    struct hba_address address;
    bool tls;
    enum relay_kind replication;
};

/* What some lines depend on. NULL: it was not looked up. */
struct hba_lookups {
    const struct hba_roles *roles, *forced_roles;
    const struct hba_interface *interfaces;
    int n_interfaces;
};

/* The strings are borrowed from the rules, the configuration and the request. */
struct hba_choice {
    struct hba_result result;
    /* The names that were matched. With auth_hba = server they are the server's: dbname and user of [database]. */
    const char *user, *database;
    /* The result is about the user of [database], not about the client's. */
    bool forced;
    bool physical_replication;
};

/* Returns true if auth_hba or auth_hba_file is set. */
bool hba_choice_applies(const struct config *conf);

/* Returns true if the name is one of the console's. */
bool hba_choice_is_console(const char *database);

/* Returns the cluster whose rules and roles count: the first one for the console and for a database that is not configured. */
int hba_choice_cluster(const struct config *conf, const struct hba_request *request);

/* Finds the deciding line. The line of the client's own user gives the method. With auth_hba = server and a forced user, that user
 * needs a line that does not reject, too. After HBA_NEEDS_ROLES, look up the roles of choice.user and call again. */
struct hba_choice hba_choose(const struct hba *rules, const struct config *conf,
                             const struct hba_request *request, const struct hba_lookups *lookups);

/* Returns the authentication that a rule asks for, under this configuration. It is METHOD_TRUST or METHOD_TRUST_LISTED for trust, cert
 * and peer, which need no message from the client. The rule must be supported and must not reject. */
enum auth_method hba_choice_method(const struct config *conf, const struct hba_rule *rule);

#endif
