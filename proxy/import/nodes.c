#include "nodes.h"

#include <stdio.h>
#include <string.h>

#include "../../replication/base/str.h"
#include "draft.h"
#include "../conf/system_paths.h"

enum { NAME_ROOM = 36 }; /* "[database " and the name must fit into what a section may have */

static const char default_socket[] = "/var/run/postgresql";

static int find(const struct nodes *n, const char *hosts, const char *ports)
{
    for (int i = 0; i < n->n; i++)
        if (strcmp(n->clusters[i].hosts, hosts) == 0 && strcmp(n->clusters[i].ports, ports) == 0)
            return i;
    return -1;
}

void nodes_add(struct nodes *n, const char *hosts, const char *ports, const struct source_line *at)
{
    if (strcmp(ports, "5432") == 0)
        ports = "";
    if (find(n, hosts, ports) >= 0)
        return;
    if (n->n == REPL_CLUSTERS_MAX) {
        draft_note(n->d, at, false,
                   "These are more than %d clusters. Run a second tanist for this database.",
                   REPL_CLUSTERS_MAX);
        return;
    }
    struct nodes_cluster *c = &n->clusters[n->n++];
    (void)str_copy(c->hosts, sizeof(c->hosts), hosts);
    (void)str_copy(c->ports, sizeof(c->ports), ports);
}

const char *nodes_cluster(const struct nodes *n, const char *hosts, const char *ports)
{
    const int at = find(n, hosts, strcmp(ports, "5432") == 0 ? "" : ports);
    return at < 0 ? NULL : n->clusters[at].name;
}

/* The i-th of a list; the last one speaks for those behind it. */
static struct slice item(const char *list, int i)
{
    for (const char *comma; i > 0 && (comma = strchr(list, ',')); i--)
        list = comma + 1;
    return slice_trim((struct slice){list, strcspn(list, ",")});
}

void nodes_plain_name(const char *name, char out[TOPO_NAME_MAX])
{
    (void)snprintf(out, TOPO_NAME_MAX, "%.*s", NAME_ROOM, *name ? name : "unnamed");
    for (char *p = out; *p; p++)
        if (!((*p >= 'a' && *p <= 'z') || (*p >= 'A' && *p <= 'Z') || (*p >= '0' && *p <= '9') ||
              strchr("._:-", *p)))
            *p = '-';
}

/* One that no section of this kind has: the host, with its port if that does not tell them apart. */
static void free_name(const struct draft *d, const char *kind, const char *setting,
                      const char *host, const char *port, char out[TOPO_NAME_MAX])
{
    char section[TOPO_NAME_MAX + 16];
    char base[TOPO_NAME_MAX], first[TOPO_NAME_MAX];
    const int label = strlen(host) > NAME_ROOM ? (int)strcspn(host, ".") : NAME_ROOM;
    (void)snprintf(first, sizeof(first), "%.*s", label < NAME_ROOM ? label : NAME_ROOM, host);
    nodes_plain_name(host[0] == '/' ? "local" : first, base);
    for (int i = 0; i < 1000; i++) {
        char tail[16] = "";
        if (i == 1)
            (void)snprintf(tail, sizeof(tail), "-%.*s", (int)strspn(port, "0123456789"), port);
        else if (i > 1)
            (void)snprintf(tail, sizeof(tail), "-%d", i);
        (void)snprintf(out, TOPO_NAME_MAX, "%.*s%s", NAME_ROOM, base, tail);
        (void)snprintf(section, sizeof(section), "%s %s", kind, out);
        if (!draft_get(d, section, setting))
            return;
    }
}

void nodes_name(const struct draft *d, const char *host, const char *port, char out[TOPO_NAME_MAX])
{
    free_name(d, "node", "host", host, port, out);
}

static void write_nodes(struct draft *d, const struct nodes_cluster *c)
{
    char host[TOPO_HOST_MAX], port[16], name[TOPO_NAME_MAX], section[TOPO_NAME_MAX + 16];
    int n = 1;
    for (const char *p = c->hosts; *p; p++)
        n += *p == ',';
    for (int i = 0; i < n; i++) {
        const struct slice h = item(c->hosts, i), p = item(c->ports, i);
        (void)snprintf(host, sizeof(host), "%.*s", (int)h.n, h.p);
        (void)snprintf(port, sizeof(port), "%.*s", (int)(p.n < 8 ? p.n : 8), p.p);
        if (!host[0])
            (void)str_copy(host, sizeof(host), default_socket);
        nodes_name(d, host, port[0] ? port : "5432", name);
        (void)snprintf(section, sizeof(section), "node %s", name);
        (void)draft_set(d, section, "cluster", c->name, NULL);
        (void)draft_set(d, section, "host", host, NULL);
        if (port[0])
            (void)draft_set(d, section, "port", port, NULL);
    }
}

static void add_keyword(struct strbuf *b, const char *keyword, const char *value)
{
    if (*value && !strpbrk(value, " '\\\t"))
        strbuf_addf(b, "%s%s=%s", b->n ? " " : "", keyword, value);
    else
        strbuf_add_conninfo(b, keyword, value);
}

