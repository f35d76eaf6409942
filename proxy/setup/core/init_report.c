#include "init_report.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "init_address.h"
#include "init_conf.h"
#include "init_files.h"
#include "init_hba.h"
#include "init_links.h"
#include "init_needs.h"
#include "init_rule.h"
#include "init_settings.h"
#include "init_sites.h"

#define INDENT "      "

/* Leaves out comments, empty lines, and the lines that b has behind `shown`, unless that is NULL. */
static void add_indented(const char *text, const char *shown, struct strbuf *b)
{
    char line[2 * INIT_PATH_MAX];
    for (const char *p = text + strspn(text, "\n"); *p; p += strspn(p, "\n")) {
        const size_t n = strcspn(p, "\n");
        (void)snprintf(line, sizeof line, INDENT "%.*s\n", (int)n, p);
        if (*p != '#' && !(shown && strstr(shown, line)))
            strbuf_addf(b, INDENT "%.*s\n", (int)n, p);
        p += n;
    }
}

static void add_new_rules(const struct init_host *h, const char *shown, struct strbuf *b)
{
    char text[INIT_FILES_TEXT_MAX];
    struct strbuf line;
    const char *list = init_host_text(h, INIT_TEXT_NEW_RULES);
    for (struct init_rule r; init_rule_next(&list, &r);) {
        strbuf_init(&line, text, sizeof text);
        init_rule_format(&r, &line);
        add_indented(text, shown, b);
    }
}

/* Hosts mostly get the same lines, so each is shown once. */
static void add_lines_of(const struct init_facts *f, enum init_step_kind kind,
                         const struct init_host *h, const char *shown, struct strbuf *b)
{
    char text[INIT_FILES_TEXT_MAX];
    struct strbuf lines;
    strbuf_init(&lines, text, sizeof text);
    if (kind == INIT_STEP_HBA)
        add_new_rules(h, shown, b);
    else if (kind == INIT_STEP_FILES)
        add_indented(init_host_text(h, INIT_TEXT_NEW_FILES), shown, b);
    else if (kind == INIT_STEP_HBA_REMOVE)
        add_indented(init_host_text(h, INIT_TEXT_OLD_LINES), shown, b);
    else if (kind == INIT_STEP_CONF && f->file == INIT_FILE_NONE)
        init_files_conf(f, &lines);
    else if (kind == INIT_STEP_CONF || kind == INIT_STEP_CONF_OTHERS)
        init_conf_difference(h, &lines);
    else if (kind == INIT_STEP_COORDINATION)
        init_files_coordination(f, &lines);
    add_indented(text, shown, b);
}

/* Hosts mostly lack the same settings, so each is shown once. */
static void add_settings(const struct init_facts *f, struct strbuf *b)
{
    const char *shown = b->p + b->n;
    for (int i = 0; i < f->n_servers; i++) {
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
        strbuf_addf(b, " to %s", f->path);
    else if (step.kind == INIT_STEP_RESTRICT && !f->own_hooks)
        strbuf_adds(b, ", and to tanist's own commands");
    else if (step.kind == INIT_STEP_NODES_AUTHORITY && *f->ca)
        strbuf_addf(b, ", and add %s to it", f->ca);
    else if (step.kind == INIT_STEP_COPY)
        strbuf_addf(b, " (about %llu MB)", (unsigned long long)f->hosts[0].server.size_kb / 1024);
    strbuf_addc(b, '\n');
    const char *shown = b->p + b->n;
    if (step.kind == INIT_STEP_SETTINGS)
        add_settings(f, b);
    else if (!step.hosts)
        add_lines_of(f, step.kind, &f->local, f->file == INIT_FILE_MEMBER ? b->p : NULL, b);
    for (int i = 0; i < f->n_hosts; i++)
        if (step.hosts >> i & 1)
            add_lines_of(f, step.kind, &f->hosts[i], shown, b);
}

static void add_unnamed_replicas(const struct init_facts *f, const char *list, struct strbuf *b)
{
    for (const char *p = list; *p; p += strspn(p, " ")) {
        const struct slice address = {p, strcspn(p, " ")};
        bool named = false;
        for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++)
            named |= h->server.in_recovery && slice_eq(address, h->address);
        if (!named)
            strbuf_addf(b,
                        "A replica streams from the address %.*s. tanist uses it only if you name "
                        "its host too.\n",
                        (int)address.n, p);
        p += address.n;
    }
}

