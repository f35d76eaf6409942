/* What an existing tanist.conf says about files, hooks and TLS towards the servers. */
#include "cli_init.h"

#include <string.h>
#include <sys/stat.h>

#include "replication/base/bug.h"
#include "replication/base/file_stamps.h"
#include "replication/core/conninfo.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/setup/core/init_conf.h"
#include "proxy/setup/core/init_files.h"

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* Returns the name of a file in the folder of tanist.conf, or "" for any other path. */
static const char *name_in_folder(const struct init_facts *f, const char *path)
{
    const size_t n = strlen(f->folder);
    return strncmp(path, f->folder, n) == 0 && path[n] == '/' ? path + n + 1 : "";
}

/* The steps that make or share these files see to them. */
static bool is_inits_file(const struct init_facts *f, const char *path)
{
    const char *name = name_in_folder(f, path);
    if (init_facts_lists("server.crt server.key", name))
        return f->command == INIT_SET_UP || f->local.machine.own_certificate;
    if (init_facts_lists("etcd-ca.crt etcd-client.crt etcd-client.key", name))
        return !f->foreign_etcd;
    return init_facts_lists("pgpass nodes-ca.crt", name) || strcmp(path, f->path) == 0;
}

/* Lists a file once, in the words of hooks/setup.d/named.sh. */
static void add_file(struct init_facts *f, enum init_text list, const char *kind, const char *path)
{
    char line[CONF_VALUE_MAX + 2];
    (void)snprintf(line, sizeof line, " %s\n", path);
    if (*path != '/' || strchr(path, '\n') || is_inits_file(f, path) ||
        strstr(init_host_text(&f->local, list), line))
        return;
    cli_init_append(&f->local, list, kind);
    cli_init_append(&f->local, list, line);
}

/* A hook needs its programs, and the files beside tanist.conf that it is given. */
static void take_hook(struct init_facts *f, const char *command)
{
    char shipped[4 * INIT_PATH_MAX], word[INIT_PATH_MAX];
    struct strbuf b;
    strbuf_init(&b, shipped, sizeof shipped);
    init_files_node_command(f, &b);
    if (strcmp(command, shipped) == 0)
        return;
    f->own_hooks = true;
    for (const char *p = command; *p; p += *p != '\0') {
        const struct slice part = {p, strcspn(p, " \t'\";&|()<>=")};
        struct stat st;
        p += part.n;
        if (!slice_copy(word, sizeof word, part) || stat(word, &st) != 0 || !S_ISREG(st.st_mode))
            continue;
        if (st.st_mode & S_IXUSR)
            add_file(f, INIT_TEXT_MEMBER_FILES, "demanded", word);
        else if (*name_in_folder(f, word))
            add_file(f, INIT_TEXT_MEMBER_FILES, "shared", word);
    }
}

/* Settings are recognized by the ends of their names, so that a new one cannot be forgotten here. */
static void take_setting(struct init_facts *f, const char *name, const char *value)
{
    static const struct {
        const char *end, *kind;
    } kinds[] = {{"key_file", "own"},    {"cert_file", "own"},    {"ca_file", "public"},
                 {"crl_file", "public"}, {"crl_dir", "demanded"}, {"_file", "shared"}};
    if (ends_with(name, "_command"))
        take_hook(f, value);
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (ends_with(name, kinds[i].end))
            add_file(f, INIT_TEXT_MEMBER_FILES, kinds[i].kind, value);
}

static void take_section(struct cli_init *in, const struct conf_section *s)
{
    const char *name, *instance;
    for (int i = 0; (instance = conf_instance(s, in->conf, i, &name)); i++)
        for (const struct conf_setting *row = s->settings; row < s->settings + s->n_settings; row++)
            if (row->type == CONF_STRING && instance[row->offset])
                take_setting(&in->facts, row->name, instance + row->offset);
}

/* A server's host logs in with the keywords of `monitor` for rewinds and copies. */
static void take_monitor_files(struct init_facts *f, const char *monitor)
{
    static const struct {
        const char *keyword, *kind;
        bool on_servers;
    } rows[] = {{"sslrootcert", "public", true}, {"sslcrl", "public", true},
                {"sslcrldir", "demanded", true}, {"sslcert", "own", true},
                {"sslkey", "own", true},         {"passfile", "shared", false}};
    char path[CONNINFO_TEXT_MAX];
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (!conninfo_value(monitor, rows[i].keyword, path))
            continue;
        add_file(f, INIT_TEXT_MEMBER_FILES, rows[i].kind, path);
        if (rows[i].on_servers)
            add_file(f, INIT_TEXT_SERVER_FILES, rows[i].kind, path);
    }
}

static void take_links(struct init_facts *f, const char *monitor,
                       const struct server_tls_conf *pools)
{
    char mode[CONNINFO_TEXT_MAX], roots[CONNINFO_TEXT_MAX];
    if (!conninfo_value(monitor, "sslmode", mode))
        *mode = '\0';
    if (!conninfo_value(monitor, "sslrootcert", roots))
        *roots = '\0';
    const bool monitor_verifies = slice_starts(slice_of(mode), "verify") && *roots;
    if (monitor_verifies && strcmp(name_in_folder(f, roots), "nodes-ca.crt") == 0) {
        f->links = INIT_LINKS_VERIFIED;
        f->any_name = strcmp(mode, "verify-full") != 0;
    } else if (monitor_verifies || pools->mode >= TLS_VERIFY_CA) {
        const char *file = monitor_verifies ? roots : *pools->ca_file ? pools->ca_file : "system";
        f->links = INIT_LINKS_OWN_VERIFIED;
        f->any_name = strcmp(mode, "verify-full") != 0 && pools->mode != TLS_VERIFY_FULL;
        (void)str_copy(f->roots, sizeof f->roots, file);
    } else if (*mode || *roots || pools->mode == TLS_OFF || *pools->ca_file ||
               !init_conf_can_verify(init_host_text(&f->local, INIT_TEXT_CONF))) {
        f->links = INIT_LINKS_OWN;
    }
}

void cli_init_take_named(struct cli_init *in, const struct file_stamps *read)
{
    struct init_facts *f = &in->facts;
    int n;
    const struct conf_section *sections = config_sections(&n);
    BUG_ON(!in->conf);
    for (int i = 0; i < n; i++)
        take_section(in, &sections[i]);
    for (int i = 0; i < in->conf->repl.n_clusters; i++)
        take_monitor_files(f, in->conf->repl.clusters[i].monitor);
    for (size_t i = 0; i < read->n; i++)
        add_file(f, INIT_TEXT_MEMBER_FILES, "shared", read->paths[i]);
    if (in->conf->repl.n_clusters > 0)
        take_links(f, in->conf->repl.clusters[0].monitor, &in->conf->server_tls);
}
