/* The step of a login that chooses its authentication method, and checks what needs no password: a certificate, or the peer of a
 * Unix socket. Worker's thread.
 *
 * The step keeps no state. If it has to wait for the rules or for a lookup, it runs again from its beginning. Refusals have the
 * SQLSTATE and the words of ClientAuthentication() in PostgreSQL's auth.c. */
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "replication/base/bug.h"
#include "proxy/conf/auth_file.h"
#include "proxy/net/tls.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/roles.h"
#include "proxy/metadata/server_hba.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/own_answers.h"
#include "auth.h"
#include "hba_choice.h"
#include "login.h"
#include "lookups.h"

enum { TEXT_MAX = 384 };

/* One run of the step. Its functions return false or NULL if the client was refused, or waits. */
struct attempt {
    struct client *c;
    enum hba_use use;
    const struct hba *rules;
    struct hba_request request;
    struct hba_choice choice;
    /* The client's address without its port, as PostgreSQL writes it. */
    char host[HBA_HOST_ROOM];
};

/* -- refusals --------------------------------------------------------------------------------------------------------- */

/* Another member may serve the client better, and 57P03 makes drivers try their next host. */
static bool member_serves(struct client *c)
{
    const struct publish *publish = c->w->proxy->publish;
    const char *reason = publish_refusal(publish, c->login->cluster, worker_now());
    if (!reason ||
        (c->entry.route_mode == ROUTE_REPLICA && !publish_is_cut_off(publish, c->login->cluster)))
        return true;
    client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW, reason,
                 "Connect to another tanist. \"tanist status\" on this one says what to repair.");
    return false;
}

/* By default a balancer's health check needs no line, and sees what an admitted client would. */
static void refuse(const struct attempt *a, int code, const char *text, const char *reason)
{
    if (a->use != HBA_USE_RESTRICTS)
        client_auth_refuse(a->c, code, text, reason);
    else if (a->c->login->console || member_serves(a->c))
        client_auth_refuse_later(a->c, code, text, reason);
}

/* The text has the names that the client sent, so it tells nothing of the configuration. */
static void refuse_by_line(const struct attempt *a)
{
    /* For a normal connection, and for replication. */
    static const char *const beginnings[][2] = {
        [HBA_NO_MATCH] = {"no pg_hba.conf entry for host",
                          "no pg_hba.conf entry for replication connection from host"},
        [HBA_MATCH] = {"pg_hba.conf rejects connection for host",
                       "pg_hba.conf rejects replication connection for host"},
        [HBA_UNSUPPORTED] = {"tanist cannot apply the pg_hba.conf entry for host",
                             "tanist cannot apply the pg_hba.conf entry for replication "
                             "connection from host"}};
    const struct hba_result *r = &a->choice.result;
    const bool replication = a->choice.physical_replication;
    char text[TEXT_MAX];
    struct strbuf b;
    BUG_ON(r->outcome == HBA_NEEDS_ROLES);
    strbuf_init(&b, text, sizeof(text));
    strbuf_addf(&b, "%s \"%s\", user \"%s\"", beginnings[r->outcome][replication], a->host,
                a->c->id.user);
    if (!replication)
        strbuf_addf(&b, ", database \"%s\"", a->c->id.database);
    strbuf_adds(&b, a->request.tls ? ", SSL encryption" : ", no encryption");
    refuse(a, ERRRESP_INVALID_AUTHORIZATION, text,
           r->outcome == HBA_UNSUPPORTED ? r->reason
           : a->choice.forced            ? "this applies to the user of [database]"
                                         : NULL);
}

/* PostgreSQL names the line's method, also if only the certificate's name is wrong. */
static void refuse_identity(const struct attempt *a, const char *reason)
{
    static const struct {
        const char *method, *words;
    } names[] = {{"trust", "\"trust\""}, {"cert", "certificate"}, {"peer", "Peer"},
                 {"ldap", "LDAP"},       {"pam", "PAM"},          {"radius", "RADIUS"},
                 {"bsd", "BSD"}};
    const struct hba_rule *rule = a->choice.result.rule;
    const char *method = rule->method == HBA_PEER ? "peer" : rule->method_name, *words = NULL;
    char text[TEXT_MAX];
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(names[i].method, method) == 0)
            words = names[i].words;
    snprintf(text, sizeof(text), "%s authentication failed for user \"%s\"",
             words ? words : "password", a->c->id.user);
    refuse(a, words ? ERRRESP_INVALID_AUTHORIZATION : ERRRESP_INVALID_PASSWORD, text, reason);
}