static const char *role_of(const struct init_facts *f, const struct init_host *h)
{
    if (*h->failure)
        return h->machine.away ? "no answer" : h->failure;
    if (!h->port)
        return h->runs_etcd && f->command != INIT_PUSH ? "witness" : "member";
    if (strcmp(h->machine.data, "outdated") == 0)
        return "former replica";
    if (!init_facts_in_cluster(f, h))
        return strcmp(h->machine.data, "used") == 0 ? "another cluster" : "empty";
    return !h->server.running ? "stopped" : h->server.in_recovery ? "replica" : "primary";
}

static void add_hosts(const struct init_facts *f, struct strbuf *b)
{
    if (f->command == INIT_PUSH)
        strbuf_adds(b, "Found:\n");
    else
        strbuf_addf(b, "Found PostgreSQL %u:\n", (unsigned)f->hosts[0].server.major);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        strbuf_addf(b, "  %-4s %s", strcmp(h->node, h->host) == 0 && !h->port ? "" : h->node,
                    h->host);
        if (h->port)
            strbuf_addf(b, " port %u", h->port);
        if (init_sites_exist(f))
            strbuf_addf(b, ", site %s", init_sites_name(f, h->site));
        strbuf_addf(b, ": %s%s\n", role_of(f, h), h->machine.here ? " (here)" : "");
    }
}

static void add_findings(const struct init_facts *f, struct strbuf *b)
{
    const struct init_host *primary = init_facts_primary(f);
    const char *manager = init_facts_manager(f);
    bool has_replica = false;
    BUG_ON(!primary);
    for (int i = 0; i < f->n_servers; i++)
        has_replica |= f->hosts[i].server.in_recovery;
    if (primary->server.superuser)
        add_unnamed_replicas(f, primary->server.replicas, b);
    else if (!*primary->server.manager)
        strbuf_adds(b, "This user is no superuser. If the servers are your own, log in as one.\n");
    if (!primary->server.superuser && f->file == INIT_FILE_NONE)
        strbuf_adds(b, "It cannot read pg_hba.conf, so init writes auth_hba = off: whoever reaches "
                       "tanist may try a\npassword, and the servers see only this machine's "
                       "address. Limit the clients by a firewall.\n");
    if (manager)
        strbuf_addf(b, "Failovers are left to %s, and tanist follows them.\n", manager);
    else if (f->n_servers == 1)
        strbuf_adds(
            b, "One server cannot fail over. To add replicas, run init again with more hosts.\n");
    else if (f->file == INIT_FILE_NONE && has_replica)
        strbuf_adds(b,
                    "tanist will do the failovers. No other program may promote these servers.\n");
    if (!manager && f->n_servers > 1 && !f->hosts[1].listed && primary->server.synchronous)
        strbuf_adds(
            b, "tanist will replace the primary's synchronous_standby_names only by a list as "
               "strict.\n"
               "Otherwise it starts no failover, and tanist status says which lines to write.\n");
}

/* Breaks the paragraphs of `explain` into lines. */
static void add_wrapped(const struct init_facts *f,
                        void (*explain)(const struct init_facts *, struct strbuf *),
                        struct strbuf *b)
{
    enum { WIDTH = 100 };
    char *line = b->p + b->n, *space = NULL;
    explain(f, b);
    for (char *p = line; *p; p++) {
        if (*p == ' ' || *p == '\n')
            space = p;
        if (space && (*p == '\n' || p - line >= WIDTH)) {
            *space = '\n';
            line = space + 1;
            space = NULL;
        }
    }
}

