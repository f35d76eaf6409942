#include "nodes.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "replication/base/str.h"
#include "proxy/conf/system_paths.h"
#include "draft.h"

enum { NAME_ROOM = 36 }; /* "[database " and the name must fit into what a section may have */

static const char *port_of(const struct nodes_server *s)
{
    return s->port[0] ? s->port : "5432";
}

static bool is_local(const char *host)
{
    return host[0] == '/' || strcasecmp(host, "localhost") == 0 || strcmp(host, "127.0.0.1") == 0 ||
           strcmp(host, "::1") == 0;
}

bool nodes_same_server(const struct nodes_server *a, const struct nodes_server *b)
{
    return strcmp(port_of(a), port_of(b)) == 0 &&
           (strcasecmp(a->host, b->host) == 0 || (is_local(a->host) && is_local(b->host)));
}

/* Is `word` in the name, with no letter next to it? */
static bool has_word(const char *name, const char *word)
{
    for (const char *p = name; (p = strcasestr(p, word)); p++)
        if ((p == name || !isalpha((unsigned char)p[-1])) &&
            !isalpha((unsigned char)p[strlen(word)]))
            return true;
    return false;
}

bool nodes_suggests_replica(const char *name)
{
    static const char *const words[] = {"ro", "read", "reads", "reader", "readers"};
    static const char *const parts[] = {"replica", "standby", "slave", "readonly", "secondar"};
    bool suggests = false;
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        suggests = suggests || has_word(name, words[i]);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        suggests = suggests || strcasestr(name, parts[i]);
    return suggests && !strcasestr(name, "write") && !strcasestr(name, "replicat");
}

void nodes_plain_name(const char *name, char out[TOPO_NAME_MAX])
{
    (void)snprintf(out, TOPO_NAME_MAX, "%.*s", NAME_ROOM, *name ? name : "unnamed");
    for (char *p = out; *p; p++)
        if (!(str_is_alnum(*p) || strchr("._:-", *p)))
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

void nodes_name_cluster(const struct draft *d, const struct nodes_server *s,
                        char out[TOPO_NAME_MAX])
{
    free_name(d, "cluster", "monitor", s->host, port_of(s), out);
}

void nodes_write_node(struct draft *d, const struct nodes_server *s, const char *cluster,
                      const char *name, char section[NODES_SECTION_MAX])
{
    char plain[TOPO_NAME_MAX];
    nodes_plain_name(name ? name : "", plain);
    (void)snprintf(section, NODES_SECTION_MAX, "node %s", plain);
    if (!name || draft_get(d, section, "host")) {
        free_name(d, "node", "host", s->host, port_of(s), plain);
        (void)snprintf(section, NODES_SECTION_MAX, "node %s", plain);
    }
    (void)draft_set(d, section, "cluster", cluster, s->at);
    (void)draft_set(d, section, "host", s->host, s->at);
    if (s->port[0])
        (void)draft_set(d, section, "port", s->port, s->at);
    if (strpbrk(s->host, "${}<>;#\"' ") || s->host[0] == '%')
        draft_note(d, s->at, false,
                   "\"%.60s\" is no host name. Write the real one into section [%s]; ${NAME} there "
                   "reads the environment.",
                   s->host, section);
}

static void add_keyword(struct strbuf *b, const char *keyword, const char *value)
{
    if (*value && !strpbrk(value, " '\\\t"))
        strbuf_addf(b, "%s%s=%s", b->n ? " " : "", keyword, value);
    else
        strbuf_add_conninfo(b, keyword, value);
}

/* The control connections do not use [server_tls], and they carry the hashes of passwords. */
static void add_tls_keywords(struct strbuf *b, const struct draft *d)
{
    static const struct {
        const char *setting, *keyword;
    } files[] = {{"ca_file", "sslrootcert"},
                 {"cert_file", "sslcert"},
                 {"key_file", "sslkey"},
                 {"crl_file", "sslcrl"}};
    static const char *const strict[] = {"require", "verify-ca", "verify-full"};
    const char *mode = draft_get(d, "server_tls", "mode");
    for (size_t i = 0; mode && i < ARRAY_LEN(strict); i++)
        if (strcasecmp(mode, strict[i]) == 0)
            add_keyword(b, "sslmode", strict[i]);
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        const char *path = draft_get(d, "server_tls", files[i].setting);
        if (path)
            add_keyword(b, files[i].keyword, path);
    }
}

void nodes_monitor(struct draft *d, const char *cluster, const char *user, const char *database)
{
    char section[TOPO_NAME_MAX + 16], monitor[2 * REPL_CONNINFO_MAX];
    struct strbuf b;
    strbuf_init(&b, monitor, sizeof(monitor));
    add_keyword(&b, "user", *user ? user : "tanist");
    add_keyword(&b, "dbname", *database ? database : "postgres");
    add_keyword(&b, "passfile", SYSTEM_PASSFILE);
    add_tls_keywords(&b, d);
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
        "as this role. servers.md lists the rights that it needs. Put its password into "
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
