/* `tanist keys renew`: finds the places with keys, and applies the plan of core/keys_plan.h. */
#include "cli_keys.h"

#include <inttypes.h>
#include <string.h>
#include <uv.h>

#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/conf/repl_conf_sites.h"
#include "replication/etcd/etcd_admin.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_text.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/setup/core/keys_plan.h"
#include "proxy/wire/crypto.h"

enum { ETCD_WAIT_S = 60, RETRY_MS = 250, FORMER_KEYS_MAX = KEYS_PLACES_MAX * INIT_VALUE_MAX };

struct renewal {
    struct cli_init *in;
    struct keys_facts facts;
    /* The host of each place. */
    struct init_host *hosts[KEYS_PLACES_MAX];
    /* A place obeys only the run that has begun there last. */
    uint64_t run;
    /* A line "former KEY" for the public ssh key of each tanist. */
    char former_keys[FORMER_KEYS_MAX];
    /* The password that the role has before this run changes it. */
    char present[PASSFILE_PASSWORD_MAX];
    /* Some node does not accept the new password yet. */
    bool incomplete;
};

/* ---- Actions ---- */

static void add_passfile_line(const char *name, const char *password, struct strbuf *b)
{
    strbuf_addf(b, "%s ", name);
    for (const char *p = password; *p; p++)
        strbuf_addf(b, "%s%c", *p == ':' || *p == '\\' ? "\\" : "", *p);
    strbuf_addc(b, '\n');
}

/* Runs a function of setup.d/renew.sh, which describes the lines of the text. */
static bool run_action(struct renewal *r, struct init_host *h, unsigned roles, const char *action)
{
    const struct init_facts *f = &r->in->facts;
    char text[INIT_FILES_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof text);
    strbuf_addf(&b, "step %s\nrun %016" PRIx64 "\n%s%s%s", action, r->run,
                roles & KEYS_ROLE_TANIST ? "role tanist\n" : "",
                roles & KEYS_ROLE_SERVER ? "role server\n" : "", r->former_keys);
    for (int i = 0; i < f->n_servers; i++)
        strbuf_addf(&b, "server %s\n", f->hosts[i].host);
    if (strstr(action, "password")) {
        add_passfile_line("password", r->in->password, &b);
        add_passfile_line("present", r->present, &b);
    }
    BUG_ON(b.truncated);
    const bool done = cli_init_action(r->in, h, "renew", text);
    crypto_wipe(text, sizeof text);
    return done;
}

/* ---- The places ---- */

/* Takes the answer of renew_look. */
static void take_answer(struct renewal *r, struct keys_place *place)
{
    for (const char *p = r->in->answer; *p; p += strspn(p, "\n")) {
        const struct slice line = {p, strcspn(p, "\n")};
        const size_t used = strlen(r->former_keys);
        if (slice_starts(line, "former ") && line.n < INIT_VALUE_MAX - 1)
            (void)snprintf(r->former_keys + used, sizeof r->former_keys - used, "%.*s\n",
                           (int)line.n, p);
        r->facts.copied_certificate |= slice_eq(line, "copied");
        place->has |= keys_plan_kind(line);
        p += line.n;
    }
}

static bool add_place(struct renewal *r, struct init_host *h, unsigned roles)
{
    BUG_ON(r->facts.n_places >= KEYS_PLACES_MAX);
    struct keys_place *place = &r->facts.places[r->facts.n_places];
    if (!run_action(r, h, roles, "look")) {
        if (h->machine.away)
            cli_init_fail("all hosts must answer. If %s is lost, first run tanist host replace or "
                          "tanist host remove",
                          h->node);
        return false;
    }
    r->hosts[r->facts.n_places++] = h;
    *place = (struct keys_place){.name = *h->node ? h->node : "here", .roles = roles};
    take_answer(r, place);
    return true;
}

/* A host of the cluster takes the place of this machine, if it is the same. */
static void merge_here(struct renewal *r)
{
    struct keys_facts *k = &r->facts;
    for (int i = 1; i < k->n_places; i++) {
        if (!r->hosts[i]->machine.here)
            continue;
        k->places[i].roles |= k->places[0].roles;
        k->places[i].has |= k->places[0].has;
        k->places[0].roles = 0;
        return;
    }
}

static bool find_places(struct renewal *r)
{
    struct cli_init *in = r->in;
    struct init_facts *f = &in->facts;
    const struct failover_conf *failover = &in->conf->repl.failover;
    struct keys_place *here = &r->facts.places[0];
    if (f->file == INIT_FILE_MEMBER && cli_init_daemon_state(in) != INIT_DAEMON_MEMBER)
        return cli_init_fail(
            "no member runs on this machine, so the others are not known. Start tanist");
    if (!add_place(r, &f->local, KEYS_ROLE_HERE | KEYS_ROLE_TANIST))
        return false;
    here->has |= cli_keys_password_is_own(in) ? KEYS_PASSWORD : 0;
    here->has |= f->file == INIT_FILE_MEMBER && !f->foreign_etcd ? KEYS_ETCD : 0;
    const bool reaches_servers = *failover->node_command || (here->has & KEYS_NODES);
    bool seen = true;
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        const bool has_keys = h->port && (here->has & (KEYS_SSH | KEYS_NODES)) && reaches_servers;
        const unsigned roles =
            (h->runs_tanist ? KEYS_ROLE_TANIST : 0) | (has_keys ? KEYS_ROLE_SERVER : 0);
        seen &= !roles || add_place(r, h, roles);
    }
    if (!*failover->node_command)
        for (int i = 0; i < r->facts.n_places; i++)
            r->facts.places[i].has &= ~(unsigned)KEYS_SSH;
    merge_here(r);
    return seen;
}