/* -- the line --------------------------------------------------------------------------------------------------------- */

static void refuse_without_rules(struct client *c, const char *hint)
{
    const char *reason = publish_refusal(c->w->proxy->publish, c->login->cluster, worker_now());
    if (roles_primary_is_up(worker_topo(c->w, c->login->cluster)))
        client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW,
                     "the rules of the primary's pg_hba.conf are not known", hint);
    else
        client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW,
                     reason ? reason
                            : "no primary is available, so tanist cannot read its pg_hba.conf",
                     "Check that PostgreSQL runs; \"tanist status\" shows each node.");
}

static const struct hba *find_rules(const struct attempt *a)
{
    struct client *c = a->c;
    if (a->use == HBA_USE_FILE)
        return c->w->conf->hba;
    if (!c->w->conf->reads_server_rules) {
        client_fatal(c, ERRRESP_INVALID_AUTHORIZATION,
                     "tanist listens only on the loopback, but this client has another address",
                     "Connect from the loopback, or set auth_hba in section [auth].");
        return NULL;
    }
    const struct hba_offer *offer = server_hba_of(c->w, c->login->cluster);
    if (!offer->rules && offer->hint[0])
        refuse_without_rules(c, offer->hint);
    else if (!offer->rules)
        lookups_wait(c);
    return offer->rules;
}

static const struct login_value *find_role(const struct attempt *a, const char *user)
{
    struct err e;
    const struct login_value *role = lookups_get(a->c, LOOKUP_ROLE, user, &e);
    if (!role && e.code)
        client_fatal(a->c, ERRRESP_CANNOT_CONNECT_NOW, "the roles cannot be looked up now",
                     e.code == ERR_LIMIT ? "Try again: too many logins are under way."
                                         : "Run \"tanist status\" to see why.");
    return role;
}

static bool find_line(struct attempt *a)
{
    struct client *c = a->c;
    struct hba_lookups lookups = {0};
    if (hba_needs_interfaces(a->rules) && a->request.address.family != HBA_UNIX) {
        struct err e;
        const struct login_value *host = lookups_get(c, LOOKUP_INTERFACES, "", &e);
        if (!host && e.code == 0)
            return false;
        /* After a failure, only the lines that need the interfaces refuse. */
        lookups.interfaces = host ? host->interfaces : NULL;
        lookups.n_interfaces = host ? host->n_interfaces : 0;
    }
    /* There are at most three turns: each adds the roles of one of two users. */
    while ((a->choice = hba_choose(a->rules, c->w->conf, &a->request, &lookups)).result.outcome ==
           HBA_NEEDS_ROLES) {
        const struct hba_roles **roles = a->choice.forced ? &lookups.forced_roles : &lookups.roles;
        const struct login_value *role = find_role(a, a->choice.user);
        BUG_ON(*roles != NULL);
        if (!role)
            return false;
        *roles = &role->roles;
    }
    const struct hba_result *r = &a->choice.result;
    if (r->file) {
        const char *slash = strrchr(r->file, '/');
        snprintf(c->login->rule, sizeof(c->login->rule), "%.80s:%d", slash ? slash + 1 : r->file,
                 r->line);
    }
    if (hba_result_admits(r))
        return true;
    refuse_by_line(a);
    return false;
}

/* -- who the client is ------------------------------------------------------------------------------------------------ */

