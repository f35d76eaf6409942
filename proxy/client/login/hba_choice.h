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
    /* A proxy has not named its client, so the address is the proxy's own. */
    bool unnamed;
};

/* What rules do for a login. */
enum hba_use {
    HBA_USE_NONE = 0,
    /* The line of auth_hba_file, or that of the primary, gives the method. */
    HBA_USE_FILE,
    HBA_USE_SERVER,
    /* The login must satisfy both the primary's line and [auth] method. */
    HBA_USE_RESTRICTS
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
    /* The names that were matched. With the primary's rules they are the server's: dbname and user of [database]. */
    const char *user, *database;
    /* The result is about the user of [database], not about the client's. */
    bool forced;
    bool physical_replication;
    /* If the result admits: the authentication to ask for. It is METHOD_TRUST or METHOD_TRUST_LISTED if that needs no message from
     * the client. */
    enum auth_method method;
    /* The line has given that method, not [auth]. */
    bool by_rule;
};

enum { HBA_HOST_ROOM = 64 };
/* Reads client.id.peer, and writes its host as PostgreSQL names it. False: the system has not told the address, as after a reset. */
bool hba_choice_read_peer(const char *peer, char host[HBA_HOST_ROOM], struct hba_address *out)
    MUST_CHECK;

/* Returns what auth_hba and auth_hba_file mean for this client. */
enum hba_use hba_choice_use(const struct config *conf, const struct hba_request *request);

/* Returns true if the method asks the client for nothing. */
static inline bool auth_method_trusts(enum auth_method method)
{
    return method == METHOD_TRUST || method == METHOD_TRUST_LISTED;
}

/* Returns true if the name is one of the console's. */
bool hba_choice_is_console(const char *database);

/* Returns the cluster whose rules and roles count: the first one for the console and for a database that is not configured. */
int hba_choice_cluster(const struct config *conf, const struct hba_request *request);

/* Finds the deciding line, which is that of the client's own user. With the primary's rules and a forced user, that user needs a line
 * that does not reject, too. After HBA_NEEDS_ROLES, look up the roles of choice.user and call again. The use must not be HBA_USE_NONE. */
struct hba_choice hba_choose(const struct hba *rules, const struct config *conf,
                             const struct hba_request *request, const struct hba_lookups *lookups);

/* Returns why the choice refuses every client of this listener, or NULL. The outcome must not be HBA_NEEDS_ROLES. */
const char *hba_choice_refusal(const struct hba_choice *choice, const struct listen_conf *listener);

#endif
