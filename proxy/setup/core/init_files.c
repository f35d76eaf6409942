#include "init_files.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "init_settings.h"
#include "init_sites.h"

enum { VALUE_BYTES = 4096 };

/* ---- Quoting ---- */

static bool needs_quotes(const char *text)
{
    for (const char *p = text; *p; p++)
        if (!str_is_alnum(*p) && !strchr("/._-", *p))
            return true;
    return !*text;
}

void init_files_shell_word(const char *text, struct strbuf *b)
{
    const char *quote = needs_quotes(text) ? "'" : "";
    strbuf_adds(b, quote);
    for (const char *p = text; *p; p++) {
        if (*p == '\'')
            strbuf_adds(b, "'\\'");
        strbuf_addc(b, *p);
    }
    strbuf_adds(b, quote);
}

void init_files_quoted(const char *text, struct strbuf *b)
{
    for (const char *p = text; *p; p++) {
        if (*p == '\'' || *p == '\\' || (*p == '$' && p[1] == '{'))
            strbuf_addc(b, *p);
        strbuf_addc(b, *p);
    }
}

static void add_setting(struct strbuf *b, const char *name, const char *value)
{
    const char *quote = needs_quotes(value) ? "'" : "";
    strbuf_addf(b, "%s = %s", name, quote);
    init_files_quoted(value, b);
    strbuf_addf(b, "%s\n", quote);
}