void nodes_monitor(struct draft *d, const char *cluster, const char *user, const char *database)
{
    char section[TOPO_NAME_MAX + 16], monitor[512];
    struct strbuf b;
    strbuf_init(&b, monitor, sizeof(monitor));
    add_keyword(&b, "user", *user ? user : "tanist");
    add_keyword(&b, "dbname", *database ? database : "postgres");
    add_keyword(&b, "passfile", SYSTEM_PASSFILE);
    (void)snprintf(section, sizeof(section), "cluster %s", cluster);
    (void)draft_set(d, section, "monitor", monitor, NULL);
}

void nodes_explain_monitor(struct draft *d, const char *cluster)
{
    char section[TOPO_NAME_MAX + 16];
    (void)snprintf(section, sizeof(section), "cluster %s", cluster);
    draft_comment(
        d, section,
        "tanist asks the nodes as the role in `monitor`, and reads the passwords of clients "
        "as this role. operations.md lists the rights that it needs. Put its password into "
        "the passfile.");
}

void nodes_failover(struct draft *d, const char *mode)
{
    draft_comment(d, "failover",
                  strcmp(mode, "follow") == 0
                      ? "Patroni goes on to decide about failovers; tanist follows."
                      : "tanist promotes nothing by itself until you change this to automatic.");
    (void)draft_set(d, "failover", "mode", mode, NULL);
}

void nodes_write(struct nodes *n, const char *monitor_user, const char *monitor_database)
{
    char section[TOPO_NAME_MAX + 16], first[TOPO_HOST_MAX];
    for (int i = 0; i < n->n; i++) {
        struct nodes_cluster *c = &n->clusters[i];
        const struct slice h = item(c->hosts, 0);
        (void)snprintf(first, sizeof(first), "%.*s", (int)h.n, h.n ? h.p : "");
        if (n->n == 1)
            (void)str_copy(c->name, sizeof(c->name), "main");
        else
            free_name(n->d, "cluster", "monitor", first[0] ? first : default_socket,
                      c->ports[0] ? c->ports : "5432", c->name);
        (void)snprintf(section, sizeof(section), "cluster %s", c->name);
        if (i == 0) {
            nodes_explain_monitor(n->d, c->name);
            draft_comment(n->d, section,
                          "Add a section [node NAME] for each replica: tanist sends reads there.");
        }
        if (i == 0 && n->n > 1)
            draft_comment(n->d, section,
                          "Each of these servers became a cluster of its own. If some of them are "
                          "primary and replica of each other, put their nodes into one cluster.");
        nodes_monitor(n->d, c->name, monitor_user, monitor_database);
        write_nodes(n->d, c);
    }
}

void nodes_listen(struct draft *d, const char *addresses, const struct source_line *at)
{
    char section[32] = "listen main", address[TOPO_HOST_MAX];
    int n = 0;
    while (*addresses) {
        struct slice a = slice_trim((struct slice){addresses, strcspn(addresses, ",")});
        addresses += strcspn(addresses, ",");
        addresses += *addresses == ',';
        if (a.n == 0)
            continue;
        if (slice_ieq(a, "localhost"))
            a = slice_of("127.0.0.1");
        (void)snprintf(address, sizeof(address), "%.*s", (int)(a.n < 250 ? a.n : 250), a.p);
        if (n++ > 0)
            (void)snprintf(section, sizeof(section), "listen main%d", n);
        (void)draft_set(d, section, "address", address, at);
    }
    if (n == 0)
        draft_note(d, at, false,
                   "A listener always has a TCP port. It is 127.0.0.1 here; unix_socket_dir adds a "
                   "Unix socket.");
}

static bool is_readable(const char *path)
{
    FILE *f = fopen(path, "r");
    if (f)
        (void)fclose(f);
    return f != NULL;
}

void nodes_check_tls(struct draft *d)
{
    static const struct {
        const char *section, *mode, *files[3];
    } ends[] = {
        {"listen main", "tls", {"tls_cert_file", "tls_key_file", "tls_ca_file"}},
        {"server_tls", "mode", {"cert_file", "key_file", "ca_file"}},
    };
    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        const char *section = ends[i].section, *mode = draft_get(d, section, ends[i].mode);
        bool use = i > 0 || (mode && strcmp(mode, "off") != 0);
        for (size_t k = 0; k < 3 && use; k++) {
            const char *file = draft_get(d, section, ends[i].files[k]);
            if (!file || is_readable(file))
                continue;
            draft_note(
                d, NULL, false,
                "%s cannot be read here. Put it where tanist can read it, then set %s and %s in "
                "section [%s].",
                file, ends[i].mode, ends[i].files[k], section);
            draft_unset(d, section, ends[i].mode);
            use = false;
        }
        for (size_t k = 0; k < 3 && !use; k++)
            draft_unset(d, section, ends[i].files[k]);
    }
}

void nodes_listen_alike(struct draft *d)
{
    char section[32], address[TOPO_HOST_MAX];
    for (int i = 2;; i++) {
        (void)snprintf(section, sizeof(section), "listen main%d", i);
        const char *own = draft_get(d, section, "address");
        if (!own)
            return;
        (void)str_copy(address, sizeof(address), own);
        draft_copy(d, "listen main", section);
        (void)draft_set(d, section, "address", address, NULL);
    }
}
