#include "init_refusal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "init_address.h"
#include "init_hba.h"
#include "init_links.h"
#include "init_needs.h"
#include "init_sites.h"

enum { MAJOR_MIN = 13, MEMBERS_MIN = 3, MEMBERS_MAX = 9 };
/* Older versions of etcd lack learners, and have their HTTP interface at another path. */
enum { ETCD_MAJOR_MIN = 3, ETCD_MINOR_MIN = 4 };

/* Each check appends at most one reason. All but check_first_host() and check_reached() rely on a
 * primary, unless the command needs none. */

static void check_first_host(const struct init_facts *f, struct strbuf *why)
{
    const struct init_host *h = &f->hosts[0];
    if (*h->failure)
        return;
    if (!h->server.running)
        strbuf_addf(why,
                    "no PostgreSQL server runs on port %u of %s. Start the primary, or name it as "
                    "HOST:PORT",
                    h->port, h->host);
    else if (h->server.major < MAJOR_MIN)
        strbuf_addf(why, "%s has major version %u of PostgreSQL. Upgrade it to %d or later",
                    h->host, (unsigned)h->server.major, MAJOR_MIN);
    else if (!init_facts_primary(f) && f->command != INIT_SET_UP)
        strbuf_adds(why, "none of the hosts that answer has the primary. See tanist status");
    else if (!init_facts_primary(f) || (h->server.in_recovery && !h->listed))
        strbuf_addf(why, "%s is a replica. Name the primary first", h->host);
}

static void check_own_files(const struct init_facts *f, struct strbuf *why)
{
    const struct init_host *h = &f->hosts[0];
    if (f->file == INIT_FILE_FOREIGN)
        strbuf_addf(why, "%s was not written by init. Move it away, or name a new file with -c",
                    f->path);
    else if (h->server.has_role && f->password != INIT_PASSWORD_STORED)
        strbuf_addf(why,
                    "the role tanist exists on %s, but %s/pgpass %s. Write the line "
                    "*:*:*:tanist:PASSWORD into that file, or drop the role",
                    h->host, f->folder,
                    f->password == INIT_PASSWORD_WRONG ? "has a wrong password for it"
                                                       : "does not have its password");
    else if (!h->server.has_role && !h->server.superuser && !h->server.creates_roles)
        strbuf_addf(
            why,
            "this user may not create roles on %s. Name the administrator in the connection string",
            h->host);
}

static void check_options(const struct init_facts *f, struct strbuf *why)
{
    const char *manager = init_facts_manager(f);
    int most = 0;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (init_sites_etcd_members(f, h->etcd_site) > most)
            most = init_sites_etcd_members(f, h->etcd_site);
    if (*f->clients && !f->hosts[0].server.superuser)
        strbuf_adds(why, "--clients needs pg_hba.conf, which only a superuser may read. Leave it "
                         "out, and limit the clients by a firewall");
    else if (*f->ca && f->sql_only)
        strbuf_adds(why,
                    "--ca must read the servers' certificates on their hosts. Name the authority "
                    "as sslrootcert in the connection string, with sslmode=verify-full");
    else if (*f->ca && f->links >= INIT_LINKS_OWN)
        strbuf_addf(why, "%s has its own settings for TLS to the servers. Leave out --ca", f->path);
    else if (*f->site && manager)
        strbuf_addf(why, "the servers belong to %s. Leave out --site", manager);
    else if (f->members && manager)
        strbuf_addf(why,
                    "tanists that follow %s need no etcd. Leave out --members, and copy %s to the "
                    "other machines",
                    manager, f->folder);
    else if (f->members && f->sql_only)
        strbuf_adds(why, "--members must log in to the machines. Name the primary by its host, not "
                         "by a connection string");
    else if (most > MEMBERS_MAX ||
             (init_needs_etcd(f, &f->local) && init_sites_etcd_members(f, "") < MEMBERS_MIN))
        strbuf_addf(why,
                    "--members needs %d to %d hosts, so that etcd survives the loss of one. A "
                    "--witness counts too",
                    MEMBERS_MIN, MEMBERS_MAX);
}

static void check_place(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    bool twice = false;
    /* Two endpoints of a service may lead to one server. */
    for (const struct init_host *other = f->hosts; other < h; other++)
        twice |= (other->port == h->port || (other->runs_etcd && h->runs_etcd)) &&
                 (init_facts_manager(f) ? strcmp(other->host, h->host)
                                        : strcmp(other->address, h->address)) == 0;
    if (twice)
        strbuf_addf(why, "%s is named twice", h->host);
    else if (h->fate != INIT_FATE_JOINS)
        return;
    else if (*f->site && strcmp(h->site, init_sites_named(f)) != 0)
        strbuf_addf(why, "%s belongs to site %s. Leave it out, or remove it first", h->host,
                    init_sites_name(f, h->site));
    else if (!*f->site && init_sites_exist(f) && !h->listed && f->command != INIT_REPLACE)
        strbuf_addf(why,
                    "the cluster has several sites. Name that of %s with tanist host add --site",
                    h->host);
}

