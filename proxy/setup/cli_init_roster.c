/* Finds the hosts of a command in its arguments and in tanist.conf, and resolves their names. */
#include "cli_init.h"

#include <netdb.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/file_stamps.h"
#include "replication/conf/repl_conf_quorum.h"
#include "replication/conf/repl_conf_sites.h"
#include "replication/pg/resolver.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/setup/core/init_roster.h"
#include "proxy/setup/core/init_sites.h"

/* ---- Addresses ---- */

/* Connecting a UDP socket chooses the route, and sends nothing. */
static bool find_source_address(struct init_host *h)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST};
    struct addrinfo *to = NULL;
    struct sockaddr_storage own;
    socklen_t size = sizeof own;
    if (getaddrinfo(h->address, "5432", &hints, &to) != 0)
        return false;
    const int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool found = fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
                       getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
                       getnameinfo((struct sockaddr *)&own, size, h->source, sizeof h->source, NULL,
                                   0, NI_NUMERICHOST) == 0;
    if (fd >= 0)
        (void)close(fd);
    freeaddrinfo(to);
    return found;
}

/* Other hosts cannot use the loopback. Debian gives a machine's own name the address 127.0.1.1, at
 * which no server listens. */
static void leave_loopback(const struct cli_init *in, struct init_host *h)
{
    const char *own = *in->own_address ? in->own_address : "127.0.0.1";
    if (*in->own_address ? !init_facts_is_loopback(h->address)
                         : in->facts.sql_only || strcmp(h->address, "127.0.1.1") != 0)
        return;
    h->machine.loopback = true;
    (void)str_copy(h->host, sizeof h->host, own);
    (void)str_copy(h->address, sizeof h->address, own);
    (void)str_copy(h->source, sizeof h->source, own);
}

/* Returns NULL, or why the host has no address. */
static const char *find_address(struct cli_init *in, struct init_host *h)
{
    struct resolver_answer answer = {0};
    resolver_lookup(h->host, &answer);
    if (answer.error)
        return answer.error;
    (void)str_copy(h->address, sizeof h->address, answer.addrs[0]);
    if (!find_source_address(h))
        return "there is no route to it";
    if (!*in->own_address && !init_facts_is_loopback(h->address))
        (void)str_copy(in->own_address, sizeof in->own_address, h->source);
    for (int i = 0; i < in->facts.n_hosts; i++)
        leave_loopback(in, &in->facts.hosts[i]);
    leave_loopback(in, h);
    return NULL;
}

static bool resolve_host(struct cli_init *in, struct init_host *h)
{
    const char *why = find_address(in, h);
    return !why ||
           cli_init_fail("%s cannot be reached: %s. Check its name, or add it to /etc/hosts",
                         h->host, why);
}

static bool read_host(struct cli_init *in, const char *text, struct init_host *h)
{
    *h = (struct init_host){0};
    return init_host_parse(h, text) ? resolve_host(in, h)
                                    : cli_init_fail("\"%s\" is not HOST or HOST:PORT", text);
}

static struct init_host *append_host(struct cli_init *in, const struct init_host *h)
{
    struct init_host *added = init_roster_append(&in->facts, h);
    if (!added)
        cli_init_fail("there are more than %d hosts. Make this change by hand", INIT_HOSTS_MAX);
    return added;
}

struct init_host *cli_init_host_at(struct cli_init *in, const char *endpoint)
{
    struct init_host h;
    if (!read_host(in, endpoint, &h))
        return NULL;
    struct init_host *known = init_roster_find(&in->facts, h.address, 0);
    h.port = 0;
    return known ? known : append_host(in, &h);
}

/* ---- tanist.conf ---- */

/* Two endpoints of a service may have one address, and a name may have several. */
static struct init_host *find_named_node(struct init_facts *f, const struct init_host *node)
{
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (!h->listed && h->port == node->port && strcmp(h->name, node->name) == 0)
            return h;
    struct init_host *h = init_roster_find(f, node->address, node->port);
    return h && !h->listed ? h : NULL;
}

