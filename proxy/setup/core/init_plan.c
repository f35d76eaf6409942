#include "init_plan.h"

#include "replication/base/bug.h"
#include "init_address.h"
#include "init_links.h"
#include "init_needs.h"

enum place { HERE = 1, SERVERS, REACHED_HOSTS, ALL_HOSTS };

/* Sets of enum init_command. */
enum {
    GROW = 1 << INIT_SET_UP | 1 << INIT_ADD | 1 << INIT_REPLACE,
    LEAVE = 1 << INIT_REPLACE | 1 << INIT_REMOVE,
    UNDO = 1 << INIT_UNDO,
    PUSH = 1 << INIT_PUSH
};

/* clang-format off */
static const struct step_rule {
    unsigned commands;
    enum place place;
    bool (*needed)(const struct init_facts *f, const struct init_host *h);
    const char *action, *title;
} rules[INIT_STEP_NR] = {
    [INIT_STEP_PASSWORD] = {GROW, HERE, init_needs_password, NULL,
        "store a random password for the role tanist"},
    [INIT_STEP_ROLE] = {GROW, SERVERS, init_needs_role, NULL,
        "create the role tanist"},
    [INIT_STEP_GRANT] = {GROW, SERVERS, init_needs_grants, NULL,
        "let the role tanist read the rules of pg_hba.conf"},
    [INIT_STEP_HBA] = {GROW, SERVERS, init_needs_hba, "hba",
        "add lines to pg_hba.conf"},
    [INIT_STEP_SETTINGS] = {GROW, SERVERS, init_needs_settings, NULL,
        "change settings with ALTER SYSTEM"},
    [INIT_STEP_RESTART_REPLICA] = {GROW, SERVERS, init_needs_replica_restart, "restart",
        "restart the replica"},
    [INIT_STEP_RESTART_PRIMARY] = {GROW, SERVERS, init_needs_primary_restart, "restart",
        "RESTART THE PRIMARY, which ends its sessions"},
    [INIT_STEP_ROLL] = {GROW, HERE, init_needs_roll, NULL,
        "restart all servers in turn, as tanist roll does"},
    [INIT_STEP_CERTIFICATE] = {GROW, HERE, init_needs_certificate, "certificate",
        "make a self-signed certificate"},
    [INIT_STEP_SERVER_CERTIFICATE] = {GROW, SERVERS, init_needs_server_certificate, "borrow",
        "give tanist a copy of the server's certificate and key"},
    [INIT_STEP_KEY] = {GROW, HERE, init_needs_ssh, "key",
        "make an ssh key for tanist"},
    [INIT_STEP_VACATE] = {GROW, SERVERS, init_needs_vacating, "vacate",
        "prepare for a copy, and stop the unused server"},
    [INIT_STEP_FILES] = {GROW, REACHED_HOSTS, init_needs_files, "files",
        "copy files that the configuration names"},
    [INIT_STEP_NODES_AUTHORITY] = {GROW, HERE, init_needs_nodes_authority, "nodes_found",
        "set up the authority nodes-ca, by which the hosts verify the servers"},
    [INIT_STEP_NODES_SHARE] = {GROW, REACHED_HOSTS, init_needs_nodes_share, "nodes_share",
        "share nodes-ca; only a host with a tanist gets its key"},
    [INIT_STEP_ISSUE] = {GROW, SERVERS, init_links_issues, "issue",
        "turn TLS on in the server, with a key of its own and a certificate of nodes-ca"},
    [INIT_STEP_STREAM] = {GROW, SERVERS, init_needs_verified_stream, "stream",
        "let the replica verify the primary"},
    [INIT_STEP_ACCESS] = {GROW, SERVERS, init_needs_ssh, "access",
        "let tanist log in as postgres, and start the server after a reboot"},
    [INIT_STEP_HOST_KEYS] = {GROW, REACHED_HOSTS, init_needs_host_keys, "trust",
        "give tanist the ssh keys of all hosts"},
    [INIT_STEP_NEW_AUTHORITY] = {GROW, HERE, init_needs_new_authority, "found",
        "make another authority for etcd, because this machine lacks the first one's key"},
    [INIT_STEP_AUTHORITY] = {GROW | LEAVE, REACHED_HOSTS, init_needs_authority, "authority",
        "share etcd's authority and its key; etcd may restart"},
    [INIT_STEP_SWITCHOVER] = {LEAVE, REACHED_HOSTS, init_needs_switchover, NULL,
        "make another node the primary"},
    [INIT_STEP_DRAIN] = {LEAVE, ALL_HOSTS, init_needs_drain, NULL,
        "drain the node"},
    [INIT_STEP_PURGE] = {LEAVE | UNDO, REACHED_HOSTS, init_needs_purge, "purge",
        "STOP TANIST, and remove its password and keys"},
    [INIT_STEP_STOP_HERE] = {LEAVE | UNDO, HERE, init_needs_purge_here, "stop",
        "STOP TANIST"},
    [INIT_STEP_RESET] = {UNDO, REACHED_HOSTS, init_needs_reset, "reset",
        "reset tanist's settings, so that no commit waits for a replica"},
    [INIT_STEP_DROP_ROLE] = {UNDO, REACHED_HOSTS, init_needs_role_dropped, NULL,
        "drop the role tanist"},
    [INIT_STEP_HALT] = {LEAVE | UNDO, REACHED_HOSTS, init_needs_halt, "halt",
        "STOP THE REPLICA; its data stays"},
    [INIT_STEP_DROP_SLOTS] = {UNDO, REACHED_HOSTS, init_needs_slots_dropped, "slots",
        "drop tanist's replication slots, and start the server at boot again"},
    [INIT_STEP_ETCD_REMOVE] = {GROW | LEAVE, ALL_HOSTS, init_needs_etcd_removed, NULL,
        "remove it from etcd's members"},
    [INIT_STEP_ETCD_ERASE] = {GROW | LEAVE | UNDO, REACHED_HOSTS, init_needs_etcd_erased, "erase",
        "stop etcd, and remove its data and keys"},
    [INIT_STEP_REVOKE] = {LEAVE | UNDO, REACHED_HOSTS, init_needs_revoking, "revoke",
        "end tanist's login as postgres, and remove the sudo rule"},
    [INIT_STEP_HBA_REMOVE] = {LEAVE | UNDO, REACHED_HOSTS, init_needs_hba_removed, "unhba",
        "remove lines from pg_hba.conf"},
    [INIT_STEP_RESTRICT] = {GROW | LEAVE, SERVERS, init_needs_restricting, "restrict",
        "limit tanist's ssh key to the cluster's hosts"},
    [INIT_STEP_ETCD_ADD] = {GROW, REACHED_HOSTS, init_needs_etcd_added, NULL,
        "add it to etcd's members"},
    [INIT_STEP_SITE_ETCD] = {GROW, REACHED_HOSTS, init_needs_site_etcd, NULL,
        "set up a new etcd for the site"},
    [INIT_STEP_FORGET] = {LEAVE, ALL_HOSTS, init_needs_forgetting, NULL,
        "let the other members forget its tanist"},
    [INIT_STEP_CONF_OTHERS] = {GROW | LEAVE | PUSH, REACHED_HOSTS, init_needs_member_conf, "conf",
        "change the configuration, and reload tanist"},
    [INIT_STEP_CONF] = {GROW | LEAVE, HERE, init_needs_conf, NULL,
        "write the configuration"},
    [INIT_STEP_START] = {GROW, HERE, init_needs_start, "start",
        "start tanist with it"},
    [INIT_STEP_RELOAD] = {GROW | LEAVE | PUSH, HERE, init_needs_reload, NULL,
        "reload tanist"},
    [INIT_STEP_COPY] = {GROW, SERVERS, init_needs_copy, NULL,
        "copy the primary and its configuration"},
    [INIT_STEP_ETCD] = {GROW, REACHED_HOSTS, init_needs_etcd, "etcd",
        "set up etcd, with certificates of its own"},
    [INIT_STEP_COORDINATION] = {GROW, HERE, init_needs_etcd, NULL,
        "add etcd to the configuration"},
    [INIT_STEP_JOIN] = {GROW, HERE, init_needs_joining, NULL,
        "restart tanist; clients with TLS must reconnect"},
    [INIT_STEP_MEMBER] = {GROW, REACHED_HOSTS, init_needs_member, "member",
        "start a tanist with this configuration, password and keys"},
    [INIT_STEP_ADDRESS_CHANGE] = {GROW | LEAVE, REACHED_HOSTS, init_address_needs_change, "address",
        "bring keepalived up to date"},
    [INIT_STEP_ADDRESS] = {GROW | LEAVE, REACHED_HOSTS, init_address_needs_start, "address",
        "set up keepalived, which keeps the virtual address with a member that serves"},
    [INIT_STEP_PURGE_HERE] = {LEAVE | UNDO, HERE, init_needs_purge_here, "purge",
        "remove tanist's password and keys"},
};
/* clang-format on */