static void check_major(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    char wanted[INIT_NAME_MAX];
    (void)snprintf(wanted, sizeof wanted, "%u", (unsigned)f->hosts[0].server.major);
    if (h->server.major && h->server.major != f->hosts[0].server.major)
        strbuf_addf(why,
                    "%s has major version %u of PostgreSQL on port %u, and the primary has %s. "
                    "Install version %s there, on that port",
                    h->host, (unsigned)h->server.major, h->port, wanted, wanted);
    else if (!h->server.major && !init_facts_lists(h->machine.installed, wanted))
        strbuf_addf(why,
                    "%s lacks the primary's major version of PostgreSQL. Install it there: apt "
                    "install postgresql-%s",
                    h->host, wanted);
}

static void check_replica(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    if (!init_facts_in_cluster(f, h) || h == init_facts_primary(f))
        return;
    if (h->protected && !h->server.in_recovery)
        strbuf_addf(why,
                    "%s may have commits that the primary lacks. See tanist status, and run "
                    "tanist site rejoin or tanist rebuild first",
                    h->node);
    else if (!h->server.running)
        strbuf_addf(why,
                    "%s has data of this cluster, but its server does not run. Start it as a "
                    "replica, or move %s away",
                    h->host, h->machine.data_directory);
    else if (!h->server.in_recovery && !init_facts_manager(f))
        strbuf_addf(why,
                    "%s has data of this cluster, and runs as a second primary. Make it a replica, "
                    "or leave it out",
                    h->host);
}

/* Without a file of its own, the shipped node_command finds only Debian's clusters. */
static void check_layout(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    if (init_facts_owns_machines(f) && f->n_servers > 1 && init_facts_in_cluster(f, h) &&
        !*h->machine.cluster)
        strbuf_addf(why,
                    "the server on %s is not one of Debian's clusters. Name the primary by a "
                    "connection string, and set node_command yourself (doc/failover.md)",
                    h->host);
}

static void check_empty_host(const struct init_facts *f, const struct init_host *h,
                             struct strbuf *why)
{
    const uint64_t size_kb = f->hosts[0].server.size_kb;
    const char *manager = init_facts_manager(f);
    if (init_facts_in_cluster(f, h))
        return;
    if (h->fate != INIT_FATE_JOINS)
        strbuf_addf(why, "%s has no data of this cluster. Run tanist host replace %s first",
                    h->host, h->node);
    else if (manager)
        strbuf_addf(why, "%s is no replica of this cluster. Let %s make it one, or leave it out",
                    h->host, manager);
    else if (f->sql_only)
        strbuf_addf(why,
                    "%s has data of another cluster. To make replicas of empty hosts, name the "
                    "primary by its host, not by a connection string",
                    h->host);
    else if (!init_facts_lists("none unused outdated", h->machine.data))
        strbuf_addf(why,
                    "%s has data of another cluster in %s. Name another host, or stop that server "
                    "and move its data away",
                    h->host, h->machine.data_directory);
    /* A listed node may hold a part of its copy already. */
    else if (!h->listed && h->machine.free_kb && h->machine.free_kb < size_kb)
        strbuf_addf(why,
                    "%s has %llu MB free, and a copy of the primary needs %llu MB. Make room there",
                    h->host, (unsigned long long)h->machine.free_kb / 1024,
                    (unsigned long long)size_kb / 1024);
}

static void check_member(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    const struct init_machine *m = &h->machine;
    if (!h->runs_tanist || init_facts_departs(f, h))
        return;
    if (!m->tanist && !m->here)
        strbuf_addf(why, "tanist is not installed on %s. Install its package there", h->host);
    else if (m->here || init_facts_is_other_member(h))
        return;
    else if (f->command == INIT_PUSH)
        strbuf_addf(why, "%s on %s is not that of a member. Run tanist host add %s", f->path,
                    h->host, h->host);
    else if (init_needs_member(f, h) && !init_facts_lists("none packaged", m->conf))
        strbuf_addf(why, "%s on %s was not written by init for this cluster. Move it away", f->path,
                    h->host);
}

/* Returns true if etcd has at least the minimum version. Returns false for a text that does not
 * begin with MAJOR.MINOR. */
static bool is_recent_etcd(const char *version)
{
    char *end = NULL;
    const unsigned long major = strtoul(version, &end, 10);
    return *end == '.' &&
           (major > ETCD_MAJOR_MIN ||
            (major == ETCD_MAJOR_MIN && strtoul(end + 1, NULL, 10) >= ETCD_MINOR_MIN));
}

