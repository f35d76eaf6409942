/* The last part of a login: the console, or the pool of database and user, whose server gives the startup response. */
#include "login.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/net/tls.h"
#include "proxy/metadata/password.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/group_role.h"
#include "proxy/pool/home.h"
#include "proxy/pool/server.h"
#include "proxy/session/kept_defaults.h"
#include "proxy/session/login_settings.h"
#include "proxy/session/setup.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/test_switches.h"
#include "proxy/context/worker.h"
#include "proxy/client/own/admit.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/client.h"
#include "lookups.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/role_changed.h"
#include "replication_relay.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/rules.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/own/setting_values.h"
#include "proxy/core/cancel_key.h"

enum { OUT_MAX = 12 * 1024, NAME_MAX_PLAIN = 63 };

static const usec_t CATALOG_WAIT = USEC_PER_SEC;
static const char name_setting[] = "application_name";

void client_login_free(struct client *c)
{
    if (!c->login)
        return;
    failure_delay_end(c);
    lookups_end(c);
    if (c->st.tls)
        tls_end_login(c->st.tls);
    creds_clear(&c->login->creds);
    crypto_wipe(c->login, offsetof(struct login, scram.auth));
    free(c->login);
    c->login = NULL;
}

void client_login_send(struct client *c, const struct writer *w)
{
    BUG_ON(w->bad);
    stream_send(&c->st, w->p, w->n);
}

static void enter_console(struct client *c)
{
    const struct admin_conf *a = &c->w->conf->admin;
    if (config_list_has(a->admin_users, c->id.user))
        c->id.rights = RIGHTS_ADMIN;
    else if (c->id.rights == RIGHTS_NONE && config_list_has(a->stats_users, c->id.user))
        c->id.rights = RIGHTS_STATS;
    if (c->id.rights == RIGHTS_NONE) {
        client_fatal(c, ERRRESP_INSUFFICIENT_PRIVILEGE, "this user may not connect to the console",
                     "Add it to admin_users or stats_users in section [admin].");
        return;
    }
    uint8_t out[OUT_MAX];
    struct writer w = writer_of(out, sizeof(out));
    encode_auth(&w, AUTH_OK, (struct slice){0});
    encode_parameter_status(&w, "server_version", "15.0 (tanist)");
    encode_parameter_status(&w, "server_encoding", "UTF8");
    encode_parameter_status(&w, "client_encoding", "UTF8");
    encode_parameter_status(&w, "DateStyle", "ISO");
    encode_parameter_status(&w, "TimeZone", "UTC");
    encode_parameter_status(&w, "integer_datetimes", "on");
    encode_parameter_status(&w, "standard_conforming_strings", "on");
    client_write_key(c, &w);
    encode_ready(&w, TX_IDLE);
    client_login_send(c, &w);
    client_move(c, CLIENT_CONSOLE);
    c->deadline = 0;
    client_login_free(c);
}

const struct database_conf *client_login_database(const struct client *c)
{
    return config_login_database(c->w->conf, c->id.database, c->id.replication == RELAY_PHYSICAL);
}

/* There are so many clients of its database or user that it is refused; else it is counted. */
static bool is_crowded(struct client *c)
{
    const struct config *conf = c->w->conf;
    const int max[LIMIT_NODE] = {[LIMIT_USER] = config_max_user_clients(conf, c->id.user),
                                 [LIMIT_DB] = config_max_db_clients(conf, c->id.database)};
    const int full = limits_client_comes(c->w->proxy->limits, c->id.database, c->id.user, max);
    char text[160];
    if (full == LIMIT_NODE)
        return false;
    const bool db = full == LIMIT_DB;
    snprintf(text, sizeof(text), "too many clients of %s \"%s\" (max_%s_client_connections = %d)",
             db ? "database" : "user", db ? c->id.database : c->id.user, db ? "db" : "user",
             max[full]);
    client_fatal(c, ERRRESP_TOO_MANY_CONNECTIONS, text, NULL);
    return true;
}