static bool is_missing(const struct step_rule *r, const struct init_facts *f,
                       const struct init_host *h)
{
    return r->needed(f, h) && !(r->action && init_facts_lists(h->machine.done, r->action));
}

static unsigned hosts_that_miss(const struct step_rule *r, const struct init_facts *f)
{
    unsigned hosts = 0;
    for (int i = 0; i < (r->place == SERVERS ? f->n_servers : f->n_hosts); i++)
        if ((r->place == ALL_HOSTS || !*f->hosts[i].failure) && is_missing(r, f, &f->hosts[i]))
            hosts |= 1U << i;
    return hosts;
}

/* These steps would disturb clients, or take back what the operator has changed since init. */
static bool needs_new_host(enum init_step_kind kind)
{
    return kind == INIT_STEP_SETTINGS || kind == INIT_STEP_RESTART_REPLICA ||
           kind == INIT_STEP_RESTART_PRIMARY || kind == INIT_STEP_ROLL ||
           kind == INIT_STEP_VACATE || kind == INIT_STEP_COPY;
}

struct init_plan init_plan_make(const struct init_facts *f)
{
    const bool lacks_daemon =
        init_facts_grows(f) && f->daemon == INIT_DAEMON_NONE && !f->local.machine.service;
    struct init_plan p = {0};
    BUG_ON(f->n_hosts > INIT_HOSTS_MAX);
    BUG_ON(f->command != INIT_PUSH && !init_facts_primary(f));
    for (enum init_step_kind kind = 0; kind < INIT_STEP_NR; kind++) {
        const struct step_rule *r = &rules[kind];
        if (!(r->commands >> f->command & 1) || (f->completes && needs_new_host(kind)))
            continue;
        const struct init_step step = {kind, r->place == HERE ? 0 : hosts_that_miss(r, f)};
        if (r->place == HERE ? !is_missing(r, f, &f->local) : !step.hosts)
            continue;
        if (kind > INIT_STEP_START && lacks_daemon)
            p.incomplete = true;
        else
            p.steps[p.n++] = step;
    }
    for (int i = 0; i < f->n_hosts; i++)
        p.incomplete |= f->command == INIT_PUSH && *f->hosts[i].failure;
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