static void check_etcd(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    const struct init_machine *m = &h->machine;
    if (!h->runs_etcd || h->fate == INIT_FATE_LEAVES)
        return;
    if (!init_needs_etcd(f, h) && !init_needs_etcd_added(f, h) && !init_needs_site_etcd(f, h)) {
        if (!init_facts_lists(m->done, "etcd"))
            strbuf_addf(why,
                        "etcd does not run on %s. Start it there, or run tanist host replace %s",
                        h->host, h->node);
    } else if (strcmp(m->etcd, "none") == 0) {
        strbuf_addf(why, "etcd is not installed on %s. Install it there: apt install etcd-server",
                    h->host);
    } else if (!init_facts_lists("unused ours", m->etcd)) {
        strbuf_addf(why,
                    "etcd on %s is in use already. Name another host, or name that etcd in "
                    "[coordination] of %s (doc/members.md)",
                    h->host, f->path);
    } else if (!is_recent_etcd(m->etcd_version)) {
        strbuf_addf(why, "%s has etcd %s. Install version %d.%d or later there", h->host,
                    *m->etcd_version ? m->etcd_version : "of an unknown version", ETCD_MAJOR_MIN,
                    ETCD_MINOR_MIN);
    }
}

/* ---- Hosts that leave, or do not answer ---- */

static void check_reached(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    /* A member that is remembered with the old file could leave the others without a leader. */
    const bool may_be_away = f->command == INIT_UNDO || (f->command == INIT_PUSH && !*h->member);
    if (!*h->failure ||
        (!h->answers && (h->fate == INIT_FATE_LEAVES || (may_be_away && h->machine.away))))
        return;
    strbuf_adds(why, h->failure);
    if (f->command == INIT_PUSH && h->machine.away && !h->answers)
        strbuf_addf(why, ". To go on without it, run tanist forget %s", h->member);
    else if (h->listed && h->machine.away && !h->answers)
        strbuf_addf(why,
                    ". If it is gone for good, run tanist host remove %s, or name a new host "
                    "behind tanist host replace %s",
                    h->node, h->node);
}

static void check_leaving(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    if (h->fate == INIT_FATE_LEAVES && f->command == INIT_REPLACE &&
        (h->answers || h->machine.here))
        strbuf_addf(
            why,
            "%s still works. Run tanist host add for the new host, and then tanist host remove %s",
            h->node, h->node);
    else if (init_facts_departs(f, h) && init_facts_in_cluster(f, h) && h->server.running &&
             !h->server.in_recovery && h != init_facts_primary(f))
        strbuf_addf(
            why, "%s and %s both run as a primary. Stop the one that tanist status does not name",
            init_facts_primary(f)->node, h->node);
}

static void check_remainder(const struct init_facts *f, struct strbuf *why)
{
    const char *manager = init_facts_manager(f);
    const char *site = init_facts_primary(f)->site;
    const int nodes = init_sites_nodes(f, site);
    int running = 0;
    bool stops_server = false, shrinks = false;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        if (!init_sites_is_active(f, h))
            continue;
        running += h->fate != INIT_FATE_LEAVES && h->server.running && init_facts_in_cluster(f, h);
        shrinks |= h->fate == INIT_FATE_LEAVES;
        stops_server |= h->fate == INIT_FATE_LEAVES && h->server.running;
    }
    if (manager && f->command != INIT_SET_UP && f->command != INIT_ADD)
        strbuf_addf(why, "the servers belong to %s. Change them there, and then edit %s", manager,
                    f->path);
    else if (init_sites_is_replaced(f, site) || (init_sites_exist(f) && nodes == 0))
        strbuf_addf(why, "site %s has the primary. Run tanist site move first",
                    init_sites_name(f, site));
    else if (f->command == INIT_REMOVE && shrinks && (nodes < 2 || (stops_server && running < 2)))
        strbuf_addf(why, "no replica would be left%s. Add or start one first, or run tanist undo",
                    init_sites_exist(f) ? " at the primary's site" : "");
    else if (f->command == INIT_REMOVE && f->daemon == INIT_DAEMON_NONE &&
             !init_facts_departs_here(f))
        strbuf_adds(why, "tanist does not run on this machine. Start it, or use another member");
}

static bool loses_etcd(const struct init_facts *f, const char *site)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (init_sites_in_etcd(h, site) && h->etcd_listed)
            return init_sites_etcd_members(f, site) == 0 || init_sites_gets_etcd(f, site);
    return false;
}

static bool may_have_active_etcd(const struct init_facts *f, const char *site)
{
    const char *active = init_facts_lists(f->standby_zones, f->active_etcd) ? f->active_etcd : "";
    return !*f->active_etcd || strcmp(active, site) == 0;
}

/* A node that was given its zone by hand may belong to the etcd of another site. */
static bool shares_etcd(const struct init_facts *f, const char *site)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->runs_etcd && init_sites_in_etcd(h, site) != (strcmp(h->site, site) == 0))
            return true;
    return false;
}