static bool take_node(struct cli_init *in, const struct node_conf *n)
{
    struct init_facts *f = &in->facts;
    struct init_host node;
    if (!read_host(in, n->host, &node))
        return false;
    node.port = (unsigned)n->port;
    struct init_host *h =
        f->command == INIT_SET_UP ? find_named_node(f, &node) : append_host(in, &node);
    if (!h)
        return f->command == INIT_SET_UP &&
               cli_init_fail(
                   "%s has node %s (%s port %d). Name its host too, or a new file with -c", f->path,
                   n->name, n->host, (int)n->port);
    h->listed = true;
    h->machine.loopback = node.machine.loopback;
    (void)str_copy(h->node, sizeof h->node, n->name);
    (void)str_copy(h->host, sizeof h->host, node.host);
    (void)str_copy(h->zone, sizeof h->zone, n->zone);
    if (repl_conf_site(&in->conf->repl.failover, n->zone))
        (void)str_copy(h->site, sizeof h->site, n->zone);
    return true;
}

static bool fits_all_members(const struct init_facts *f, const struct repl_conf *repl)
{
    if (f->file != INIT_FILE_MEMBER)
        return cli_init_fail(
            "%s has no [coordination], so there are no other members. Run tanist reload", f->path);
    for (const struct node_conf *n = repl->nodes; n < repl->nodes + repl->n_nodes; n++)
        if (*n->host == '/' || strcmp(n->host, "localhost") == 0 || init_facts_is_loopback(n->host))
            return cli_init_fail("the host %s of node %s means another server on each machine. Set "
                                 "its address in %s",
                                 n->host, n->name, f->path);
    return true;
}

static bool take_own_conf(struct cli_init *in)
{
    static struct conf_diags diags;
    struct init_facts *f = &in->facts;
    struct file_stamps read = {0};
    struct conf_source src = in->cli.src;
    src.read = &read;
    const bool loaded = config_load(&src, NULL, &in->conf, &diags) == 0;
    if (loaded)
        cli_init_take_named(in, &read);
    file_stamps_clear(&read);
    if (!loaded) {
        conf_diags_print(&diags, stderr);
        return cli_init_fail("%s has the errors above. Correct them", f->path);
    }
    const struct repl_conf *repl = &in->conf->repl;
    f->file = *repl->coordination.etcd ? INIT_FILE_MEMBER : INIT_FILE_OURS;
    f->listen_port = (unsigned)in->conf->listens[0].port;
    f->listens_locally = strcmp(in->conf->listens[0].address, "127.0.0.1") == 0;
    if (!*f->virtual_address)
        (void)str_copy(f->virtual_address, sizeof f->virtual_address,
                       repl->coordination.virtual_address);
    if (f->command == INIT_PUSH)
        return fits_all_members(f, repl);
    if (repl->n_clusters != 1 ||
        (in->cli.cluster && strcmp(in->cli.cluster, repl->clusters[0].name) != 0))
        return cli_init_fail("%s has another cluster. Name a new file with -c", f->path);
    (void)str_copy(f->cluster, sizeof f->cluster, repl->clusters[0].name);
    (void)str_copy(f->standby_zones, sizeof f->standby_zones, repl->failover.standby_zones);
    f->quorum = repl_conf_quorum(repl, f->cluster);
    for (int i = 0; i < repl->n_nodes; i++)
        if (!take_node(in, &repl->nodes[i]))
            return false;
    return true;
}

static bool take_cluster(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    char text[CLI_INIT_FILE_MAX];
    if (!cli_init_read(f->path, text))
        return false;
    cli_init_append(&f->local, INIT_TEXT_CONF, text);
    if (strstr(text, INIT_FILES_MARK) || f->command == INIT_PUSH)
        return take_own_conf(in) &&
               (f->sql_only || (cli_init_etcd_hosts(in) && cli_init_daemon_hosts(in)));
    if (*text && strcmp(f->local.machine.conf, "packaged") != 0)
        f->file = INIT_FILE_FOREIGN;
    return f->command == INIT_SET_UP ||
           cli_init_fail("%s was not written by init. Run this where the cluster's tanist runs, or "
                         "make the change by hand (doc/by-hand.md)",
                         f->path);
}

/* ---- Arguments ---- */

static struct init_host *find_old_host(struct cli_init *in, const char *text)
{
    struct init_facts *f = &in->facts;
    struct init_host *h = init_roster_find_name(f, text), named = {0};
    if (h || !init_host_parse(&named, text) || find_address(in, &named))
        return h;
    h = init_roster_find(f, named.address, named.port);
    if (h)
        return h;
    h = init_roster_find(f, named.address, 0);
    return h && !h->port ? h : NULL;
}