/* ---- The tasks ---- */

/* With a member away, the restart of another could end the majority. */
static bool await_etcd(const struct cli_init *in)
{
    const struct init_facts *f = &in->facts;
    const usec_t deadline = clock_now(clock_real()) + ETCD_WAIT_S * USEC_PER_SEC;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        struct etcd_members list;
        struct err e = {0};
        struct strbuf url;
        if (!h->runs_etcd)
            continue;
        struct coordination_conf conf = repl_conf_site_etcd(&in->conf->repl, h->etcd_site);
        strbuf_init(&url, conf.etcd, sizeof conf.etcd);
        init_files_etcd_url(h, INIT_ETCD_CLIENT_PORT, &url);
        while (etcd_admin_list(&conf, &list, &e) != 0) {
            if (clock_now(clock_real()) >= deadline)
                return cli_init_fail("the etcd of %s does not answer: %s. Start it", h->node,
                                     e.text);
            uv_sleep(RETRY_MS);
        }
    }
    return true;
}

static bool apply_task(struct renewal *r, const struct keys_task *t)
{
    if (t->duty == KEYS_DUTY_MAKE_PASSWORD)
        return cli_keys_password_make(r->in, r->present);
    if (t->duty == KEYS_DUTY_ALTER_ROLE)
        return cli_keys_password_alter(r->in, r->present);
    if (t->duty == KEYS_DUTY_AWAIT_PASSWORD && !cli_keys_password_await(r->in)) {
        r->incomplete = true;
        return true;
    }
    for (int i = 0; i < r->facts.n_places; i++)
        if ((t->places >> i & 1) &&
            !((t->duty != KEYS_DUTY_AWAIT_ETCD || await_etcd(r->in)) &&
              run_action(r, r->hosts[i], r->facts.places[i].roles, t->action)))
            return false;
    return true;
}

static bool apply_plan(struct renewal *r, const struct keys_plan *p)
{
    const int steps = keys_plan_count(p, KEYS_STEP_NR);
    int shown = 0;
    putchar('\n');
    for (const struct keys_task *t = p->tasks; t < p->tasks + p->n; t++) {
        if (keys_plan_count(p, t->step) > shown)
            printf("[%d/%d] %s\n", ++shown, steps, keys_plan_title(t->step));
        if (!apply_task(r, t))
            return false;
    }
    return true;
}

static int verify(const struct cli_init *in)
{
    puts("\nChecking the result:");
    if (!cli_init_check(in) ||
        (cli_init_daemon_state(in) != INIT_DAEMON_NONE && !cli_init_daemon_await_ready(in)))
        return CLI_USAGE;
    puts("\nDone.");
    return CLI_OK;
}

/* tanist.conf does not tell whether init had a login to the host of a single server. */
static bool manages_hosts(struct cli_init *in)
{
    const struct failover_conf *failover = &in->conf->repl.failover;
    struct init_host *only = &in->facts.hosts[0];
    if (failover->mode == FAILOVER_FOLLOW || in->facts.n_servers != 1)
        return failover->mode != FAILOVER_FOLLOW && *failover->node_command;
    cli_init_look_at(in, only);
    return !*only->failure && *only->machine.cluster;
}

static int renew(struct renewal *r, struct strbuf *b)
{
    struct cli_init *in = r->in;
    if (!cli_init_locate(in) || !cli_init_action(in, &in->facts.local, "look", "") ||
        !cli_init_list_hosts(in) || !find_places(r))
        return cli_init_change_nothing(CLI_REFUSED);
    const struct keys_plan plan = keys_plan_make(&r->facts);
    const bool completes = manages_hosts(in);
    keys_plan_report(&r->facts, &plan, b);
    cli_text_printf(stdout, "%s", b->p);
    if (in->cli.dry_run || plan.n == 0)
        return completes ? CLI_KEYS_COMPLETE : cli_init_change_nothing(CLI_OK);
    if (!cli_ask_user(&in->cli, "this plan", "\nGo on?"))
        return cli_init_change_nothing(CLI_REFUSED);
    if (!apply_plan(r, &plan)) {
        fputs("Old keys may still work. Correct that, and run the same command again.\n", stderr);
        return CLI_USAGE;
    }
    if (r->incomplete)
        return CLI_NOT_RUNNING;
    puts("These keys are renewed, and the old ones open nothing.");
    return completes ? CLI_KEYS_COMPLETE : verify(in);
}

int cli_keys_run(struct cli_init *in, struct strbuf *b)
{
    struct renewal r = {.in = in, .facts.all = in->cli.all};
    if (crypto_random(&r.run, sizeof r.run) != 0) {
        cli_init_fail("OpenSSL gives no random numbers");
        return CLI_USAGE;
    }
    const int rc = renew(&r, b);
    crypto_wipe(&r, sizeof r);
    return rc;
}