/* As in PostgreSQL, only a client with the right password learns this. */
static void refuse_no_login(struct client *c)
{
    char text[160];
    snprintf(text, sizeof(text), "role \"%s\" is not permitted to log in", c->id.user);
    client_auth_refuse(c, ERRRESP_INVALID_AUTHORIZATION, text, NULL);
}

void client_login_enter(struct client *c)
{
    struct login *l = c->login;
    if (l->refusal.code) {
        client_auth_on_mismatch(c);
        return;
    }
    if (l->standing == STANDING_NO_LOGIN) {
        refuse_no_login(c);
        return;
    }
    failure_delay_on_success(c);
    if (!admit_session(c))
        return;
    if (l->console) {
        enter_console(c);
        return;
    }
    const struct database_conf *db =
        client_login_database(c); /* a reload may have come in between */
    if (!db) {
        client_fatal(c, ERRRESP_INVALID_CATALOG_NAME, "the database is not configured any more",
                     NULL);
        return;
    }
    if (!client_rules_still_hold(c)) {
        client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW,
                     "the database's configuration was changed during the login", "Connect again.");
        return;
    }
    struct pool_group *g =
        pool_group_get(c->w, db, c->id.database, c->id.user, (enum relay_kind)c->id.replication);
    if (!g) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for a pool", NULL);
        return;
    }
    if (g->disabled) {
        char text[160];
        snprintf(text, sizeof(text), "database \"%s\" is disabled", c->id.database);
        client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW, text, NULL);
        return;
    }
    if (is_crowded(c))
        return;
    c->group = g;
    g->n_clients++;
    g->stats.logins++;
    const struct role_seen role = g->forced ? l->forced_role : l->role;
    client_role_learn(c, role.oid);
    if (role.known) {
        roles_expect(g, role.oid);
        roles_expect_defaults(g, role.defaults);
    }
    if (l->creds.kind != CRED_NONE)
        role_key_set(g, &l->creds);
    if (l->by_file)
        roles_expect_password(g);
    if (!session_join(&c->session, g, &l->params)) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the session's parameters", NULL);
        return;
    }
    client_move(c, CLIENT_WELCOME);
    client_login_free(c);
    if (c->id.replication)
        relay_begin(c);
    else
        client_login_welcome(c);
}

/* -- parameters that no server has seen yet --------------------------------------------------------------------------- */

/* Does a server take it as it is? It cuts long ones and replaces what is not printable ASCII. */
static bool is_plain_name(const char *s)
{
    size_t n = 0;
    while (s[n] >= ' ' && s[n] <= '~')
        n++;
    return s[n] == 0 && n <= NAME_MAX_PLAIN;
}

static bool next_but_name(const struct params *p, uint32_t *at, const char **name,
                          const char **value)
{
    while (params_next(p, at, name, value))
        if (strcmp(*name, name_setting) != 0)
            return true;
    return false;
}

static bool equal_but_name(const struct params *a, const struct params *b)
{
    uint32_t at = 0, bt = 0;
    const char *an, *av, *bn, *bv;
    while (next_but_name(a, &at, &an, &av))
        if (!next_but_name(b, &bt, &bn, &bv) || strcmp(an, bn) != 0 || strcmp(av, bv) != 0)
            return false;
    return !next_but_name(b, &bt, &bn, &bv);
}

/* Programs put their pid or a job's number into application_name. If that alone is new, no server is needed to know what one
 * would tell, and a full pool keeps nobody out. */