static void add_site_warnings(const struct init_facts *f, const char *site, struct strbuf *b)
{
    enum { ETCD_SAFE = 3 };
    const char *name = init_sites_name(f, site);
    const int nodes = init_sites_nodes(f, site), members = init_sites_etcd_members(f, site);
    if (nodes == 0)
        return;
    if (nodes <= f->quorum)
        strbuf_addf(b,
                    "Warning: site %s needs %d nodes for its quorum. With %d, a move is refused, "
                    "and a takeover leaves its commits unprotected.\n",
                    name, f->quorum + 1, nodes);
    if (members > 0 && members < ETCD_SAFE)
        strbuf_addf(
            b,
            "Warning: the etcd of site %s survives the loss of no host. Give the site %d hosts;\n"
            "a --witness counts too.\n",
            name, ETCD_SAFE);
    else if (members == 0 && *site && strcmp(site, f->site) == 0)
        strbuf_addf(b, "Warning: site %s gets no %s (doc/sites.md).\n", name,
                    f->foreign_etcd ? "etcd. A takeover needs one, in a section [site]"
                                    : "tanist. A takeover needs one outside of the lost site");
}

static void add_library_warning(const struct init_host *h, const char *versions, struct strbuf *b)
{
    if (*versions)
        strbuf_addf(
            b,
            "Warning: %s has %s.\n"
            "It will serve no reads of databases whose collations come from that library, "
            "and\nits promotion needs a reindex. Use the same system (doc/os-upgrade.md).\n",
            h->node, versions);
}

/* Appends a library's version on this host and on the primary. Appends nothing if they are equal,
 * or if one is unknown. */
static void add_versions(const char *library, const char *own, const char *of_primary,
                         struct strbuf *b)
{
    if (*own && *of_primary && strcmp(own, of_primary) != 0)
        strbuf_addf(b, "%s %s, and the primary %s %s", library, own, library, of_primary);
}

static void add_collation_warnings(const struct init_host *primary, const struct init_host *h,
                                   struct strbuf *b)
{
    char text[4 * INIT_NAME_MAX];
    struct strbuf versions;
    add_library_warning(h, h->machine.other_libc, b);
    add_library_warning(h, h->machine.other_icu, b);
    strbuf_init(&versions, text, sizeof text);
    add_versions("libc", h->server.libc, primary->server.libc, &versions);
    add_library_warning(h, text, b);
    strbuf_reset(&versions);
    add_versions("ICU", h->server.icu, primary->server.icu, &versions);
    if (versions.n == 0)
        add_versions("ICU", h->server.icu_tailored, primary->server.icu_tailored, &versions);
    add_library_warning(h, text, b);
}

static void add_copy_warnings(const struct init_facts *f, const struct init_host *h,
                              struct strbuf *b)
{
    const char *own = h->machine.data_directory,
               *original = init_facts_primary(f)->machine.data_directory;
    if (strcmp(h->machine.data, "outdated") == 0)
        strbuf_addf(b, "Warning: the copy REPLACES the former replica in %s of %s.\n", own,
                    h->node);
    if (*own && *original && strcmp(own, original) != 0)
        strbuf_addf(b,
                    "Warning: %s gets its copy in %s, but the primary's data is in %s.\n"
                    "Adapt the backup's configuration there, or first make the cluster with "
                    "pg_createcluster -d.\n",
                    h->node, own, original);
}

