/* How `tanist init` works on a host: by the program hooks/setup, or by the administrator's connection. */
#include "cli_init.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/setup/core/init_address.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/setup/core/init_links.h"
#include "proxy/setup/core/init_needs.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_conn.h"
#include "proxy/cli/cli_text.h"

enum { LINE_BYTES = 2048, NOT_STARTED = 127 };

bool cli_init_fail(const char *fmt, ...)
{
    char text[LINE_BYTES];
    struct strbuf b;
    va_list ap;
    strbuf_init(&b, text, sizeof text);
    va_start(ap, fmt);
    strbuf_vaddf(&b, fmt, ap);
    va_end(ap);
    fprintf(stderr, "tanist: %s\n", text);
    return false;
}

static bool child_succeeds(pid_t pid)
{
    int status = 0;
    if (pid < 0)
        return cli_init_fail("cannot start a process: %s", strerror(errno));
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return false;
    return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

[[noreturn]] static void exit_unstarted(const char *program)
{
    dprintf(STDERR_FILENO, "cannot run %s: %s\n", program, strerror(errno));
    _exit(NOT_STARTED);
}

/* ---- hooks/setup ---- */

static void export_text(const char *name, const char *value)
{
    BUG_ON(setenv(name, value, 1) != 0);
}

static void export_number(const char *name, uint64_t value)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)value);
    export_text(name, value ? text : "");
}

/* Exports one text of each host that stays; `member` is its offset in struct init_host. The list for a
 * host leaves out the hosts of another etcd. */
static void export_list(const struct init_facts *f, const struct init_host *to, const char *name,
                        size_t member)
{
    char text[INIT_HOSTS_MAX * INIT_VALUE_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof text);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (!init_facts_departs(f, h) &&
            (to == &f->local || strcmp(to->etcd_site, h->etcd_site) == 0))
            strbuf_addf(&b, "%s%s", b.n ? " " : "", (const char *)h + member);
    export_text(name, text);
}

static void export_flag(const char *name, bool value)
{
    export_text(name, value ? "yes" : "");
}

/* A host that belongs to the cluster already has done without the files that it lacks. */
static const char *files_for(const struct init_facts *f, const struct init_host *h)
{
    if (!init_facts_grows(f) || h == &f->local || h->machine.here || !init_facts_owns_machines(f))
        return "";
    if (init_needs_member(f, h) && !init_facts_lists(h->machine.done, "member"))
        return init_host_text(&f->local, INIT_TEXT_MEMBER_FILES);
    if (h->port && h->fate == INIT_FATE_JOINS && (!h->listed || init_needs_copy(f, h)))
        return init_host_text(&f->local, INIT_TEXT_SERVER_FILES);
    return "";
}

static void export_protection(const struct init_facts *f, const struct init_host *h)
{
    char sources[INIT_HOSTS_MAX * (INIT_PATH_MAX + 2 * INIT_NAME_MAX)];
    const struct init_host *primary = f->n_hosts > 0 ? init_facts_primary(f) : NULL;
    const bool copies = primary && init_needs_copy(f, h);
    struct strbuf b;
    strbuf_init(&b, sources, sizeof sources);
    init_links_ssh_sources(f, &b);
    export_text("TANIST_SSH_FROM", sources);
    export_flag("TANIST_SSH_SHELL", f->own_hooks);
    export_text("TANIST_NAMED_CA", f->ca);
    export_text("TANIST_ROOTS_FILE", f->roots);
    export_flag("TANIST_ANY_NAME", f->any_name);
    export_text("TANIST_PRIMARY_CERT", copies ? primary->machine.certificate_file : "");
    export_text("TANIST_PRIMARY_KEY", copies ? primary->machine.key_file : "");
    export_flag("TANIST_RUNS_TANIST", h->runs_tanist);
    export_flag("TANIST_OWN_KEYS", f->command != INIT_SET_UP);
    export_text("TANIST_FILES", files_for(f, h));
}

static void export_address(const struct init_facts *f)
{
    char peers[INIT_HOSTS_MAX * INIT_NAME_MAX];
    struct strbuf b;
    strbuf_init(&b, peers, sizeof peers);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (init_address_concerns(f, h))
            strbuf_addf(&b, "%s%s", b.n ? " " : "", h->address);
    export_text("TANIST_VIRTUAL", f->virtual_address);
    export_text("TANIST_PEERS", peers);
    export_number("TANIST_LISTEN_PORT", f->listen_port);
}