static void check_site(const struct init_facts *f, const char *site, struct strbuf *why)
{
    const char *name = init_sites_name(f, site);
    const int nodes = init_sites_nodes(f, site), members = init_sites_etcd_members(f, site);
    if (!*site && (nodes == 0 || (members == 0 && loses_etcd(f, site))))
        strbuf_addf(why,
                    "site %s is in no standby zone, so the cluster cannot do without it. If it "
                    "is lost, name new hosts behind tanist host replace --site %s",
                    name, name);
    else if (init_sites_is_replaced(f, site) && shares_etcd(f, site))
        strbuf_addf(why, "site %s shares an etcd with another site. Replace its hosts one by one",
                    name);
    else if (nodes == 0 && members > 0)
        strbuf_addf(why, "site %s would have a witness, but no node. Name its other hosts too",
                    name);
    else if (loses_etcd(f, site) && may_have_active_etcd(f, site))
        strbuf_addf(why,
                    "the members may still use the etcd of site %s. Use a member whose "
                    "tanist status shows that of another site as active",
                    name);
}

static void check_majority(const struct init_facts *f, const char *site, struct strbuf *why)
{
    int voters = 0, running = 0;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        const bool votes = init_sites_in_etcd(h, site) && h->etcd_id && !h->etcd_learner;
        voters += votes;
        running +=
            votes && (init_facts_lists(h->machine.done, "etcd") || (*h->failure && h->answers));
    }
    if (!voters || 2 * running > voters)
        return;
    if (!may_have_active_etcd(f, site))
        strbuf_addf(why,
                    "only %d of etcd's %d members run at site %s, which is no majority. Start "
                    "another one, or run tanist host replace --site",
                    running, voters, init_sites_name(f, site));
    else
        strbuf_addf(why,
                    "only %d of etcd's %d members run, which is no majority. Start another one, or "
                    "run tanist undo and then tanist init",
                    running, voters);
}

/* ---- All reasons ---- */

static void end_reason(struct strbuf *why)
{
    if (why->n > 0 && why->p[why->n - 1] != '\n')
        strbuf_addc(why, '\n');
}

static void check_cluster(const struct init_facts *f,
                          void (*check)(const struct init_facts *, struct strbuf *),
                          struct strbuf *why)
{
    check(f, why);
    end_reason(why);
}

static void check_host(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    const bool grows = init_facts_grows(f), server = grows && h < f->hosts + f->n_servers;
    const struct {
        bool applies;
        void (*check)(const struct init_facts *, const struct init_host *, struct strbuf *);
    } rows[] = {{grows, check_place},        {server, check_major},      {server, check_replica},
                {server, check_layout},      {server, check_empty_host}, {true, check_member},
                {grows, check_etcd},         {true, check_leaving},      {server, init_hba_refusal},
                {server, init_links_refusal}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (rows[i].applies)
            rows[i].check(f, h, why);
        end_reason(why);
    }
    strbuf_adds(why, init_host_text(h, INIT_TEXT_PROBLEMS));
}

/* The advice of check_site() would mislead beside a reason that concerns the whole cluster. */
static void check_sites(const struct init_facts *f, struct strbuf *why)
{
    const bool judged = !why->n && init_sites_exist(f) && f->command != INIT_UNDO;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        if (judged && init_sites_is_first(f, h))
            check_site(f, h->site, why);
        end_reason(why);
        if (init_sites_is_first_in_etcd(f, h))
            check_majority(f, h->etcd_site, why);
        end_reason(why);
    }
}

bool init_refusal(const struct init_facts *f, struct strbuf *why)
{
    const bool needs_primary = f->command != INIT_PUSH;
    BUG_ON(f->n_hosts < 1 || why->n > 0);
    if (needs_primary)
        check_cluster(f, check_first_host, why);
    const bool can_judge = !needs_primary || (!why->n && init_facts_primary(f));
    if (can_judge && init_facts_grows(f)) {
        check_cluster(f, check_own_files, why);
        check_cluster(f, check_options, why);
        check_cluster(f, init_address_check, why);
    }
    if (can_judge && needs_primary)
        check_cluster(f, check_remainder, why);
    check_sites(f, why);
    /* Without that site, each member would refuse its new file too. */
    if (why->n && init_sites_exist(f) && init_sites_nodes(f, "") == 0)
        return true;
    strbuf_adds(why, init_host_text(&f->local, INIT_TEXT_PROBLEMS));
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        check_reached(f, h, why);
        end_reason(why);
        if (can_judge && !*h->failure)
            check_host(f, h, why);
    }
    if (!can_judge && !why->n)
        strbuf_adds(why, "no server of this cluster runs. Start the primary\n");
    return why->n > 0;
}