void init_report_plan(const struct init_facts *f, const struct init_plan *p, struct strbuf *b)
{
    add_hosts(f, b);
    if (f->command == INIT_SET_UP)
        add_findings(f, b);
    strbuf_adds(b, p->n ? "\nPlan:\n" : p->incomplete ? "" : "\nNothing to do.\n");
    for (int i = 0; i < p->n; i++) {
        strbuf_addf(b, "%2d. ", i + 1);
        add_step(f, p->steps[i], b);
    }
    if (p->n && init_facts_grows(f) && f->hosts[0].server.superuser)
        add_wrapped(f, init_hba_explain, b);
    if (init_facts_grows(f))
        add_wrapped(f, init_links_explain, b);
    if (p->n && init_facts_grows(f))
        add_wrapped(f, init_address_explain, b);
    for (int i = 0; i < f->n_servers && init_facts_grows(f); i++)
        if (init_needs_copy(f, &f->hosts[i]))
            add_copy_warnings(f, &f->hosts[i], b);
    for (int i = 0; i < f->n_servers && init_facts_grows(f) && init_facts_primary(f); i++)
        add_collation_warnings(init_facts_primary(f), &f->hosts[i], b);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (f->command != INIT_UNDO && init_sites_exist(f) && init_sites_is_first(f, h))
            add_site_warnings(f, h->site, b);
    for (int i = 0; i < f->n_servers && f->command == INIT_UNDO; i++)
        if (*f->hosts[i].failure)
            strbuf_addf(b,
                        "Warning: make sure that %s is off. If it is only cut off, it may be the "
                        "primary.\n",
                        f->hosts[i].node);
    if (f->command == INIT_UNDO)
        strbuf_addf(b, "Warning: port %u closes. Move the applications to port %u of %s first.\n",
                    f->listen_port, init_facts_primary(f)->port, init_facts_primary(f)->host);
}

static void add_server_tasks(const struct init_facts *f, struct strbuf *b)
{
    const char *manager = init_facts_manager(f);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++) {
        if (init_settings_missing(f, h).restart)
            strbuf_addf(b,
                        "  * Restart %s%s for its new settings. On Debian:\n" INDENT
                        "sudo systemctl restart postgresql\n",
                        h->node, h->server.in_recovery ? "" : ", after its replicas,");
    }
    if (*init_host_text(init_facts_primary(f), INIT_TEXT_NEW_RULES)) {
        strbuf_addf(b, "  * See that pg_hba.conf of each server allows these logins%s%s:\n",
                    manager ? ", by the configuration of " : "", manager ? manager : "");
        add_new_rules(init_facts_primary(f), NULL, b);
    }
    if (f->file != INIT_FILE_NONE)
        return;
    if (manager && strcmp(manager, "Patroni") == 0)
        strbuf_addf(b,
                    "  * Set patroni of each node in %s, so that writes stop before a promotion.\n",
                    f->path);
    if (!f->hosts[0].server.superuser && f->n_servers > 1)
        strbuf_addf(
            b,
            "  * The service offers no WAL stream, so a busy primary serves most reads. If "
            "readers may miss\n"
            "    commits that bypass this tanist, turn on consistency_scope = local in %s.\n",
            f->path);
    if (!manager && f->n_servers > 1)
        strbuf_adds(b, "  * Set node_command, so that a failed server comes back by itself "
                       "(doc/failover.md).\n");
}

static void add_certificate_task(const struct init_facts *f, const struct init_plan *p,
                                 struct strbuf *b)
{
    const struct init_machine *m = &init_facts_primary(f)->machine;
    if (init_plan_find(p, INIT_STEP_SERVER_CERTIFICATE))
        strbuf_addf(
            b,
            "  * tanist shows the server's certificate, for %s. Clients that verify it keep\n"
            "    their authority, but sslmode=verify-full accepts no other name. For more names, "
            "and at each\n"
            "    renewal, replace server.crt and server.key in %s on each host with a tanist.\n",
            m->certificate, f->folder);
    else if (init_plan_find(p, INIT_STEP_CERTIFICATE) && f->hosts[0].server.ssl)
        strbuf_addf(
            b,
            "  * Give clients that verify the certificate %s/server.crt as their sslrootcert,\n"
            "    or replace that file and server.key by your own.\n",
            f->folder);
    else if (init_plan_find(p, INIT_STEP_MEMBER) && f->command != INIT_SET_UP &&
             f->local.machine.own_certificate)
        strbuf_addf(b,
                    "  * A new tanist gets a self-signed certificate, unless its host has one. If "
                    "clients verify\n"
                    "    it, replace server.crt and server.key in %s there.\n",
                    f->folder);
}

static void add_address_task(const struct init_facts *f, struct strbuf *b)
{
    bool lacks = false;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        lacks |= init_address_concerns(f, h) && h->machine.certificate_lacks_address;
    if (lacks)
        strbuf_addf(b,
                    "  * tanist's certificate does not name %s, which sslmode=verify-full needs. "
                    "Replace it\n    by your own, or a self-signed one with: sudo tanist keys "
                    "renew --all\n",
                    f->virtual_address);
}