static void export_facts(const struct cli_init *in, const struct init_host *h)
{
    const struct init_facts *f = &in->facts;
    export_text("TANIST_HBA", init_host_text(h, INIT_TEXT_NEW_RULES));
    export_text("TANIST_HOST", h->name);
    export_text("TANIST_LOGIN", h->machine.login);
    export_text("TANIST_NODE_HOST", h->host);
    export_text("TANIST_ADDRESS", h->address);
    export_number("TANIST_PORT", h->port);
    export_text("TANIST_CONF_FILE", f->path);
    export_text("TANIST_OWNER", in->owner);
    export_text("TANIST_PROGRAM", in->program);
    export_text("TANIST_STATE_DIR", in->conf ? in->conf->tanist.state_dir : "");
    export_text("TANIST_NAME", f->cluster);
    export_list(f, h, "TANIST_HOSTS", offsetof(struct init_host, name));
    export_list(f, h, "TANIST_ADDRESSES", offsetof(struct init_host, address));
    export_number("TANIST_MAJOR", f->hosts[0].server.major);
    export_text("TANIST_CLUSTER", f->hosts[0].machine.cluster);
    export_protection(f, h);
    export_address(f);
}

static const char *value_behind(const char *line, const char *prefix)
{
    return slice_starts(slice_of(line), prefix) ? line + strlen(prefix) : NULL;
}

void cli_init_append(struct init_host *h, enum init_text kind, const char *text)
{
    char *joined = NULL;
    BUG_ON(asprintf(&joined, "%s%s", init_host_text(h, kind), text) < 0);
    free(h->texts[kind]);
    h->texts[kind] = joined;
}

static FILE *open_answer(struct cli_init *in, size_t *size)
{
    free(in->answer);
    FILE *answer = open_memstream(&in->answer, size);
    BUG_ON(!answer);
    return answer;
}

static void take_line(struct init_host *h, const char *line, FILE *answer)
{
    const char *place = *h->host ? h->host : "this machine", *value;
    init_host_take(h, line);
    if ((value = value_behind(line, "tanist: text="))) {
        fprintf(answer, "%s\n", value);
    } else if ((value = value_behind(line, "tanist: problem="))) {
        cli_init_append(h, INIT_TEXT_PROBLEMS, value);
        cli_init_append(h, INIT_TEXT_PROBLEMS, "\n");
    } else if ((value = value_behind(line, "tanist: warning="))) {
        fprintf(stderr, "warning: %s: %s\n", place, value);
    } else if ((value = value_behind(line, "tanist: todo="))) {
        cli_text_printf(stdout, "    Left for you, on %s:\n      %s\n", place, value);
    }
}

/* Takes the facts, and prints what is meant for the user. Free text explains only a failure. */
static void read_report(struct cli_init *in, FILE *output, struct init_host *h, bool failed,
                        char error[LINE_BYTES])
{
    char *line = NULL;
    size_t size = 0, answer_size = 0;
    FILE *answer = open_answer(in, &answer_size);
    const bool rewound = fseek(output, 0, SEEK_SET) == 0;
    while (rewound && getline(&line, &size, output) > 0) {
        line[strcspn(line, "\n")] = '\0';
        const char *value = value_behind(line, "tanist: error=");
        take_line(h, line, answer);
        if (value && !*error)
            (void)str_copy(error, LINE_BYTES, value);
        else if (failed && !value_behind(line, "tanist: "))
            fprintf(stderr, "%s\n", line);
    }
    free(line);
    BUG_ON(fclose(answer) != 0);
}

struct action_run {
    const char *action;
    pid_t pid;
    /* NULL: the action has not started, and `error` has errno. */
    FILE *output;
    int error;
};

/* Unlike the daemon's hooks, the program stays in our process group, so that ssh can ask at the
 * terminal and Ctrl-C ends both. It writes to a file, because a server that it starts could keep a
 * pipe open. */