static bool refuse_unknown(const char *text)
{
    return cli_init_fail("%s is no host of this cluster. Name a node, a member or an address that "
                         "tanist status shows",
                         text);
}

/* After an interruption, the cluster knows a part of the host already. */
static struct init_host *take_new_host(struct cli_init *in, const char *text, bool witness)
{
    struct init_host named;
    if (!read_host(in, text, &named))
        return NULL;
    struct init_host *same = init_roster_find(&in->facts, named.address, 0);
    struct init_host *h = same && !same->port ? same
                          : witness           ? NULL
                                    : init_roster_find(&in->facts, named.address, named.port);
    if (!h && !(h = append_host(in, &named)))
        return NULL;
    if (!h->listed) {
        h->port = witness ? 0 : named.port;
        (void)str_copy(h->host, sizeof h->host, named.host);
    }
    (void)str_copy(h->name, sizeof h->name, named.name);
    h->fate = INIT_FATE_JOINS;
    return h;
}

static void inherit_place(struct init_host *h, const struct init_host *old)
{
    (void)str_copy(h->zone, sizeof h->zone, old->zone);
    (void)str_copy(h->site, sizeof h->site, old->site);
    if (!h->runs_etcd)
        (void)str_copy(h->etcd_site, sizeof h->etcd_site, old->etcd_site);
    h->runs_etcd |= old->runs_etcd;
}

static bool take_replacement(struct cli_init *in)
{
    const struct cli *cli = &in->cli;
    struct init_host *old = find_old_host(in, cli->args[0]);
    if (old)
        old->fate = cli->n_args == 1 ? INIT_FATE_JOINS : INIT_FATE_LEAVES;
    if (cli->n_args == 1)
        return old || refuse_unknown(cli->args[0]);
    struct init_host *h = take_new_host(in, cli->args[1], old && !old->port);
    if (h && old && h != old && h->listed)
        return cli_init_fail("%s belongs to the cluster already. Run tanist host remove %s",
                             h->name, cli->args[0]);
    if (h && old && h != old)
        inherit_place(h, old);
    return h && (old || h->listed || refuse_unknown(cli->args[0]));
}

/* This comes before etcd is asked for its members, because that of a lost site would not answer. */
static bool mark_leaving_hosts(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    bool found = f->command != INIT_REPLACE || !*f->site;
    for (int i = 0; i < in->cli.n_args && f->command == INIT_REMOVE; i++) {
        struct init_host *h = find_old_host(in, in->cli.args[i]);
        if (h)
            h->fate = INIT_FATE_LEAVES;
    }
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        /* The site of a host with only a tanist is not known. */
        if (init_sites_is_replaced(f, h->site) && (h->port || h->runs_etcd || !h->answers)) {
            h->fate = INIT_FATE_LEAVES;
            found = true;
        }
    }
    return found ||
           cli_init_fail("there is no site %s. Name one that tanist status shows", f->site);
}

static bool take_named_hosts(struct cli_init *in)
{
    const struct cli *cli = &in->cli;
    const bool adds = in->facts.command == INIT_ADD || cli->site;
    if (in->facts.command == INIT_REPLACE && !adds)
        return take_replacement(in);
    for (int i = 0; i < cli->n_args && adds; i++) {
        const struct init_host *h = take_new_host(in, cli->args[i], false);
        if (!h || !h->port)
            return h && cli_init_fail("%s is a member without a server. To give it one, remove it "
                                      "first; to complete it, name it with --witness",
                                      h->name);
    }
    for (int i = 0; i < cli->n_args && in->facts.command == INIT_REMOVE; i++) {
        struct init_host *h = find_old_host(in, cli->args[i]);
        if (!h)
            return refuse_unknown(cli->args[i]);
        h->fate = INIT_FATE_LEAVES;
    }
    return !cli->witness || take_new_host(in, cli->witness, true);
}

bool cli_init_list_hosts(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    bool resolved = true;
    for (int i = 0; i < f->n_hosts; i++)
        resolved &= resolve_host(in, &f->hosts[i]);
    if (!resolved || !take_cluster(in) || !mark_leaving_hosts(in) || !cli_init_etcd_members(in) ||
        !take_named_hosts(in))
        return false;
    init_roster_finish(f);
    return true;
}