static bool guess_told(const struct client *c)
{
    const struct pool_group *g = c->group;
    const struct params *mine = &c->session.params->p;
    const char *name = params_get(mine, name_setting);
    const struct params_ref *like = mine->n == 1 ? g->welcome : NULL;
    struct params told;
    struct err e;
    if (!name || !is_plain_name(name))
        return false;
    for (struct list_node *n = list_first(&g->params); n && !like; n = list_next(&g->params, n)) {
        const struct params_ref *r = LIST_ENTRY(n, struct params_ref, node);
        if (r->told && equal_but_name(&r->p, mine))
            like = r->told;
    }
    if (!like)
        return false;
    params_copy(&told, &like->p);
    if (params_set(&told, name_setting, name, &e) < 0)
        return false;
    c->session.params->told = pool_params(c->group, &told);
    return c->session.params->told != NULL;
}

static void on_verified(struct server *s, const struct err *refused);

static void send_params(struct client *c)
{
    static const struct internal verify = {INTERNAL_STATEMENTS, .at_once = true,
                                           .answer.then = on_verified};
    if (!session_verify(&c->session, &verify))
        client_fatal(c, ERRRESP_INVALID_PARAMETER_VALUE, "too many start-up parameters", NULL);
}

/* They are tried on a server before the client is told that it is in. */
static void verify_params(struct client *c)
{
    client_move(c, CLIENT_VERIFYING);
    if (!login_settings_init_check(&c->session)) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the session's parameters", NULL);
        return;
    }
    struct pool *p = pool_of_any(c->group);
    if (!p) {
        wait_begin(&c->session.lease.wait, WAIT_STARTUP, &c->group->welcome_waiters);
        return;
    }
    c->session.lease.may_pass = true;
    if (pool_checkout(p, &c->session.lease))
        send_params(c);
}

/* Before it is there, any statement may change the session, so each must be looked at: whoever loses its server meanwhile
 * cannot go on elsewhere. The first clients wait for it, but not for one that takes long or that nobody can read. */
static bool awaits_catalog(const struct pool_group *g)
{
    return !g->catalog && worker_now() - g->made_at < test_switches_stretch(CATALOG_WAIT);
}

static void go_on_arrived(struct client *c)
{
    if (client_role_replaced(c))
        return;
    kept_defaults_begin(&c->session);
    if (!login_settings_init(&c->session)) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the session's parameters", NULL);
        return;
    }
    client_move(c, CLIENT_READY);
    wait_reset(&c->session.lease.wait);
    client_wake(c);
}

/* Dedicates the linked connection to the client, unless another session has it, and returns it to its pool. */
static void dedicated_found(struct client *c)
{
    struct server *s = c->session.server;
    /* Numbers from KEY_PID_VIRTUAL on are those of sessions. */
    if (!s->home_of && s->pid > 0 && s->pid < KEY_PID_VIRTUAL) {
        home_make(s, &c->session.lease);
        c->id.dedicated_limit = limit_ref(s->limit);
        atomic_fetch_add_explicit(&s->limit->homes, 1, memory_order_relaxed);
        c->id.key_pid = s->pid;
    }
    client_release_server(c);
    c->session.lease.homing = HOMING_DONE;
}

/* Returns true if the login may go on, with or without a dedicated backend (pool/home.h). Otherwise the client is woken when a connection is open. */
static bool dedicated_seek(struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (LIKELY(c->group->conf.backend_pid != PID_SERVER) ||
        c->session.lease.homing != HOMING_NOT_YET)
        return true;
    c->session.lease.homing = HOMING_DONE;
    const bool may = t && t->writer >= 0 && !(c->group->forbidden >> t->writer & 1);
    struct pool *p = may ? pool_of(c->group, t->writer) : NULL;
    if (!p || home_all_taken(p) || worker_now() < p->retry_at || !session_begin(&c->session))
        return true;
    c->session.lease.homing = HOMING;
    c->session.lease.may_pass = false;
    if (!pool_checkout(p, &c->session.lease))
        return false;
    dedicated_found(c);
    return true;
}