static struct action_run start_action(const struct cli_init *in, const struct init_host *h,
                                      const char *action, const char *text)
{
    char program[INIT_PATH_MAX + 8];
    const int fd = memfd_create("setup", MFD_CLOEXEC);
    FILE *output = fd < 0 ? NULL : fdopen(fd, "a+");
    if (!output)
        return (struct action_run){.action = action, .error = errno};
    (void)snprintf(program, sizeof program, "%s/setup", in->facts.hooks);
    const pid_t pid = fork();
    if (pid == 0) {
        export_facts(in, h);
        export_text("TANIST_ACTION", action);
        export_text("TANIST_TEXT", text);
        if (dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO) >= 0 &&
            dup2(fd, STDOUT_FILENO) >= 0 && dup2(fd, STDERR_FILENO) >= 0)
            execl(program, program, (char *)NULL);
        exit_unstarted(program);
    }
    return (struct action_run){.action = action, .pid = pid, .output = output};
}

static bool finish_action(struct cli_init *in, struct init_host *h, struct action_run run,
                          struct strbuf *why)
{
    char error[LINE_BYTES] = "";
    if (!run.output) {
        strbuf_addf(why, "cannot make a temporary file: %s", strerror(run.error));
        return false;
    }
    const bool done = child_succeeds(run.pid);
    read_report(in, run.output, h, !done, error);
    (void)fclose(run.output);
    if (done)
        return true;
    if (!*error)
        (void)snprintf(error, sizeof error, "the action %s of %s/setup failed", run.action,
                       in->facts.hooks);
    if (!strstr(error, h->name))
        strbuf_addf(why, "%s: ", h->name);
    strbuf_adds(why, error);
    return false;
}

bool cli_init_action(struct cli_init *in, struct init_host *h, const char *action, const char *text)
{
    char why[LINE_BYTES];
    struct strbuf b;
    strbuf_init(&b, why, sizeof why);
    return finish_action(in, h, start_action(in, h, action, text), &b) || cli_init_fail("%s", why);
}

bool cli_init_action_at_once(struct cli_init *in, struct init_host *const *hosts, int n,
                             const char *action, int most)
{
    struct action_run runs[INIT_HOSTS_MAX];
    bool done = true;
    BUG_ON(n > INIT_HOSTS_MAX || most < 1);
    for (int i = 0, started = 0; i < n; i++) {
        char why[LINE_BYTES];
        struct strbuf b;
        for (; started < n && started < i + most; started++)
            runs[started] = start_action(in, hosts[started], action, "");
        strbuf_init(&b, why, sizeof why);
        if (!finish_action(in, hosts[i], runs[i], &b))
            done = cli_init_fail("%s", why);
    }
    return done;
}

void cli_init_look_at(struct cli_init *in, struct init_host *h)
{
    struct strbuf b;
    strbuf_init(&b, h->failure, sizeof h->failure);
    if (finish_action(in, h, start_action(in, h, "look", ""), &b))
        cli_init_append(h, INIT_TEXT_CONF, in->answer);
}

/* ---- Connections ---- */

bool cli_init_sql(struct cli_init *in, struct init_host *h, const char *sql)
{
    struct table *rows = NULL;
    struct err e = {0};
    BUG_ON(h == &in->facts.local);
    if (!in->facts.sql_only)
        return cli_init_action(in, h, "sql", sql);
    if (cli_conn_query(in->admin[h - in->facts.hosts], sql, CLI_CHANGE_TIMEOUT_S, &rows, &e) != 0)
        return cli_init_fail("%s: %s", h->host, e.text);
    size_t size = 0;
    FILE *answer = open_answer(in, &size);
    for (int row = 0; rows && row < table_n_rows(rows); row++)
        if (table_get(rows, row, 0))
            take_line(h, table_get(rows, row, 0), answer);
    BUG_ON(fclose(answer) != 0);
    table_free(rows);
    return true;
}

int cli_init_try_login(const struct cli_init *in, const struct init_host *h, struct err *e)
{
    char monitor[INIT_FILES_TEXT_MAX];
    struct strbuf b;
    struct cli_conn *conn = NULL;
    strbuf_init(&b, monitor, sizeof monitor);
    init_files_monitor(&in->facts, &b);
    const struct cli_conn_login login = {.conninfo = monitor, .host = h->host, .port = h->port};
    const int rc = cli_conn_open_login(&login, CLI_INIT_LOGIN_TIMEOUT_S, &conn, e);
    cli_conn_close(conn);
    return rc;
}

bool cli_init_check(const struct cli_init *in)
{
    const pid_t pid = fork();
    if (pid == 0) {
        execl(in->program, in->program, "check", "--live", "-c", in->facts.path, (char *)NULL);
        exit_unstarted(in->program);
    }
    return child_succeeds(pid) || cli_init_fail("the check has found the errors above");
}