static void add_file_setting(const struct init_facts *f, struct strbuf *b, const char *name,
                             const char *file)
{
    char path[INIT_PATH_MAX + INIT_NAME_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", f->folder, file);
    add_setting(b, name, path);
}

static void add_keyword(struct strbuf *b, const char *keyword, const char *value)
{
    if (!needs_quotes(value))
        strbuf_addf(b, " %s=%s", keyword, value);
    else if (*value)
        strbuf_add_conninfo(b, keyword, value);
}

static void add_endpoint(struct strbuf *b, const char *host, unsigned port)
{
    strbuf_addf(b, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

/* ---- tanist.conf ---- */

/* Returns the mode of TLS towards the nodes, or "" for the default. It is never weaker than that of
 * the administrator's connection string. */
static const char *server_tls_mode(const struct init_facts *f)
{
    const struct init_server *s = &f->hosts[0].server;
    /* With a root certificate, libpq verifies in this mode too. */
    if (strcmp(f->sslmode, "require") == 0 && *f->sslrootcert)
        return "verify-ca";
    if (init_facts_lists("require verify-ca verify-full", f->sslmode))
        return f->sslmode;
    return !s->superuser && s->encrypted ? "require" : "";
}

void init_files_verification(const struct init_facts *f, struct strbuf *b)
{
    char path[INIT_PATH_MAX + INIT_NAME_MAX];
    (void)snprintf(path, sizeof path, "%s/nodes-ca.crt", f->folder);
    add_keyword(b, "sslmode", "verify-full");
    add_keyword(b, "sslrootcert", path);
}

void init_files_monitor(const struct init_facts *f, struct strbuf *b)
{
    char path[INIT_PATH_MAX + INIT_NAME_MAX];
    (void)snprintf(path, sizeof path, "%s/pgpass", f->folder);
    strbuf_adds(b, "user=tanist");
    add_keyword(b, "dbname", f->hosts[0].server.database);
    add_keyword(b, "passfile", path);
    add_keyword(b, "sslmode", server_tls_mode(f));
    add_keyword(b, "sslrootcert", f->sslrootcert);
    if (f->verifies)
        init_files_verification(f, b);
}

static void add_client_sections(const struct init_facts *f, struct strbuf *b)
{
    const bool superuser = f->hosts[0].server.superuser;
    const bool local = init_settings_keeps_loopback(f);
    strbuf_addf(b,
                "\n# Applications connect here.%s\n"
                "[listen main]\n"
                "address = %s\n"
                "port = %u\n"
                "tls = %s\n",
                local ? " The server listened only on the loopback, so tanist does too." : "",
                local ? "127.0.0.1" : "*", f->listen_port, superuser ? "prefer" : "require");
    add_file_setting(f, b, "tls_cert_file", "server.crt");
    add_file_setting(f, b, "tls_key_file", "server.key");
    if (superuser)
        strbuf_adds(b, "\n# The primary's pg_hba.conf decides who may log in, and from where.\n"
                       "[auth]\n"
                       "auth_hba = server\n");
    else
        strbuf_adds(b, "\n# The service hides the passwords, so a real login checks each.\n"
                       "[auth]\n"
                       "method = server\n" INIT_FILES_NO_RULES
                       "\n# The service offers no physical replication.\n"
                       "[routing]\n"
                       "wal_stream = off\n"
                       "# The primary then serves most reads while anything is being written.\n"
                       "# Turn this on if readers may miss commits that bypass this tanist.\n"
                       "#consistency_scope = local\n");
    strbuf_adds(b, "\n# Dashboard, metrics and health checks, for this machine only.\n"
                   "[http]\n"
                   "address = 127.0.0.1\n"
                   "port = 8432\n");
}

static void add_cluster_sections(const struct init_facts *f, struct strbuf *b)
{
    char text[VALUE_BYTES];
    struct strbuf monitor;
    if (*server_tls_mode(f)) {
        strbuf_addf(b, "\n[server_tls]\nmode = %s\n", server_tls_mode(f));
        if (*f->sslrootcert && strcmp(f->sslrootcert, "system") != 0)
            add_setting(b, "ca_file", f->sslrootcert);
    }
    strbuf_init(&monitor, text, sizeof text);
    init_files_monitor(f, &monitor);
    strbuf_addf(b, "\n# tanist finds out which node is the primary.\n[cluster %s]\n", f->cluster);
    add_setting(b, "monitor", text);
}

void init_files_node(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    const char *manager = init_facts_manager(f);
    strbuf_addf(b, "\n[node %s]\nhost = %s\n", h->node, h->host);
    if (h->port != 5432)
        strbuf_addf(b, "port = %u\n", h->port);
    if (*h->zone)
        add_setting(b, "zone", h->zone);
    if (manager && strcmp(manager, "Patroni") == 0) {
        strbuf_adds(b, "#patroni = http://");
        add_endpoint(b, h->host, 8008);
        strbuf_addc(b, '\n');
    } else if (!h->server.superuser && f->sql_only && h != f->hosts) {
        strbuf_adds(b, "# Turn this on if the name stands for several replicas.\n#discover = on\n");
    }
}

void init_files_node_command(const struct init_facts *f, struct strbuf *b)
{
    init_files_shell_word(f->hooks, b);
    strbuf_adds(b, "/node");
}

void init_files_failover(const struct init_facts *f, struct strbuf *b)
{
    char text[VALUE_BYTES];
    struct strbuf command;
    strbuf_adds(b, "\n[failover]\n"
                   "mode = automatic\n");
    if (f->sql_only)
        return;
    strbuf_init(&command, text, sizeof text);
    init_files_node_command(f, &command);
    strbuf_adds(b, "# This program starts, rewinds and copies the servers over ssh.\n");
    add_setting(b, "node_command", text);
}

static void add_follow_section(const struct init_facts *f, const char *manager, struct strbuf *b)
{
    strbuf_addf(b, "\n# Failovers are left to %s.\n[failover]\nmode = follow\n", manager);
    if (!f->hosts[0].server.superuser)
        strbuf_adds(
            b, "# Writes wait so long for a primary. A service's failover can take two minutes.\n"
               "client_hold = 3min\n");
}

void init_files_conf(const struct init_facts *f, struct strbuf *b)
{
    const char *manager = init_facts_manager(f);
    BUG_ON(f->file != INIT_FILE_NONE);
    strbuf_adds(b, INIT_FILES_MARK " You may edit it: see man tanist.conf.\n");
    add_client_sections(f, b);
    add_cluster_sections(f, b);
    for (int i = 0; i < f->n_servers; i++)
        init_files_node(f, &f->hosts[i], b);
    if (manager)
        add_follow_section(f, manager, b);
    else if (f->n_servers > 1)
        init_files_failover(f, b);
}

/* A host name may be known only to its own machine, so members tell each other their addresses. */
void init_files_identity(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    strbuf_adds(b, "[coordination]\n");
    if (h)
        add_setting(b, "name", h->node);
    strbuf_adds(b, "address = ");
    add_endpoint(b, h ? h->address : f->hosts[0].source, f->listen_port);
    strbuf_addc(b, '\n');
    if (h && *h->site)
        add_setting(b, "zone", h->site);
}

void init_files_routing(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    char text[VALUE_BYTES];
    struct strbuf zones;
    strbuf_init(&zones, text, sizeof text);
    strbuf_adds(&zones, h ? h->zone : "");
    for (const struct init_host *node = f->hosts; node < f->hosts + f->n_servers; node++)
        if (strcmp(node->site, h ? h->site : "") == 0 && str_list_index(text, node->zone) < 0)
            strbuf_addf(&zones, "%s%s", zones.n ? "," : "", node->zone);
    strbuf_adds(b, "\n[routing]\n");
    add_setting(b, "zones", text);
}

void init_files_etcd_url(const struct init_host *h, enum init_etcd_port port, struct strbuf *b)
{
    strbuf_adds(b, "https://");
    add_endpoint(b, h->address, port);
}

void init_files_etcd(const struct init_facts *f, const char *site, struct strbuf *b)
{
    const char *before = "etcd = ";
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        if (!init_sites_in_etcd(h, site) || h->fate == INIT_FATE_LEAVES)
            continue;
        strbuf_adds(b, before);
        init_files_etcd_url(h, INIT_ETCD_CLIENT_PORT, b);
        before = ",";
    }
    strbuf_addc(b, '\n');
}

void init_files_site(const struct init_facts *f, const char *site, struct strbuf *b)
{
    BUG_ON(!*site);
    strbuf_addf(b, "\n[site %s]\n", site);
    init_files_etcd(f, site, b);
}

void init_files_coordination(const struct init_facts *f, struct strbuf *b)
{
    BUG_ON(!f->members);
    strbuf_adds(
        b, "\n# The tanists elect a leader in etcd. Only name and address differ between them.\n");
    init_files_identity(f, init_facts_here(f), b);
    init_files_etcd(f, "", b);
    if (*f->virtual_address)
        add_setting(b, "virtual_address", f->virtual_address);
    add_file_setting(f, b, "ca_file", "etcd-ca.crt");
    add_file_setting(f, b, "cert_file", "etcd-client.crt");
    add_file_setting(f, b, "key_file", "etcd-client.key");
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (*h->etcd_site && init_sites_is_first_in_etcd(f, h))
            init_files_site(f, h->etcd_site, b);
}

/* ---- The password file ---- */

/* Appends one field without its backslashes. Returns the start of the next, or the line's end. */
static const char *read_passfile_field(const char *p, struct strbuf *b)
{
    for (; *p && !strchr(":\r\n", *p); p++) {
        p += *p == '\\' && p[1] && p[1] != '\n';
        strbuf_addc(b, *p);
    }
    return p + (*p == ':');
}

void init_files_password(const char *pgpass, struct strbuf *b)
{
    enum { USER_FIELD = 3 };
    char user[INIT_NAME_MAX];
    struct strbuf field;
    for (const char *line = pgpass; *line; line += strspn(line, "\n")) {
        const char *p = line;
        for (int i = 0; i <= USER_FIELD; i++) {
            strbuf_init(&field, user, sizeof user);
            p = read_passfile_field(p, &field);
        }
        if (*line != '#' && init_facts_lists("tanist *", user)) {
            (void)read_passfile_field(p, b);
            return;
        }
        line += strcspn(line, "\n");
    }
}
