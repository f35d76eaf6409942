#include "cli_upgrade.h"

#include <signal.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/core/setting_owner.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_text.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/setup/core/setting_change.h"

enum { ANSWER_LINE_MAX = 1024 };

struct upgrade {
    struct cli_init *in;
    struct upgrade_request request;
    struct upgrade_plan plan;
    /* What the rehearsal has found that the upgrade loses. */
    char losses[INIT_FILES_TEXT_MAX];
    /* 0: this command has begun no hold. */
    usec_t held_at;
};

static volatile sig_atomic_t interrupted;

static void on_interrupt(int signo)
{
    interrupted = signo;
}

/* A step's programs inherit SIG_IGN, but no handler. */
static void handle_interrupts(void (*handler)(int))
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        BUG_ON(sigaction(signals[i], &(struct sigaction){.sa_handler = handler}, NULL) != 0);
}

static struct init_host *primary_of(const struct upgrade *u)
{
    return &u->in->facts.hosts[u->plan.primary];
}

/* Runs a step of setup.d/upgrade.sh, with further lines of facts. */
static bool run_step(struct upgrade *u, struct init_host *h, const char *step, const char *facts)
{
    char text[CLI_INIT_FILE_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof text);
    strbuf_addf(&b, "step %s\nversion %u\n%s%s", step, (unsigned)u->request.version,
                u->in->facts.n_servers == 1 ? "alone yes\n" : "", facts);
    for (int i = 1; i < u->in->cli.n_args; i++)
        strbuf_addf(&b, "set %s\n", u->in->cli.args[i]);
    return b.truncated ? cli_init_fail("the settings are too long")
                       : cli_init_action(u->in, h, "upgrade", text);
}

/* Prints each line as an error. Returns true if there is none. */
static bool has_no_obstacle(const char *lines)
{
    for (const char *p = lines; *p; p += strspn(p, "\n")) {
        cli_init_fail("%.*s", (int)strcspn(p, "\n"), p);
        p += strcspn(p, "\n");
    }
    return !*lines;
}

/* ---- The plan ---- */

static bool read_arguments(struct upgrade *u)
{
    enum { VERSION_MAX = 999 };
    const struct cli *cli = &u->in->cli;
    if (!str_to_u64(cli->args[0], &u->request.version) || u->request.version > VERSION_MAX)
        return cli_init_fail("\"%s\" is no major version. Name one like 18", cli->args[0]);
    for (int i = 1; i < cli->n_args; i++) {
        char name[SETTING_CHANGE_NAME_MAX];
        struct setting_change c;
        const size_t n = strcspn(cli->args[i], "=");
        if (!cli->args[i][n] || strpbrk(cli->args[i], "\r\n") ||
            !slice_copy(name, sizeof name, (struct slice){cli->args[i], n}) ||
            !setting_change_name(&c, name))
            return cli_init_fail("setting number %d is not NAME=VALUE on one line", i);
        if (setting_owner(c.name) && strcmp(c.name, "restore_command") != 0)
            return cli_init_fail("%s %s", c.name, setting_owner(c.name));
    }
    return true;
}

static bool list_servers(struct cli_init *in)
{
    if (!cli_init_locate(in) || !cli_init_action(in, &in->facts.local, "look", "") ||
        !cli_init_list_hosts(in))
        return false;
    const struct failover_conf *failover = &in->conf->repl.failover;
    if (failover->mode == FAILOVER_FOLLOW || (in->facts.n_servers > 1 && !*failover->node_command))
        return cli_init_fail(
            "tanist does not manage these servers. Upgrade by hand (doc/major-upgrade.md)");
    return cli_init_daemon_state(in) != INIT_DAEMON_NONE ||
           cli_init_fail("tanist does not run on this machine. Start it, or use another member");
}

static bool make_plan(struct upgrade *u, struct strbuf *b)
{
    struct init_facts *f = &u->in->facts;
    bool seen = cli_upgrade_ask(u->in, &u->request);
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++) {
        h->server = (struct init_server){0};
        h->machine.leads = false;
        seen &= run_step(u, h, "look", "");
    }
    strbuf_reset(b);
    return seen && (upgrade_plan_make(f, &u->request, &u->plan, b) || has_no_obstacle(b->p));
}

/* A rehearsal answers with losses, and the primary's also with limits that the replicas must reach. */
static void take_answer(struct upgrade *u)
{
    for (const char *p = u->in->answer; *p; p += strspn(p, "\n")) {
        const int n = (int)strcspn(p, "\n");
        char line[ANSWER_LINE_MAX];
        (void)snprintf(line, sizeof line, "%.*s\n", n, p);
        const size_t used = strlen(u->losses);
        if (slice_starts(slice_of(line), "limit "))
            cli_init_append(primary_of(u), INIT_TEXT_NEEDS, line);
        else
            (void)str_copy(u->losses + used, sizeof u->losses - used, line);
        p += n;
    }
}