static void add_host_tasks(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    if (*h->failure && f->command == INIT_PUSH)
        strbuf_addf(b, "  * Run this command again when %s is back.\n", h->node);
    else if (*h->failure)
        strbuf_addf(b, "  * Erase %s, or keep it off: it still has tanist's keys.\n%s", h->host,
                    f->command == INIT_UNDO
                        ? ""
                        : "    To make those useless, run: sudo tanist keys renew\n");
    else if (init_facts_departs(f, h) && init_facts_in_cluster(f, h) &&
             !init_needs_slots_dropped(f, h))
        strbuf_addf(b, "  * Remove %s on %s when you no longer need it.\n",
                    h->machine.data_directory, h->host);
    if (*f->virtual_address)
        return;
    if (h->runs_tanist && h->fate == INIT_FATE_LEAVES)
        strbuf_addf(b, "  * Take %s out of the connection strings and load balancers.\n", h->host);
    else if (h->runs_tanist && !h->listed && f->file == INIT_FILE_MEMBER)
        strbuf_addf(b, "  * Add %s to the connection strings or load balancers.\n", h->host);
}

static void add_cluster_tasks(const struct init_facts *f, struct strbuf *b)
{
    if (f->command == INIT_PUSH && f->own_hooks &&
        strstr(init_host_text(&f->local, INIT_TEXT_CONF), INIT_FILES_MARK))
        strbuf_adds(b, "  * If a new hook logs in with tanist's ssh key, run tanist init again. "
                       "That lets the key run it.\n");
    if (f->command == INIT_REMOVE && !init_sites_exist(f) && init_sites_etcd_members(f, "") == 2)
        strbuf_adds(b, "  * Add a host or a witness. With two members of etcd, there is no "
                       "failover after the loss of one.\n");
    if (f->command == INIT_UNDO && f->n_servers > 1)
        strbuf_adds(b, "  * listen_addresses and the settings for replicas stay in "
                       "postgresql.auto.conf. Take back those\n"
                       "    that you do not want with ALTER SYSTEM RESET.\n");
}

void init_report_remaining(const struct init_facts *f, const struct init_plan *p, struct strbuf *b)
{
    char text[INIT_FILES_TEXT_MAX];
    struct strbuf tasks;
    strbuf_init(&tasks, text, sizeof text);
    if (init_facts_grows(f) && !init_facts_owns_machines(f))
        add_server_tasks(f, &tasks);
    if (init_facts_grows(f))
        add_certificate_task(f, p, &tasks);
    if (f->command == INIT_SET_UP)
        add_address_task(f, &tasks);
    for (int i = 0; i < f->n_hosts; i++)
        add_host_tasks(f, &f->hosts[i], &tasks);
    add_cluster_tasks(f, &tasks);
    if (init_facts_grows(f) && f->daemon == INIT_DAEMON_NONE && !f->local.machine.service) {
        strbuf_addf(&tasks, "  * Start tanist%s:\n" INDENT "tanist serve -c ",
                    p->incomplete ? ", and run init again for the other hosts" : "");
        init_files_shell_word(f->path, &tasks);
        strbuf_addc(&tasks, '\n');
    }
    if (tasks.n)
        strbuf_addf(b, "\nLeft for you:\n%s", text);
}

void init_report_done(const struct init_facts *f, struct strbuf *b)
{
    const struct init_host *primary = init_facts_primary(f);
    strbuf_adds(b, "\nDone.");
    if (f->command == INIT_SET_UP)
        strbuf_addf(b, " Applications connect to port %u of %s.", f->listen_port,
                    *f->virtual_address ? f->virtual_address
                    : f->members        ? "any of the hosts"
                                        : "this machine");
    else if (f->command == INIT_UNDO)
        strbuf_addf(b, " Applications connect to port %u of %s.", primary->port, primary->host);
    strbuf_addc(b, '\n');
}
