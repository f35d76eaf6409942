/* Applies the steps of a plan, and verifies the result. */
#include "cli_init.h"

#include <string.h>
#include <uv.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "proxy/setup/core/init_conf.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/setup/core/init_hba.h"
#include "proxy/setup/core/init_rule.h"
#include "proxy/setup/core/init_settings.h"
#include "proxy/setup/core/init_sites.h"
#include "proxy/wire/scram.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_conn.h"
#include "proxy/cli/cli_text.h"

EMBED_SQL(cli_sql_init_grants, SQL_FILE("init_grants"));

enum { LOGIN_TRIES = 40, LOGIN_PAUSE_MS = 250 };

/* ---- Steps ---- */

static bool create_role(struct cli_init *in, struct init_host *h)
{
    char verifier[SCRAM_VERIFIER_TEXT_MAX], sql[CLI_SQL_MAX];
    if (!cli_init_make_verifier(in, verifier))
        return false;
    (void)snprintf(sql, sizeof sql, "CREATE ROLE tanist LOGIN %s PASSWORD '%s'",
                   h->server.superuser ? "SUPERUSER" : "IN ROLE pg_monitor", verifier);
    if (cli_init_sql(in, h, sql))
        return true;
    cli_text_printf(
        stdout, "To create the role yourself, with the password in %s/pgpass:\n      %.*s'...';\n",
        in->facts.folder, (int)strcspn(sql, "'"), sql);
    return false;
}

static bool change_settings(struct cli_init *in, struct init_host *h)
{
    const struct init_settings missing = init_settings_missing(&in->facts, h);
    char sql[CLI_SQL_MAX];
    for (const struct init_setting *s = missing.all; s < missing.all + missing.n; s++) {
        (void)snprintf(sql, sizeof sql, "ALTER SYSTEM SET %s = '%s'", s->name, s->value);
        if (!cli_init_sql(in, h, sql))
            return false;
    }
    return cli_init_sql(in, h, "SELECT pg_catalog.pg_reload_conf()");
}

static bool start_member(struct cli_init *in, struct init_host *h)
{
    char own[CLI_INIT_FILE_MAX], text[CLI_INIT_FILE_MAX];
    struct strbuf b;
    if (!cli_init_read(in->facts.path, own))
        return false;
    strbuf_init(&b, text, sizeof text);
    if (init_facts_is_other_member(h))
        strbuf_adds(&b, init_host_text(h, INIT_TEXT_NEW_CONF));
    else
        init_conf_share(&in->facts, h, own, &b);
    if (b.truncated)
        return cli_init_fail("%s is too long. Copy it to %s yourself", in->facts.path, h->host);
    return cli_init_action(in, h, init_plan_action(INIT_STEP_MEMBER), text);
}

static bool roll_servers(const struct cli_init *in)
{
    struct cli confirmed = in->cli;
    confirmed.yes = true;
    return cli_roll(&confirmed) == CLI_OK;
}

/* The daemon chooses the best node, unless it could choose one that leaves too. */
static const char *successor(const struct init_facts *f)
{
    int leaving = 0;
    for (int i = f->n_servers; i < f->n_hosts; i++)
        leaving += f->hosts[i].server.running;
    for (const struct init_host *h = f->hosts; leaving > 1 && h < f->hosts + f->n_servers; h++)
        if (h->server.running && init_facts_in_cluster(f, h) && init_sites_is_active(f, h))
            return h->node;
    return NULL;
}

bool cli_init_switch_over(const struct cli_init *in, bool dry_run)
{
    char command[64];
    const char *to = successor(&in->facts);
    (void)snprintf(command, sizeof command, "SWITCHOVER%s%s%s",
                   in->cli.accept_data_loss ? " ACCEPT DATA LOSS" : "", dry_run ? " DRY RUN" : "",
                   to ? " TO" : "");
    return cli_init_daemon_command(in, command, to);
}

static bool forget_member(struct cli_init *in, const struct init_host *gone)
{
    struct init_facts *f = &in->facts;
    struct init_host *at = &f->local;
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (init_facts_departs_here(f) && h->fate == INIT_FATE_STAYS &&
            init_facts_lists(h->machine.done, "member"))
            at = h;
    return cli_init_action(in, at, "forget", *gone->member ? gone->member : gone->node);
}