/* An earlier rehearsal may have been interrupted. */
static bool rehearse_at(struct upgrade *u, struct init_host *h, const char *facts)
{
    const bool ended = run_step(u, h, "forget", "keep yes\n") && run_step(u, h, "rehearse", facts);
    if (ended)
        take_answer(u);
    return has_no_obstacle(init_host_text(h, INIT_TEXT_PROBLEMS)) && ended;
}

static bool rehearse(struct upgrade *u, struct strbuf *b)
{
    struct init_facts *f = &u->in->facts;
    struct init_host *primary = primary_of(u);
    printf("Rehearsing the upgrade from version %u to %u. Clients are not affected.\n",
           (unsigned)primary->server.major, (unsigned)u->request.version);
    if (!cli_init_action(u->in, primary, "needs", ""))
        return false;
    cli_init_append(primary, INIT_TEXT_NEEDS, u->in->answer);
    strbuf_adds(b, u->in->answer);
    for (int i = 0; i < f->n_servers; i++)
        if (u->plan.linked >> i & 1)
            strbuf_addf(b, "replica %s\n", f->hosts[i].host);
    bool passed = rehearse_at(u, primary, b->p);
    for (int i = 0; i < f->n_servers && !interrupted; i++) {
        strbuf_reset(b);
        strbuf_addf(b, "%sroom %llu\n%s", init_host_text(primary, INIT_TEXT_NEEDS),
                    (unsigned long long)primary->server.size_kb,
                    u->plan.linked >> i & 1 ? "linked yes\n" : "");
        passed &= i == u->plan.primary || rehearse_at(u, &f->hosts[i], b->p);
    }
    strbuf_reset(b);
    return passed && !interrupted;
}

/* ---- The steps ---- */

static bool link_replica(struct upgrade *u, struct init_host *h)
{
    char facts[INIT_PATH_MAX];
    (void)snprintf(facts, sizeof facts, "checkpoint %s\nreplica %s\n",
                   primary_of(u)->machine.checkpoint, h->host);
    return run_step(u, h, "stop", facts) && run_step(u, primary_of(u), "link", facts);
}

static bool copy_replica(struct upgrade *u, struct init_host *h)
{
    if (strcmp(h->machine.stage, "emptied") != 0 && !rehearse_at(u, h, "keep yes\n"))
        return false;
    h->server = (struct init_server){0};
    if (!run_step(u, h, "empty", "") || !cli_init_daemon_await_copies(u->in) ||
        !run_step(u, h, "look", ""))
        return false;
    return h->server.running || cli_rebuild_node(&u->in->cli, h->node, "      ") == CLI_OK;
}

static bool is_still_held(struct upgrade *u)
{
    return cli_upgrade_ask(u->in, &u->request) &&
           (u->request.held || cli_init_fail("another command has ended the hold"));
}

static bool release(struct upgrade *u)
{
    if (!cli_upgrade_hold(u->in, false))
        return false;
    if (u->held_at)
        printf("      writes were held for %.1f s\n",
               (double)(clock_now(clock_real()) - u->held_at) / USEC_PER_SEC);
    return true;
}

static bool apply_at(struct upgrade *u, enum upgrade_step_kind kind, struct init_host *h)
{
    switch ((unsigned)kind) {
    case UPGRADE_STEP_HOLD:
        u->held_at = clock_now(clock_real());
        return cli_upgrade_hold(u->in, true);
    case UPGRADE_STEP_LINK:
        return link_replica(u, h);
    case UPGRADE_STEP_START_PRIMARY:
        return is_still_held(u) && run_step(u, h, upgrade_plan_rule(kind)->action, "");
    case UPGRADE_STEP_ADOPT:
        return is_still_held(u) && cli_upgrade_adopt(u->in, primary_of(u));
    case UPGRADE_STEP_RELEASE:
        return release(u);
    case UPGRADE_STEP_COPY:
        return copy_replica(u, h);
    default:
        return run_step(u, h, upgrade_plan_rule(kind)->action, u->request.held ? "held yes\n" : "");
    }
}

static bool apply_step(struct upgrade *u, struct upgrade_step step)
{
    struct init_facts *f = &u->in->facts;
    const int first = u->plan.primary + upgrade_plan_rule(step.kind)->primary_is_last;
    for (int k = 0; k < f->n_servers; k++) {
        const int i = (first + k) % f->n_servers;
        if ((step.hosts >> i & 1) && !apply_at(u, step.kind, &f->hosts[i]))
            return false;
    }
    return step.hosts || apply_at(u, step.kind, NULL);
}

