#include "init_report.h"

#include <string.h>

#include "replication/base/bug.h"
#include "init_files.h"
#include "init_settings.h"

#define INDENT "      "

static void add_indented(const struct init_facts *f,
                         void (*write)(const struct init_facts *, struct strbuf *),
                         struct strbuf *b)
{
    char text[INIT_FILES_TEXT_MAX];
    struct strbuf lines;
    strbuf_init(&lines, text, sizeof text);
    write(f, &lines);
    for (const char *p = text + strspn(text, "\n"); *p; p += strspn(p, "\n")) {
        const size_t n = strcspn(p, "\n");
        if (*p != '#')
            strbuf_addf(b, INDENT "%.*s\n", (int)n, p);
        p += n;
    }
}

/* Hosts mostly lack the same settings, so each is shown once. */
static void add_settings(const struct init_facts *f, struct strbuf *b)
{
    const char *shown = b->p + b->n;
    for (int i = 0; i < f->n_hosts; i++) {
        const struct init_settings missing = init_settings_missing(f, &f->hosts[i]);
        for (const struct init_setting *s = missing.all; s < missing.all + missing.n; s++)
            if (!strstr(shown, s->purpose))
                strbuf_addf(b, INDENT "%s = '%s', so that %s\n", s->name, s->value, s->purpose);
    }
}

static void add_step(const struct init_facts *f, struct init_step step, struct strbuf *b)
{
    init_plan_title(f, step, b);
    if (step.kind == INIT_STEP_PASSWORD)
        strbuf_addf(b, " in %s/pgpass", f->folder);
    else if (step.kind == INIT_STEP_ROLE)
        strbuf_adds(b, f->hosts[0].server.superuser ? ", a superuser" : ", a member of pg_monitor");
    else if (step.kind == INIT_STEP_CONF)
        strbuf_addf(b, " to %s%s", f->file == INIT_FILE_NONE ? "" : "the end of ", f->path);
    else if (step.kind == INIT_STEP_COPY)
        strbuf_addf(b, " (about %llu MB)", (unsigned long long)f->hosts[0].server.size_kb / 1024);
    strbuf_addc(b, '\n');
    if (step.kind == INIT_STEP_HBA)
        add_indented(f, init_files_hba, b);
    else if (step.kind == INIT_STEP_SETTINGS)
        add_settings(f, b);
    else if (step.kind == INIT_STEP_CONF)
        add_indented(f, init_files_conf, b);
    else if (step.kind == INIT_STEP_COORDINATION)
        add_indented(f, init_files_coordination, b);
}

static void add_unnamed_replicas(const struct init_facts *f, const char *list, struct strbuf *b)
{
    for (const char *p = list; *p; p += strspn(p, " ")) {
        const struct slice address = {p, strcspn(p, " ")};
        bool named = false;
        for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
            named |= h->server.in_recovery && slice_eq(address, h->address);
        if (!named)
            strbuf_addf(b,
                        "A replica streams from the address %.*s. tanist uses it only if you name "
                        "its host too.\n",
                        (int)address.n, p);
        p += address.n;
    }
}

static void add_findings(const struct init_facts *f, struct strbuf *b)
{
    const struct init_host *primary = init_facts_primary(f);
    const char *manager = init_facts_manager(f);
    bool has_replica = false;
    BUG_ON(!primary);
    strbuf_addf(b, "Found PostgreSQL %u:\n", (unsigned)primary->server.major);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        const char *role = h->server.in_recovery ? "replica" : "primary";
        strbuf_addf(b, "  %-4s %s port %u: %s%s\n", h->node, h->host, h->port,
                    init_facts_in_cluster(f, h) ? role : "empty", h->machine.here ? " (here)" : "");
        has_replica |= h->server.in_recovery;
    }
    if (primary->server.superuser)
        add_unnamed_replicas(f, primary->server.replicas, b);
    else if (!*primary->server.manager)
        strbuf_adds(b, "This user is no superuser. If the servers are your own, log in as one.\n");
    if (manager)
        strbuf_addf(b, "Failovers are left to %s, and tanist follows them.\n", manager);
    else if (f->n_hosts == 1)
        strbuf_adds(
            b, "One server cannot fail over. To add replicas, run init again with more hosts.\n");
    else if (f->file == INIT_FILE_NONE && has_replica)
        strbuf_adds(b,
                    "tanist will do the failovers. No other program may promote these servers.\n");
    if (!manager && f->n_hosts > 1 && !f->hosts[1].listed && primary->server.synchronous)
        strbuf_adds(b, "tanist will replace the primary's synchronous_standby_names.\n");
}

void init_report_plan(const struct init_facts *f, const struct init_plan *p, struct strbuf *b)
{
    add_findings(f, b);
    strbuf_adds(b, p->n ? "\nPlan:\n" : p->incomplete ? "" : "\nNothing to do.\n");
    for (int i = 0; i < p->n; i++) {
        strbuf_addf(b, "%2d. ", i + 1);
        add_step(f, p->steps[i], b);
    }
}

static void add_server_tasks(const struct init_facts *f, struct strbuf *b)
{
    const char *manager = init_facts_manager(f);
    bool admitted = true;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        admitted &= h->admits;
        if (init_settings_missing(f, h).restart)
            strbuf_addf(b,
                        "  * Restart %s%s for its new settings. On Debian:\n" INDENT
                        "sudo systemctl restart postgresql\n",
                        h->node, h->server.in_recovery ? "" : ", after its replicas,");
    }
    if (f->hosts[0].server.superuser && (!admitted || f->file == INIT_FILE_NONE || *f->clients)) {
        strbuf_addf(b, "  * See that pg_hba.conf of each server allows these logins%s%s:\n",
                    manager ? ", by the configuration of " : "", manager ? manager : "");
        add_indented(f, init_files_hba, b);
    }
    if (f->file != INIT_FILE_NONE)
        return;
    if (manager && strcmp(manager, "Patroni") == 0)
        strbuf_addf(b,
                    "  * Set patroni of each node in %s, so that writes stop before a promotion.\n",
                    f->path);
    if (!manager && f->n_hosts > 1)
        strbuf_adds(b, "  * Set node_command, so that a failed server comes back by itself "
                       "(doc/failover.md).\n");
}

void init_report_remaining(const struct init_facts *f, const struct init_plan *p, struct strbuf *b)
{
    char text[INIT_FILES_TEXT_MAX];
    struct strbuf tasks;
    strbuf_init(&tasks, text, sizeof text);
    if (!init_facts_owns_machines(f))
        add_server_tasks(f, &tasks);
    if (f->daemon == INIT_DAEMON_NONE && !f->local.machine.service) {
        strbuf_addf(&tasks, "  * Start tanist%s:\n" INDENT "tanist serve -c ",
                    p->incomplete ? ", and run init again for the other hosts" : "");
        init_files_shell_word(f->path, &tasks);
        strbuf_addc(&tasks, '\n');
    }
    if (tasks.n)
        strbuf_addf(b, "\nLeft for you:\n%s", text);
}