/* May the holder of this name log in as the client's user? */
static bool check_name(const struct attempt *a, const char *name)
{
    const char *map = a->choice.result.rule->map;
    struct hba_login login = {.user = a->c->id.user};
    struct hba_result r = hba_map_user(a->rules, map, name, &login);
    char reason[TEXT_MAX];
    if (r.outcome == HBA_NEEDS_ROLES) {
        const struct login_value *role = find_role(a, login.user);
        if (!role)
            return false;
        login.roles = &role->roles;
        r = hba_map_user(a->rules, map, name, &login);
    }
    if (r.outcome == HBA_MATCH)
        return true;
    if (r.outcome == HBA_UNSUPPORTED)
        snprintf(reason, sizeof(reason), "%s:%d: %s", r.file ? r.file : map, r.line, r.reason);
    else if (map)
        snprintf(reason, sizeof(reason), "no match in usermap \"%.64s\" for \"%.256s\"", map, name);
    else
        snprintf(reason, sizeof(reason), "the authenticated name is \"%.256s\"", name);
    refuse_identity(a, reason);
    return false;
}

static bool check_certificate(const struct attempt *a)
{
    const struct hba_rule *rule = a->choice.result.rule;
    const struct tls *tls = a->c->st.tls;
    struct tls_names names;
    struct err e = {0};
    if (rule->clientcert == HBA_CLIENTCERT_OFF && rule->method != HBA_CERT)
        return true;
    if (!tls || !tls_requests_certificate(tls)) {
        refuse(a, ERRRESP_CONFIG_FILE_ERROR,
               "client certificates can only be checked if a root certificate store is "
               "available",
               "set tls_ca_file in [listen]");
        return false;
    }
    if (!tls_peer_verified(tls)) {
        refuse(a, ERRRESP_INVALID_AUTHORIZATION, "connection requires a valid client certificate",
               NULL);
        return false;
    }
    if (rule->needs_crl && !tls_checks_revocation(tls)) {
        refuse(a, ERRRESP_CONFIG_FILE_ERROR,
               "client certificates can only be checked if a revocation list is available",
               "the primary has one; set tls_crl_file or tls_crl_dir in [listen]");
        return false;
    }
    if (rule->clientcert == HBA_CLIENTCERT_VERIFY_CA && rule->method != HBA_CERT)
        return true;
    const char *name = rule->clientname_dn ? names.dn : names.cn;
    if (tls_peer_names(tls, &names, &e) == 0 && name[0])
        return check_name(a, name);
    refuse_identity(a, e.code ? e.text : "the client certificate contains no user name");
    return false;
}

static bool check_peer(const struct attempt *a)
{
    struct ucred peer;
    socklen_t n = sizeof(peer);
    struct err e;
    if (a->choice.result.rule->method != HBA_PEER)
        return true;
    if (a->request.address.family != HBA_UNIX ||
        getsockopt(a->c->st.fd, SOL_SOCKET, SO_PEERCRED, &peer, &n) < 0) {
        refuse_identity(a, "could not get peer credentials");
        return false;
    }
    char uid[24];
    snprintf(uid, sizeof(uid), "%lu", (unsigned long)peer.uid);
    const struct login_value *user = lookups_get(a->c, LOOKUP_SYSTEM_USER, uid, &e);
    if (user)
        return check_name(a, user->system_user);
    if (e.code)
        refuse_identity(a, e.text);
    return false;
}

/* Without a password, nothing else has looked at the role yet. The console and a forced user log in to no node by this name, so there
 * auth_file may stand for the role. */
static bool check_role(const struct attempt *a)
{
    struct client *c = a->c;
    const struct database_conf *db = c->login->console ? NULL : client_login_database(c);
    char text[TEXT_MAX];
    if ((!db || db->user[0]) && auth_file_secret(c->w->conf->secrets, c->id.user))
        return true;
    const struct login_value *role = find_role(a, c->id.user);
    if (!role || role->can_login)
        return role != NULL;
    snprintf(text, sizeof(text), "role \"%s\" %s", c->id.user,
             role->exists ? "is not permitted to log in" : "does not exist");
    client_auth_refuse(a->c, ERRRESP_INVALID_AUTHORIZATION, text, NULL);
    return false;
}

