#include "init_plan.h"

#include "replication/base/bug.h"
#include "init_settings.h"

/* Each of these returns whether a step is needed at h. */

static bool needs_password(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return f->password == INIT_PASSWORD_NONE;
}

static bool needs_role(const struct init_facts *f, const struct init_host *h)
{
    return h == init_facts_primary(f) && !h->server.has_role;
}

static bool needs_hba(const struct init_facts *f, const struct init_host *h)
{
    return init_facts_owns_machines(f) && init_facts_in_cluster(f, h);
}

static bool needs_settings(const struct init_facts *f, const struct init_host *h)
{
    return init_settings_missing(f, h).n > 0;
}

static bool needs_replica_restart(const struct init_facts *f, const struct init_host *h)
{
    return !f->sql_only && h->server.in_recovery && init_settings_missing(f, h).restart;
}

static bool needs_primary_restart(const struct init_facts *f, const struct init_host *h)
{
    return !f->sql_only && !h->server.in_recovery && init_settings_missing(f, h).restart;
}

static bool needs_certificate(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return f->file == INIT_FILE_NONE;
}

static bool needs_ssh(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return init_facts_owns_machines(f) && f->n_hosts > 1;
}

static bool needs_copy(const struct init_facts *f, const struct init_host *h)
{
    return !init_facts_in_cluster(f, h);
}

/* A host is listed only after it was prepared, but it may have been installed anew since. */
static bool needs_vacating(const struct init_facts *f, const struct init_host *h)
{
    const bool prepared =
        h->listed && !h->server.running && init_facts_lists(h->machine.done, "access");
    return needs_copy(f, h) && !prepared;
}

static bool needs_conf(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    for (int i = 0; i < f->n_hosts; i++)
        if (!f->hosts[i].listed)
            return true;
    return false;
}

static bool needs_start(const struct init_facts *f, const struct init_host *h)
{
    return f->daemon == INIT_DAEMON_NONE && h->machine.service;
}

static bool needs_reload(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return f->daemon == INIT_DAEMON_RUNS;
}

static bool needs_etcd(const struct init_facts *f, const struct init_host *h)
{
    (void)h;
    return f->members && f->file != INIT_FILE_MEMBER;
}

static bool needs_joining(const struct init_facts *f, const struct init_host *h)
{
    const bool starts_as_member = f->file == INIT_FILE_MEMBER && needs_start(f, h);
    return f->members && f->daemon != INIT_DAEMON_MEMBER && !starts_as_member;
}

static bool needs_member(const struct init_facts *f, const struct init_host *h)
{
    return f->members && !h->machine.here;
}

enum place { ON_THIS_MACHINE = 1, ON_HOSTS };

static const struct step_rule {
    enum place place;
    bool (*needed)(const struct init_facts *f, const struct init_host *h);
    const char *action, *title;
} rules[INIT_STEP_NR] = {
    [INIT_STEP_PASSWORD] = {ON_THIS_MACHINE, needs_password, NULL,
                            "store a random password for the role tanist"},
    [INIT_STEP_ROLE] = {ON_HOSTS, needs_role, NULL, "create the role tanist"},
    [INIT_STEP_HBA] = {ON_HOSTS, needs_hba, "hba", "add missing lines to pg_hba.conf"},
    [INIT_STEP_SETTINGS] = {ON_HOSTS, needs_settings, NULL, "change settings with ALTER SYSTEM"},
    [INIT_STEP_RESTART_REPLICA] = {ON_HOSTS, needs_replica_restart, "restart",
                                   "restart the replica"},
    [INIT_STEP_RESTART_PRIMARY] = {ON_HOSTS, needs_primary_restart, "restart",
                                   "RESTART THE PRIMARY, which ends its sessions"},
    [INIT_STEP_CERTIFICATE] = {ON_THIS_MACHINE, needs_certificate, "certificate",
                               "make a self-signed certificate"},
    [INIT_STEP_KEY] = {ON_THIS_MACHINE, needs_ssh, "key", "make an ssh key for tanist"},
    [INIT_STEP_VACATE] = {ON_HOSTS, needs_vacating, "vacate",
                          "prepare for a copy, and stop the unused server"},
    [INIT_STEP_ACCESS] = {ON_HOSTS, needs_ssh, "access",
                          "let tanist log in as postgres, and start the server after a reboot"},
    [INIT_STEP_CONF] = {ON_THIS_MACHINE, needs_conf, NULL, "write the configuration"},
    [INIT_STEP_START] = {ON_THIS_MACHINE, needs_start, "start", "start tanist with it"},
    [INIT_STEP_RELOAD] = {ON_THIS_MACHINE, needs_reload, NULL, "reload tanist"},
    [INIT_STEP_COPY] = {ON_HOSTS, needs_copy, NULL, "copy the primary and its configuration"},
    [INIT_STEP_ETCD] = {ON_HOSTS, needs_etcd, "etcd", "set up etcd, with certificates of its own"},
    [INIT_STEP_COORDINATION] = {ON_THIS_MACHINE, needs_etcd, NULL, "add etcd to the configuration"},
    [INIT_STEP_JOIN] = {ON_THIS_MACHINE, needs_joining, NULL,
                        "restart tanist; clients with TLS must reconnect"},
    [INIT_STEP_MEMBER] = {ON_HOSTS, needs_member, "member",
                          "start a tanist with this configuration, password and keys"},
};

static bool is_missing(const struct step_rule *r, const struct init_facts *f,
                       const struct init_host *h)
{
    return r->needed(f, h) && !(r->action && init_facts_lists(h->machine.done, r->action));
}

struct init_plan init_plan_make(const struct init_facts *f)
{
    struct init_plan p = {0};
    BUG_ON(!init_facts_primary(f) || f->n_hosts > INIT_HOSTS_MAX);
    for (enum init_step_kind kind = 0; kind < INIT_STEP_NR; kind++) {
        const struct step_rule *r = &rules[kind];
        struct init_step step = {.kind = kind};
        for (int i = 0; i < f->n_hosts && r->place == ON_HOSTS; i++)
            step.hosts |= (unsigned)is_missing(r, f, &f->hosts[i]) << i;
        if (r->place == ON_HOSTS ? !step.hosts : !is_missing(r, f, &f->local))
            continue;
        if (kind > INIT_STEP_START && f->daemon == INIT_DAEMON_NONE && !f->local.machine.service)
            p.incomplete = true;
        else
            p.steps[p.n++] = step;
    }
    return p;
}

const struct init_step *init_plan_find(const struct init_plan *p, enum init_step_kind kind)
{
    for (int i = 0; i < p->n; i++)
        if (p->steps[i].kind == kind)
            return &p->steps[i];
    return NULL;
}

const char *init_plan_action(enum init_step_kind kind)
{
    BUG_ON(kind >= INIT_STEP_NR);
    return rules[kind].action;
}

void init_plan_title(const struct init_facts *f, struct init_step step, struct strbuf *b)
{
    BUG_ON(step.kind >= INIT_STEP_NR || step.hosts >> f->n_hosts);
    for (int i = 0; i < f->n_hosts; i++)
        if (step.hosts >> i & 1)
            strbuf_addf(b, "%s%s", f->hosts[i].node, step.hosts >> (i + 1) ? ", " : "");
    strbuf_addf(b, "%s: %s", step.hosts ? "" : "here", rules[step.kind].title);
}
