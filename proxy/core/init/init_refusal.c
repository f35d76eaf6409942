#include "init_refusal.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"

enum { MAJOR_MIN = 13, MEMBERS_MIN = 3, MEMBERS_MAX = 9 };

/* Each check appends at most one reason. It may rely on the checks before it. */

static void check_first_host(const struct init_facts *f, struct strbuf *why)
{
    const struct init_host *h = &f->hosts[0];
    if (!h->server.running)
        strbuf_addf(why,
                    "no PostgreSQL server runs on port %u of %s. Start the primary, or name it as "
                    "HOST:PORT",
                    h->port, h->host);
    else if (h->server.major < MAJOR_MIN)
        strbuf_addf(why, "%s has major version %u of PostgreSQL. Upgrade it to %d or later",
                    h->host, (unsigned)h->server.major, MAJOR_MIN);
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
    if (*f->clients && !f->hosts[0].server.superuser)
        strbuf_adds(why, "--clients needs pg_hba.conf, which only a superuser may read. Leave it "
                         "out, and limit the clients by a firewall");
    else if (f->members && manager)
        strbuf_addf(why,
                    "tanists that follow %s need no etcd. Leave out --members, and copy %s to the "
                    "other machines",
                    manager, f->folder);
    else if (f->members && f->sql_only)
        strbuf_adds(why, "--members must log in to the machines. Name the primary by its host, not "
                         "by a connection string");
    else if (f->members && (f->n_hosts < MEMBERS_MIN || f->n_hosts > MEMBERS_MAX))
        strbuf_addf(why, "--members needs %d to %d hosts, so that etcd survives the loss of one",
                    MEMBERS_MIN, MEMBERS_MAX);
}

static void check_place(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    bool twice = false;
    /* Two endpoints of a service may lead to one server. */
    for (const struct init_host *other = f->hosts; other < h; other++)
        twice |= (other->port == h->port || f->members) &&
                 (init_facts_manager(f) ? strcmp(other->host, h->host)
                                        : strcmp(other->address, h->address)) == 0;
    if (twice)
        strbuf_addf(why, "%s is named twice", h->host);
    else if (f->file == INIT_FILE_MEMBER && !h->listed)
        strbuf_addf(why,
                    "%s is new, and several tanists share the list of nodes. Add it to the file of "
                    "each (doc/members.md), and run this again",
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
    if (!h->server.running)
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
    if (init_facts_owns_machines(f) && f->n_hosts > 1 && init_facts_in_cluster(f, h) &&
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
    if (manager)
        strbuf_addf(why, "%s is no replica of this cluster. Let %s make it one, or leave it out",
                    h->host, manager);
    else if (f->sql_only)
        strbuf_addf(why,
                    "%s has data of another cluster. To make replicas of empty hosts, name the "
                    "primary by its host, not by a connection string",
                    h->host);
    else if (!init_facts_lists("none unused", h->machine.data))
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
    const bool needs_etcd = f->file != INIT_FILE_MEMBER;
    if (!f->members)
        return;
    if (!m->tanist)
        strbuf_addf(why, "tanist is not installed on %s. Install its package there", h->host);
    else if (needs_etcd && strcmp(m->etcd, "none") == 0)
        strbuf_addf(why, "etcd is not installed on %s. Install it there: apt install etcd-server",
                    h->host);
    else if (needs_etcd && !init_facts_lists("unused ours", m->etcd))
        strbuf_addf(why,
                    "etcd on %s is in use already. Name it in [coordination] of %s "
                    "(doc/members.md), and run this again",
                    h->host, f->path);
    else if (!m->here && !init_facts_lists(m->done, "member") &&
             !init_facts_lists("none packaged member", m->conf))
        strbuf_addf(why, "%s on %s was not written by init. Move it away", f->path, h->host);
}

bool init_refusal(const struct init_facts *f, struct strbuf *why)
{
    static void (*const of_all[])(const struct init_facts *, struct strbuf *) = {
        check_first_host, check_own_files, check_options};
    static void (*const of_host[])(const struct init_facts *, const struct init_host *,
                                   struct strbuf *) = {
        check_place, check_major, check_replica, check_layout, check_empty_host, check_member};
    BUG_ON(f->n_hosts < 1 || why->n > 0);
    for (size_t k = 0; k < ARRAY_LEN(of_all) && !why->n; k++)
        of_all[k](f, why);
    for (int i = 0; i < f->n_hosts; i++)
        for (size_t k = 0; k < ARRAY_LEN(of_host) && !why->n; k++)
            of_host[k](f, &f->hosts[i], why);
    return why->n > 0;
}