/* A failure leaves the role unknown: then the pool's role is taken, as the last check found it. */
static bool find_oid(const struct attempt *a, const char *user, struct role_seen *out)
{
    struct client *c = a->c;
    struct err e;
    /* The rules and the OID are about the same role if one query has read both. */
    const bool by_rules =
        a->rules && (hba_needs_roles(a->rules) || c->login->method == METHOD_TRUST);
    *out = (struct role_seen){0};
    if (!roles_primary_is_up(worker_topo(c->w, c->login->cluster)))
        return true;
    const struct login_value *role =
        lookups_get(c, by_rules ? LOOKUP_ROLE : LOOKUP_ROLE_OID, user, &e);
    if (role && !role->from_replica)
        *out = (struct role_seen){.known = true, .oid = role->oid, .defaults = role->defaults};
    return role || e.code != 0;
}

/* The pool needs the OID of the session's role, and a password check that of the client's. */
static bool find_oids(const struct attempt *a)
{
    struct client *c = a->c;
    struct login *l = c->login;
    const struct database_conf *db =
        l->console || c->id.replication ? NULL : client_login_database(c);
    if (db && db->user[0] && !find_oid(a, db->user, &l->forced_role))
        return false;
    const bool needs_own =
        (db && !db->user[0]) || l->method == METHOD_SERVER || l->without_verifier;
    return !needs_own || auth_tells_role(c) || find_oid(a, c->id.user, &l->role);
}

/* -- the step --------------------------------------------------------------------------------------------------------- */

/* A hash of what the [database] section gives to the rules; 0: there is no section. */
static uint64_t section_hash(const struct client *c)
{
    const struct database_conf *db = client_login_database(c);
    char text[sizeof(db->dbname) + sizeof(db->user) + 32];
    if (!db)
        return 0;
    snprintf(text, sizeof(text), "%d %zu %s%s", config_database_cluster(c->w->conf, db),
             strlen(db->dbname), db->dbname, db->user);
    return slice_hash(slice_of(text));
}

bool client_rules_still_hold(const struct client *c)
{
    return !c->login->line || c->login->section == section_hash(c);
}

static bool pass_rules(struct attempt *a)
{
    struct client *c = a->c;
    struct login *l = c->login;
    if (!hba_choice_read_peer(c->id.peer, a->host, &a->request.address)) {
        client_close(c, "the client's address is not known");
        return false;
    }
    a->use = hba_choice_use(c->w->conf, &a->request);
    if (a->use == HBA_USE_NONE)
        return true;
    a->rules = find_rules(a);
    if (!a->rules || !find_line(a) || !check_certificate(a) || !check_peer(a))
        return false;
    l->method = a->choice.method;
    l->by_rule = a->choice.by_rule;
    l->line = a->choice.result.rule->method;
    l->section = section_hash(c);
    return !auth_method_trusts(l->method) || check_role(a);
}

/* Only a client that the rules admit may learn whether its database is configured. */
static bool is_served(struct client *c)
{
    char text[160];
    if (client_login_database(c))
        return member_serves(c);
    snprintf(text, sizeof(text), "no database \"%s\" is configured", c->id.database);
    client_fatal(c, ERRRESP_INVALID_CATALOG_NAME, text, NULL);
    return false;
}

void client_rules_apply(struct client *c)
{
    const struct config *conf = c->w->conf;
    struct login *l = c->login;
    struct attempt a = {.c = c,
                        .request = {.user = c->id.user,
                                    .database = c->id.database,
                                    .tls = c->st.tls != NULL,
                                    .replication = (enum relay_kind)c->id.replication,
                                    .unnamed = c->entry.unnamed}};
    client_move(c, CLIENT_RULES);
    l->console = hba_choice_is_console(c->id.database);
    l->cluster = hba_choice_cluster(conf, &a.request);
    l->method = (enum auth_method)conf->auth.method;
    l->by_rule = false;
    l->line = 0;
    l->rule[0] = '\0';
    const bool local_admin = l->console && c->id.rights == RIGHTS_ADMIN;
    if (!local_admin && !pass_rules(&a))
        return;
    if (local_admin || ((l->console || is_served(c)) && find_oids(&a)))
        client_auth_begin(c);
}