/* Runs the plan's steps. Returns the rule of the step that has failed, or NULL. */
static const struct upgrade_step_rule *apply_steps(struct upgrade *u, struct strbuf *b)
{
    for (int i = 0; i < u->plan.n; i++) {
        const struct upgrade_step step = u->plan.steps[i];
        const struct upgrade_step_rule *rule = upgrade_plan_rule(step.kind);
        handle_interrupts(rule->interrupt == UPGRADE_INTERRUPT_GOES_BACK ? on_interrupt
                          : rule->interrupt == UPGRADE_INTERRUPT_IGNORED ? SIG_IGN
                                                                         : SIG_DFL);
        if (interrupted && u->plan.course == UPGRADE_ANEW)
            return rule;
        strbuf_reset(b);
        upgrade_plan_title(&u->in->facts, step, b);
        cli_text_printf(stdout, "%s[%d/%d] %s\n", i ? "" : "\n", i + 1, u->plan.n, b->p);
        if (!apply_step(u, step))
            return rule;
    }
    return NULL;
}

/* A replica that is lost must not keep the writes waiting, and the daemon starts one that stays stopped. */
static bool go_back(struct upgrade *u)
{
    struct init_facts *f = &u->in->facts;
    handle_interrupts(SIG_IGN);
    puts("Going back to the old version.");
    if (!cli_upgrade_ask(u->in, &u->request) || !apply_at(u, UPGRADE_STEP_BACK, primary_of(u)))
        return false;
    for (int i = 0; i < f->n_servers; i++)
        if (u->plan.linked >> i & 1)
            (void)apply_at(u, UPGRADE_STEP_BACK, &f->hosts[i]);
    return release(u);
}

static int end_rehearsal(struct upgrade *u, const char *result, int exit_code)
{
    handle_interrupts(SIG_IGN);
    for (int i = 0; u->plan.course == UPGRADE_ANEW && i < u->in->facts.n_servers; i++)
        (void)run_step(u, &u->in->facts.hosts[i], "forget", "");
    fprintf(stderr, "%s\n", result);
    return exit_code;
}

static int apply_plan(struct upgrade *u, struct strbuf *b)
{
    const struct upgrade_plan *p = &u->plan;
    const struct upgrade_step_rule *failed = apply_steps(u, b);
    if (failed && failed->failure == UPGRADE_FAILURE_GOES_BACK && p->course == UPGRADE_ANEW &&
        go_back(u))
        return end_rehearsal(u, "The old version serves again, with all commits.", CLI_USAGE);
    if (failed) {
        fprintf(stderr, "%sCorrect that, and run the same command again.\n",
                failed->failure == UPGRADE_FAILURE_ENDS ? "" : "WRITES MAY STILL WAIT. ");
        return CLI_USAGE;
    }
    if (p->course == UPGRADE_BACK) {
        fputs("The old version serves again, with all commits. Run the command again to upgrade.\n",
              stderr);
        return CLI_USAGE;
    }
    struct init_host *spare = p->spare ? &u->in->facts.hosts[__builtin_ctz(p->spare)] : NULL;
    if (spare && !run_step(u, spare, "forget", "keep yes\n"))
        return CLI_USAGE;
    printf("\nDone.%s\n",
           p->course == UPGRADE_FINISH ? "" : " Take a new base backup: the old ones end here.");
    if (spare)
        cli_text_printf(
            stdout, "%s serves nothing until you finish the upgrade: tanist postgres upgrade %u\n",
            spare->node, (unsigned)u->request.version);
    return CLI_OK;
}

int cli_upgrade_run(struct cli_init *in, struct strbuf *b)
{
    static const char unchanged[] = "Nothing was changed.";
    struct upgrade u = {.in = in};
    BUG_ON(in->cli.n_args < 1);
    if (!read_arguments(&u))
        return CLI_USAGE;
    if (!list_servers(in) || !make_plan(&u, b)) {
        fprintf(stderr, "%s\n", unchanged);
        return CLI_REFUSED;
    }
    handle_interrupts(on_interrupt);
    if (u.plan.course == UPGRADE_ANEW && !rehearse(&u, b))
        return end_rehearsal(&u, unchanged, CLI_REFUSED);
    upgrade_plan_report(&in->facts, &u.plan, u.losses, b);
    cli_text_printf(stdout, "%s", b->p);
    if (in->cli.dry_run || u.plan.n == 0)
        return end_rehearsal(&u, unchanged, CLI_OK);
    if (!cli_ask_user(&in->cli, "this plan", "\nGo on?") || interrupted)
        return end_rehearsal(&u, unchanged, CLI_REFUSED);
    return apply_plan(&u, b);
}