static bool verify_stream(struct cli_init *in, struct init_host *h)
{
    const struct init_host *primary = init_facts_primary(&in->facts);
    char place[2 * INIT_VALUE_MAX];
    (void)snprintf(place, sizeof place, "%s %u", primary->host, primary->port);
    return cli_init_action(in, h, init_plan_action(INIT_STEP_STREAM), place);
}

/* No tanist demands verification before that works. A server loads its certificate a moment after the
 * signal. */
static bool await_verified_logins(const struct cli_init *in)
{
    const struct init_facts *f = &in->facts;
    int tries = 0;
    if (!f->verifies || f->links != INIT_LINKS_OPEN)
        return true;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++) {
        /* The first run on the servers of another manager leaves pg_hba.conf to the operator. */
        if (init_facts_owns_machines(f) ? !init_facts_in_cluster(f, h) : !h->admits)
            continue;
        for (struct err e = {0}; cli_init_try_login(in, h, &e) != 0; e = (struct err){0}) {
            if (++tries >= LOGIN_TRIES)
                return cli_init_fail("tanist cannot log in to %s with sslmode=verify-full: %s",
                                     h->node, e.text);
            uv_sleep(LOGIN_PAUSE_MS);
        }
    }
    return true;
}

static bool apply_at(struct cli_init *in, enum init_step_kind kind, struct init_host *h)
{
    switch ((unsigned)kind) {
    case INIT_STEP_PASSWORD:
        return cli_init_store_password(in);
    case INIT_STEP_ROLE:
        return create_role(in, h);
    case INIT_STEP_GRANT:
        return cli_init_sql(in, h, cli_sql_init_grants);
    case INIT_STEP_FILES:
        return cli_init_action(in, h, init_plan_action(kind),
                               init_host_text(h, INIT_TEXT_NEW_FILES));
    case INIT_STEP_STREAM:
        return verify_stream(in, h);
    case INIT_STEP_SETTINGS:
        return change_settings(in, h);
    case INIT_STEP_CONF:
        return await_verified_logins(in) && cli_init_write_conf(in);
    case INIT_STEP_RELOAD:
        return cli_init_daemon_command(in, "RELOAD", NULL);
    case INIT_STEP_COPY:
        return cli_init_daemon_copy(in, h);
    case INIT_STEP_COORDINATION:
        return cli_init_add_coordination(in);
    case INIT_STEP_JOIN:
        return cli_init_daemon_join(in);
    case INIT_STEP_MEMBER:
        return start_member(in, h);
    case INIT_STEP_ROLL:
        return roll_servers(in);
    case INIT_STEP_SWITCHOVER:
        return cli_init_switch_over(in, false);
    case INIT_STEP_DRAIN:
        return cli_init_daemon_command(in, "DRAIN", h->node);
    case INIT_STEP_DROP_ROLE:
        return cli_init_sql(
            in, h,
            "REASSIGN OWNED BY tanist TO CURRENT_USER; DROP OWNED BY tanist; DROP ROLE tanist");
    case INIT_STEP_ETCD_REMOVE:
        return cli_init_etcd_remove(in, h);
    case INIT_STEP_ETCD_ADD:
        return cli_init_etcd_add(in, h);
    case INIT_STEP_SITE_ETCD:
        return cli_init_action(in, h, init_plan_action(INIT_STEP_ETCD), "");
    case INIT_STEP_FORGET:
        return forget_member(in, h);
    case INIT_STEP_HBA_REMOVE:
        return cli_init_action(in, h, init_plan_action(kind),
                               init_host_text(h, INIT_TEXT_OLD_LINES));
    case INIT_STEP_CONF_OTHERS:
        return await_verified_logins(in) && cli_init_action(in, h, init_plan_action(kind),
                                                            init_host_text(h, INIT_TEXT_NEW_CONF));
    default:
        BUG_ON(!init_plan_action(kind));
        return cli_init_action(in, h, init_plan_action(kind), "");
    }
}

bool cli_init_apply(struct cli_init *in, const struct init_plan *p, int index)
{
    const struct init_step step = p->steps[index];
    char title[INIT_HOSTS_MAX * INIT_VALUE_MAX];
    struct strbuf b;
    strbuf_init(&b, title, sizeof title);
    init_plan_title(&in->facts, step, &b);
    cli_text_printf(stdout, "[%d/%d] %s\n", index + 1, p->n, title);
    for (int i = 0; i < in->facts.n_hosts; i++)
        if ((step.hosts >> i & 1) && !apply_at(in, step.kind, &in->facts.hosts[i]))
            return false;
    return step.hosts || apply_at(in, step.kind, &in->facts.local);
}