void client_login_welcome(struct client *c)
{
    struct pool_group *g = c->group;
    if (!roles_known(g)) { /* it may have become another role's name meanwhile */
        wait_begin(&c->session.lease.wait, WAIT_STARTUP, &g->welcome_waiters);
        return;
    }
    if (!g->welcome) {
        wait_begin(&c->session.lease.wait, WAIT_STARTUP, &g->welcome_waiters);
        pool_want_welcome(g);
        return;
    }
    if (UNLIKELY(awaits_catalog(g))) {
        wait_begin(&c->session.lease.wait, WAIT_STARTUP, &g->welcome_waiters);
        return;
    }
    if (c->state == CLIENT_ARRIVING) {
        go_on_arrived(c);
        return;
    }
    if (client_role_replaced(c))
        return;
    if (c->session.params->p.n > 0 && !c->session.params->told && !guess_told(c)) {
        verify_params(c);
        return;
    }
    /* Another client may have verified the same parameters meanwhile. */
    client_move(c, CLIENT_WELCOME);
    kept_defaults_begin(&c->session);
    if (!dedicated_seek(c))
        return;
    if (!session_begin(&c->session) || !client_rules_refresh(c)) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the session's parameters", NULL);
        return;
    }
    uint8_t out[REPORTS_ROOM + 256];
    struct writer w = writer_of(out, sizeof(out));
    encode_auth(&w, AUTH_OK, (struct slice){0});
    if (!setting_values_login(c, &w))
        return;
    reports_write(&w, &c->session.reported->p);
    encode_parameter_status(&w, "in_hot_standby",
                            client_route_mode(c) == ROUTE_REPLICA ? "on" : "off");
    client_write_key(c, &w);
    encode_ready(&w, TX_IDLE);
    if (c->session.params->unflushed)
        client_async_begin(c);
    client_move(c, CLIENT_READY);
    client_role_learn(c, g->role.now.role);
    c->deadline = 0;
    wait_reset(&c->session.lease.wait);
    client_login_send(c, &w);
    if (c->w->conf->tanist.log_connections)
        LOG_AT(LOG_INFO, "client.login",
               LOG_KV({"peer", c->id.peer}, {"user", c->id.user}, {"database", c->id.database}),
               "client logged in");
    client_wake(c);
}

void client_login_refused(struct client *c, const struct err *e)
{
    BUG_ON(c->state >= CLIENT_READY);
    if (c->session.lease.homing == HOMING)
        client_wake(c); /* The session can do without a dedicated backend. */
    else if (e && c->state == CLIENT_ARRIVING)
        go_on_arrived(c); /* its first statement gets the error, if that still holds */
    else if (!e && c->id.replication)
        relay_begin(c);
    else if (!e || (c->state == CLIENT_VERIFYING && !pool_error_is_final(e)))
        client_login_welcome(c); /* another node may take it */
    else
        client_refuse_login(c, e);
}

void client_login_on_woken(struct client *c)
{
    if (c->state == CLIENT_VERIFYING) {
        if (c->session.server && !session_awaits(&c->session))
            send_params(c);
    } else if (c->session.lease.homing == HOMING && !wait_is_unlinked(&c->session.lease.wait)) {
        if (c->session.server)
            dedicated_found(c);
        c->session.lease.homing = HOMING_DONE;
        client_login_welcome(c);
    }
}

static void on_verified(struct server *s, const struct err *e)
{
    struct client *c = client_of(s->lease);
    if (!e) {
        session_verified(&c->session);
        client_move(c, CLIENT_WELCOME);
        client_release_server(c);
        client_login_welcome(c);
        return;
    }
    s->close_after = true;
    if (setup_may_retry(&c->session, slice_of(e->sqlstate), false)) {
        setup_count_failure(&c->session);
        client_release_server(c);
        client_move(c, CLIENT_WELCOME);
        client_login_welcome(c);
        return;
    }
    client_fatal(c, (int)errresp_code_of(e->sqlstate, ERRRESP_INVALID_PARAMETER_VALUE), e->text,
                 NULL);
}