/* ---- The result ---- */

/* A replica learns of a new role a moment later. The check reports a login that still fails. */
static void await_role(const struct cli_init *in)
{
    int tries = 0;
    for (int i = 0; i < in->facts.n_servers; i++) {
        struct err e = {0};
        while (cli_init_try_login(in, &in->facts.hosts[i], &e) == ERR_AUTH && ++tries < LOGIN_TRIES)
            uv_sleep(LOGIN_PAUSE_MS);
    }
}

/* The login has no password, so it ends when the server asks for one, and is not logged. */
static bool probe_login(const struct init_host *h, const char *who)
{
    char conninfo[INIT_PATH_MAX];
    const struct cli_conn_login login = {.conninfo = conninfo, .host = h->host, .port = h->port};
    struct cli_conn *conn = NULL;
    struct err e = {0};
    (void)snprintf(conninfo, sizeof conninfo, "%s passfile=/nonexistent sslmode=%s", who,
                   h->server.ssl ? "require" : "disable");
    const int rc = cli_conn_open_login(&login, CLI_INIT_LOGIN_TIMEOUT_S, &conn, &e);
    cli_conn_close(conn);
    return rc != ERR_AUTH || !*e.sqlstate ||
           cli_init_fail("%s refuses tanist's login for a client that the rules admit: %s. Correct "
                         "its pg_hba.conf",
                         h->node, e.text);
}

static bool verify_rules(const struct init_facts *f, const struct init_host *h)
{
    char text[INIT_FILES_TEXT_MAX], *rest = NULL;
    const char *missing = init_host_text(h, INIT_TEXT_NEW_RULES);
    struct init_rule rule;
    struct strbuf b;
    strbuf_init(&b, text, sizeof text);
    if (init_rule_next(&missing, &rule)) {
        init_rule_format(&rule, &b);
        return cli_init_fail("the rule \"%s\" has no effect on %s, because its pg_hba.conf lacks "
                             "it, or an earlier line hides it",
                             text, h->node);
    }
    init_hba_probes(f, h, &b);
    for (char *who = strtok_r(text, "\n", &rest); who; who = strtok_r(NULL, "\n", &rest))
        if (!probe_login(h, who))
            return false;
    return true;
}

/* Each check logs in from every node to every other one, which is slow between sites. It needs a WAL
 * sender of the primary, and each host at a standby site leaves up to two of those unused. sshd begins
 * to refuse at ten logins at once. */
static bool verify_members(struct cli_init *in)
{
    enum { AT_ONCE_MAX = 5 };
    struct init_facts *f = &in->facts;
    struct init_host *members[INIT_HOSTS_MAX];
    int n = 0, at_once = 1;
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->runs_tanist && !h->machine.here && h->fate != INIT_FATE_LEAVES)
            members[n++] = h;
    for (int i = 0; i < f->n_servers && at_once < AT_ONCE_MAX; i++)
        at_once += init_sites_is_active(f, &f->hosts[i]) ? 0 : 2;
    if (n > 0 && !cli_init_action_at_once(in, members, n, "verify", at_once))
        return false;
    for (int i = 0; i < n; i++)
        cli_text_printf(stdout, "tanist check --live passes on %s\n", members[i]->node);
    return true;
}

static bool verify_logins(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    if (!cli_init_look_again(in))
        return false;
    for (int i = 0; i < f->n_servers; i++)
        if (!verify_rules(f, &f->hosts[i]))
            return false;
    puts("the rules of pg_hba.conf have their effect on all servers");
    return verify_members(in);
}

bool cli_init_verify(struct cli_init *in, const struct init_plan *p)
{
    const struct init_facts *f = &in->facts;
    const bool runs = f->daemon != INIT_DAEMON_NONE || init_plan_find(p, INIT_STEP_START);
    if (!init_facts_grows(f))
        return init_facts_departs_here(f) || cli_init_daemon_await_ready(in);
    puts("\nChecking the result:");
    if (init_plan_find(p, INIT_STEP_ROLE))
        await_role(in);
    return cli_init_check(in) && (!runs || cli_init_daemon_await_ready(in)) &&
           (!init_facts_owns_machines(f) || verify_logins(in));
}
