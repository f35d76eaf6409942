#include "proxy_conf.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/file_stamps.h"
#include "replication/base/ini.h"
#include "replication/base/map.h"
#include "proxy/core/sql/catalog_names.h"
#include "proxy/graph/graph.h"
#include "replication/base/networks.h"
#include "replication/base/secret_file.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf_discover.h"
#include "auth_file.h"
#include "foreign.h"
#include "hba_files.h"
#include "routing_rules.h"
#include "proxy/core/version.h"

/* Loading: tables first (conf_load), then what the tables cannot say: defaults for whole sections, and checks between
 * settings. Every complaint of one run is collected. */

enum { CONTROL_NAME_MAX = sizeof "/.s.PGSQL.65535", USUAL_PORT = 6432 };

/* The first folder that this user can write; an absolute path in any case. */
static void config_default_state_dir(char *out, size_t cap)
{
    static const char system_dir[] = "/var/lib/tanist";
    if (geteuid() == 0 || access(system_dir, W_OK) == 0) {
        (void)str_copy(out, cap, system_dir);
        return;
    }
    const char *xdg = getenv("XDG_STATE_HOME");
    const char *home = getenv("HOME");
    if (!home || home[0] != '/') {
        const struct passwd *pw = getpwuid(geteuid());
        home = pw ? pw->pw_dir : NULL;
    }
    int n;
    if (xdg && xdg[0] == '/')
        n = snprintf(out, cap, "%s/tanist", xdg);
    else if (home && home[0] == '/' && home[1])
        n = snprintf(out, cap, "%s/.local/state/tanist", home);
    else
        n = snprintf(out, cap, "/tmp/tanist-%u", (unsigned)geteuid());
    if (n < 0 || (size_t)n >= cap)
        (void)str_copy(out, cap, "/tmp/tanist");
}

/* A named section that the file does not have at all. */
static void config_add_default(struct config *c, const char *kind, const char *name,
                               struct conf_diags *diags)
{
    int n;
    const struct conf_section *sections = config_sections(&n);
    struct err e = {0};
    if (!conf_add_instance(conf_find_section(sections, n, kind), c, name, &e))
        conf_diag_add(diags, false, kind, name, "%s", e.text);
}

/* How the other tanists and their clients know this one. Needs the first listener. */
static void config_name_member(struct coordination_conf *m, int64_t port)
{
    char host[TOPO_NAME_MAX - sizeof ":65535"] = "tanist";
    (void)gethostname(host, sizeof host - 1);
    if (!*m->name && port == USUAL_PORT)
        (void)str_copy(m->name, sizeof m->name, host);
    else if (!*m->name)
        snprintf(m->name, sizeof m->name, "%s:%lld", host, (long long)port);
    if (!*m->address)
        snprintf(m->address, sizeof m->address, "%s:%lld", host, (long long)port);
}

static void config_fill_missing(struct config *c, struct conf_diags *diags)
{
    if (c->n_listens == 0)
        config_add_default(c, "listen", "main", diags);
    if (c->n_databases == 0)
        config_add_default(c, "database", "*", diags);
    if (map_get(c->pool_names, "*", 1) < 0)
        config_add_default(c, "pool", "*", diags);
    if (*c->repl.coordination.etcd && c->n_listens > 0)
        config_name_member(&c->repl.coordination, c->listens[0].port);
    if (!*c->tanist.state_dir)
        config_default_state_dir(c->tanist.state_dir, sizeof c->tanist.state_dir);
    (void)str_copy(c->repl.state_dir, sizeof c->repl.state_dir, c->tanist.state_dir);
    c->repl.group_readable_secrets = c->tanist.group_readable_secrets;
    (void)str_copy(c->repl.version, sizeof c->repl.version, TANIST_VERSION);
}

/* ---- Checks between settings -------------------------------------------------------------------------------------- */

/* "listen main", as the user wrote it. */
static const char *config_section_label(char *out, size_t cap, const char *kind, const char *name)
{
    snprintf(out, cap, "%s %s", kind, name);
    return out;
}

static void config_check_file(struct conf_diags *diags, const char *section, const char *name,
                              const char *path)
{
    file_stamps_add(diags->src->checked, path);
    if (*path && access(path, R_OK) != 0)
        conf_diag_add(diags, false, section, name, "cannot read \"%.150s\": %s", path,
                      strerror(errno));
}

static void config_check_listen(const struct config *c, int at, struct conf_diags *diags)
{
    const struct listen_conf *l = &c->listens[at];
    char label[96];
    config_section_label(label, sizeof label, "listen", l->name);
    if (!*l->address)
        conf_diag_add(diags, false, label, "address", "is empty; write an address, or * for all");
    for (int i = 0; i < at; i++)
        if (c->listens[i].port == l->port && strcmp(c->listens[i].address, l->address) == 0)
            conf_diag_add(diags, false, label, "port", "%s:%lld is also the address of [listen %s]",
                          l->address, (long long)l->port, c->listens[i].name);
    struct slice bad;
    if (!networks_valid(l->proxy_protocol_from, &bad))
        conf_diag_add(diags, false, label, "proxy_protocol_from",
                      "\"%.*s\" is no address or network; write 192.0.2.7, or 10.0.0.0/8",
                      (int)bad.n, bad.p);
    if (l->tls == TLS_OFF) {
        if (*l->tls_cert_file || *l->tls_key_file)
            conf_diag_add(diags, true, label, "tls", "is off, so the certificate is not used");
        return;
    }
    if (*l->tls_key_file && !*l->tls_cert_file)
        conf_diag_add(diags, false, label, "tls_cert_file", "is needed with tls_key_file");
    if (*l->tls_cert_file && !*l->tls_key_file)
        conf_diag_add(diags, false, label, "tls_key_file", "is needed with tls_cert_file");
    if ((l->tls >= TLS_VERIFY_CA || *l->tls_crl_file || *l->tls_crl_dir) && !*l->tls_ca_file)
        conf_diag_add(diags, false, label, "tls_ca_file",
                      "is needed to verify client certificates");
    config_check_file(diags, label, "tls_cert_file", l->tls_cert_file);
    config_check_file(diags, label, "tls_key_file", l->tls_key_file);
    config_check_file(diags, label, "tls_ca_file", l->tls_ca_file);
    config_check_file(diags, label, "tls_crl_file", l->tls_crl_file);
    config_check_file(diags, label, "tls_crl_dir", l->tls_crl_dir);
}

static void config_check_server_lists(const struct config *c, struct conf_diags *diags)
{
    const struct server_tls_conf *s = &c->server_tls;
    const char *name = *s->crl_file ? "crl_file" : "crl_dir";
    if (!*s->crl_file && !*s->crl_dir)
        return;
    config_check_file(diags, "server_tls", "crl_file", s->crl_file);
    config_check_file(diags, "server_tls", "crl_dir", s->crl_dir);
    if (s->mode < TLS_VERIFY_CA)
        conf_diag_add(diags, false, "server_tls", name, "needs mode verify-ca or verify-full");
    for (int i = 0; i < c->repl.n_clusters; i++)
        if (!strstr(c->repl.clusters[i].monitor, "sslcrl"))
            conf_diag_add(diags, true, "server_tls", name,
                          "does not apply to monitor of cluster %s: add sslcrl or sslcrldir there",
                          c->repl.clusters[i].name);
}

static void config_check_database(struct config *c, struct database_conf *d,
                                  struct conf_diags *diags)
{
    char label[96];
    config_section_label(label, sizeof label, "database", d->name);
    if (strcmp(d->name, "tanist") == 0 || strcmp(d->name, "pgbouncer") == 0)
        conf_diag_add(diags, false, label, NULL, "the name %s belongs to the console", d->name);
    if (!*d->cluster && c->repl.n_clusters == 1)
        (void)str_copy(d->cluster, sizeof d->cluster, c->repl.clusters[0].name);
    if (!*d->cluster && c->repl.n_clusters > 1) {
        conf_diag_add(diags, false, label, "cluster", "is needed because there are %d clusters",
                      c->repl.n_clusters);
        return;
    }
    if (!*d->cluster || repl_conf_cluster_index(&c->repl, d->cluster) >= 0)
        return;
    const char *best = NULL;
    unsigned best_distance = 3;
    for (int i = 0; i < c->repl.n_clusters; i++) {
        unsigned distance = str_distance(d->cluster, c->repl.clusters[i].name, 2);
        if (distance < best_distance) {
            best = c->repl.clusters[i].name;
            best_distance = distance;
        }
    }
    conf_diag_add(diags, false, label, "cluster", "there is no [cluster %s]%s%s%s", d->cluster,
                  best ? "; did you mean \"" : "", best ? best : "", best ? "\"?" : "");
}

static void config_check_login(const struct config *c, const struct database_conf *d,
                               struct conf_diags *diags)
{
    char label[96];
    config_section_label(label, sizeof label, "database", d->name);
    if (*d->password && !*d->user)
        conf_diag_add(diags, true, label, "password", "is not used without user");
    if (*d->user && !*d->password && !*c->auth.auth_file)
        conf_diag_add(diags, true, label, "password",
                      "is empty: nodes that ask for one will refuse the login");
}

static void config_check_pool(const struct pool_conf *p, struct conf_diags *diags)
{
    char label[160];
    config_section_label(label, sizeof label, "pool", p->name);
    if (p->min_pool_size > p->pool_size)
        conf_diag_add(diags, true, label, "min_pool_size",
                      "is more than pool_size, which is what counts");
    if (strcmp(p->name, "*") == 0)
        return;
    const char *dot = strchr(p->name, '.');
    if (!dot || dot == p->name || !dot[1])
        conf_diag_add(diags, false, label, NULL,
                      "the name must be *, DATABASE.USER, DATABASE.* or *.USER");
}

static void config_check_state_dir(const struct config *c, struct conf_diags *diags)
{
    const char *dir = c->tanist.state_dir;
    if (dir[0] != '/')
        conf_diag_add(diags, false, "tanist", "state_dir", "\"%.100s\" is not an absolute path",
                      dir);
    size_t room = sizeof((struct sockaddr_un *)NULL)->sun_path - CONTROL_NAME_MAX;
    if (strlen(dir) > room)
        conf_diag_add(diags, false, "tanist", "state_dir",
                      "is longer than the %zu bytes that the path of a Unix socket in it allows",
                      room);
    if (strlen(c->tanist.unix_socket_dir) > room)
        conf_diag_add(diags, false, "tanist", "unix_socket_dir",
                      "is longer than the %zu bytes that the path of a Unix socket in it allows",
                      room);
}

static void config_check_http(const struct config *c, struct conf_diags *diags)
{
    const struct http_conf *h = &c->http;
    struct stat st;
    if (*h->node && repl_conf_section_of(&c->repl, h->node) < 0)
        conf_diag_add(diags, false, "http", "node", "there is no [node %s]", h->node);
    if (!*h->address)
        conf_diag_add(diags, false, "http", "address", "is empty; write an address, or * for all");
    config_check_file(diags, "http", "token_file", h->token_file);
    const char *advice = stat(h->token_file, &st) == 0
                             ? secret_file_mode_advice(st.st_mode, c->tanist.group_readable_secrets)
                             : NULL;
    if (advice)
        conf_diag_add(diags, false, "http", "token_file",
                      "others than its owner have access to \"%.150s\": %s", h->token_file, advice);
    if (!h->tls) {
        if (*h->tls_cert_file || *h->tls_key_file)
            conf_diag_add(diags, true, "http", "tls", "is off, so the certificate is not used");
        return;
    }
    if (!*h->tls_cert_file || !*h->tls_key_file)
        conf_diag_add(diags, false, "http", "tls", "needs tls_cert_file and tls_key_file");
    config_check_file(diags, "http", "tls_cert_file", h->tls_cert_file);
    config_check_file(diags, "http", "tls_key_file", h->tls_key_file);
}

static void config_check_virtual_address(const struct config *c, struct conf_diags *diags)
{
    const char *address = c->repl.coordination.virtual_address;
    struct in_addr parsed;
    bool listens = !*address;
    for (const struct listen_conf *l = c->listens; l < c->listens + c->n_listens; l++)
        listens |= strcmp(l->address, "*") == 0 || strcmp(l->address, "0.0.0.0") == 0;
    if (*address && inet_pton(AF_INET, address, &parsed) != 1)
        conf_diag_add(diags, false, "coordination", "virtual_address",
                      "is no IPv4 address; write one such as 10.0.0.100");
    else if (!listens)
        conf_diag_add(diags, false, "coordination", "virtual_address",
                      "reaches no listener; write address = * in a section [listen]");
}

static void config_check(struct config *c, struct conf_diags *diags)
{
    config_check_state_dir(c, diags);
    for (int i = 0; i < c->n_listens; i++)
        config_check_listen(c, i, diags);
    config_check_virtual_address(c, diags);
    for (int i = 0; i < c->n_databases; i++) {
        config_check_database(c, &c->databases[i], diags);
        config_check_login(c, &c->databases[i], diags);
    }
    for (int i = 0; i < c->n_pools; i++)
        config_check_pool(&c->pools[i], diags);
    config_check_http(c, diags);
    config_check_server_lists(c, diags);
    if (c->server_tls.mode == TLS_VERIFY_CA && !*c->server_tls.ca_file)
        conf_diag_add(diags, false, "server_tls", "ca_file",
                      "is needed with mode verify-ca, or any certificate of a public authority "
                      "would pass: name the nodes' authority, or use verify-full");
    config_check_file(diags, "server_tls", "ca_file", c->server_tls.ca_file);
    config_check_file(diags, "server_tls", "cert_file", c->server_tls.cert_file);
    config_check_file(diags, "server_tls", "key_file", c->server_tls.key_file);
    if (*c->server_tls.key_file && !*c->server_tls.cert_file)
        conf_diag_add(diags, false, "server_tls", "cert_file",
                      "is needed because key_file is given");
    if (c->server_tls.mode == TLS_OFF && c->server_tls.channel_binding == BINDING_REQUIRE)
        conf_diag_add(diags, false, "server_tls", "channel_binding",
                      "require needs TLS, but mode is off");
    if (c->auth.method != METHOD_TRUST && c->auth.method != METHOD_SERVER && !*c->auth.auth_query &&
        !*c->auth.auth_file)
        conf_diag_add(diags, false, "auth", "auth_query",
                      "is needed unless method is trust or there is an auth_file");
    if (c->auth.method == METHOD_TRUST_LISTED && !*c->auth.auth_file)
        conf_diag_add(diags, false, "auth", "auth_file",
                      "is needed because method is trust-listed");
    if (*c->auth.auth_file)
        c->secrets = auth_file_load(c->auth.auth_file, diags);
}

/* ---- Function lists -----------------------------------------------------------------------------------------------
 */

bool config_next_function(const char **list, char name[CONF_NAME_MAX], struct slice *item)
{
    while (**list) {
        const char *comma = strchrnul(*list, ',');
        *item = slice_trim((struct slice){*list, (size_t)(comma - *list)});
        *list = *comma ? comma + 1 : comma;
        const char *dot = item->n ? memrchr(item->p, '.', item->n) : NULL;
        size_t skip = dot ? (size_t)(dot + 1 - item->p) : 0;
        size_t n = item->n - skip;
        if (item->n == 0)
            continue;
        for (size_t i = 0; i < n && i < CONF_NAME_MAX - 1; i++) {
            char c = item->p[skip + i];
            name[i] = c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
        }
        name[n < CONF_NAME_MAX ? n : 0] = '\0';
        return true;
    }
    return false;
}

static void config_add_functions(struct config *c, const char *setting, const char *list,
                                 struct conf_diags *diags)
{
    char name[CONF_NAME_MAX];
    struct slice item;
    bool writes = strcmp(setting, "write_functions") == 0;
    while (config_next_function(&list, name, &item)) {
        if (!writes && *name && catalog_names_uses_session(slice_of(name), 0)) {
            conf_diag_add(diags, true, "routing", setting,
                          "%s is ignored, because it uses the state of its session: remove it",
                          name);
            continue;
        }
        if (catalog_add_function(&c->functions, slice_of(name), writes) != 0)
            conf_diag_add(diags, false, "routing", setting, "\"%.*s\" is not a function's name",
                          (int)(item.n < 80 ? item.n : 80), item.p);
    }
}

void config_add_stateless(const struct config *c, struct graph *g)
{
    char name[CONF_NAME_MAX];
    struct slice item;
    for (const char *list = c->routing.stateless_functions;
         config_next_function(&list, name, &item);)
        graph_add_row(g, (const char *const[GRAPH_COLUMNS]){"stateless", [GRAPH_NAME] = name});
}

static void config_build_functions(struct config *c, struct conf_diags *diags)
{
    const struct routing_conf *r = &c->routing;
    char name[CONF_NAME_MAX];
    struct slice item;
    for (const char *list = r->stateless_functions; config_next_function(&list, name, &item);)
        if (!*name)
            conf_diag_add(diags, false, "routing", "stateless_functions", "\"%.*s\" is not a name",
                          (int)(item.n < 80 ? item.n : 80), item.p);
    if (!*r->read_functions && !*r->write_functions)
        return;
    size_t cap = catalog_size(sizeof r->read_functions + sizeof r->write_functions,
                              sizeof r->read_functions + sizeof r->write_functions);
    c->functions_mem = malloc(cap);
    if (!c->functions_mem || catalog_init_plain(&c->functions, c->functions_mem, cap) != 0) {
        conf_diag_add(diags, false, "routing", NULL, "out of memory");
        return;
    }
    config_add_functions(c, "read_functions", r->read_functions, diags);
    config_add_functions(c, "write_functions", r->write_functions, diags);
    catalog_seal(&c->functions);
}

const struct catalog *config_functions(const struct config *c)
{
    return c->functions_mem ? &c->functions : NULL;
}

static void config_free(struct config *c)
{
    free(c->functions_mem);
    auth_file_free(c->secrets);
    hba_unref(c->hba);
    for (int i = 0; c->databases && i < c->n_databases; i++)
        explicit_bzero(c->databases[i].password, sizeof(c->databases[i].password));
    for (int i = 0; i < c->repl.n_clusters; i++)
        explicit_bzero(c->repl.clusters[i].password, sizeof(c->repl.clusters[i].password));
    free(c->databases);
    free(c->pools);
    free(c->users);
    free(c->rules.rules);
    free(c->rules.slots);
    map_free(&c->rule_names);
    map_free(&c->listen_names);
    map_free(&c->database_names);
    map_free(&c->pool_names);
    map_free(&c->user_names);
    free(c);
}

/* ---- Loading ------------------------------------------------------------------------------------------------------ */

static bool is_set_by_user(const struct conf_source *src, const char *set, const char *variable)
{
    bool given = src->environment && getenv(variable);
    for (int i = 0; i < src->n_sets; i++)
        given = given || strncmp(src->sets[i], set, strcspn(set, "=") + 1) == 0;
    return given;
}

/* Without a file nobody has thought about failover, so we do not promote unless told, and leave no slots behind that would keep
 * WAL after a trial. As the weakest of the --set values these still lose against the user's own and against the environment. */
static int config_load_tables(struct config *c, const struct conf_source *src, bool manual_failover,
                              struct conf_diags *diags)
{
    static const char *const cautious[][2] = {
        {"failover.mode=manual", "TANIST_FAILOVER_MODE"},
        {"failover.manage_slots=off", "TANIST_FAILOVER_MANAGE_SLOTS"}};
    const char *sets[CONF_SETS_MAX];
    struct conf_source with = *src;
    with.foreign = foreign_explain;
    for (int i = 0; i < src->n_sets; i++)
        sets[i] = src->sets[i];
    for (size_t i = 0; manual_failover && i < ARRAY_LEN(cautious); i++) {
        if (with.n_sets == CONF_SETS_MAX || is_set_by_user(src, cautious[i][0], cautious[i][1]))
            continue;
        sets[with.n_sets++] = cautious[i][0];
        with.sets = sets;
    }
    int n;
    const struct conf_section *sections = config_sections(&n);
    const int rc = conf_load(c, sections, n, &with, diags);
    diags->src = src; /* `with` ends here */
    return rc;
}

/* False if the connection string is of no use; then checks of the nodes would only repeat that. */
static bool config_take_nodes(struct config *c, const char *conninfo, struct conf_diags *diags)
{
    struct err e = {0};
    if (!conninfo)
        return true;
    if (c->repl.n_clusters || c->repl.n_nodes) {
        conf_diag_add(
            diags, false, "cluster", NULL,
            "clusters come from the configuration or from the connection string, not from both");
        return true;
    }
    if (repl_conf_from_conninfo(&c->repl, conninfo, &e) == 0)
        return true;
    conf_diag_add(diags, false, "connection string", NULL, "%s", e.text);
    return false;
}

static int config_finish(struct config *c, int rc, struct config **out,
                         const struct conf_diags *diags)
{
    if (rc != 0 || diags->n_errors > 0) {
        config_free(c);
        return ERR_INVALID;
    }
    atomic_init(&c->refs, 1);
    *out = c;
    return 0;
}

static struct config *config_new(struct conf_diags *diags)
{
    struct config *c = calloc(1, sizeof *c);
    if (c) {
        /* Each is cleared when it is used: clearing all would make megabytes resident. */
        c->databases = malloc(CONF_DATABASES_MAX * sizeof *c->databases);
        c->pools = malloc(CONF_POOLS_MAX * sizeof *c->pools);
        c->users = malloc(CONF_USERS_MAX * sizeof *c->users);
        c->rules.rules = malloc(RULES_MAX * sizeof *c->rules.rules);
        if (c->databases && c->pools && c->users && c->rules.rules)
            return c;
        config_free(c);
    }
    conf_diag_add(diags, false, "tanist", NULL, "out of memory");
    return NULL;
}

/* Adds the files that settings name to `read`. Rule files are added where they are parsed, because
 * they may include other files. */
static void config_stamp_named_files(const struct config *c, struct file_stamps *read)
{
    const struct coordination_conf *etcd = &c->repl.coordination;
    const char *const paths[] = {c->auth.auth_file, c->http.token_file, etcd->password_file,
                                 etcd->ca_file,     etcd->cert_file,    etcd->key_file};
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        file_stamps_add(read, paths[i]);
    for (int i = 0; i < c->repl.n_clusters; i++)
        file_stamps_add(read, c->repl.clusters[i].password_file);
}

static int config_load_all(const struct conf_source *src, const char *conninfo, bool nodes_later,
                           struct config **out, struct conf_diags *diags)
{
    *out = NULL;
    struct config *c = config_new(diags);
    if (!c)
        return ERR_INVALID;
    int rc = config_load_tables(c, src, conninfo && !src->file, diags);
    bool usable = config_take_nodes(c, conninfo, diags);
    config_fill_missing(c, diags);
    config_stamp_named_files(c, src->read);
    bool none = c->repl.n_clusters == 0 && c->repl.n_nodes == 0;
    if (none && nodes_later && rc == 0 && src->file && ini_file_is_empty(src->file))
        conf_diag_add(diags, false, NULL, NULL, "%s is empty", src->file);
    else if (none && nodes_later && rc == 0)
        conf_diag_add(
            diags, true, "cluster", NULL,
            "there is no cluster here; serve then needs a connection string with all hosts");
    /* A file that could not be read would only make noise about what is missing in it. */
    else if (usable && (rc == 0 || !none))
        repl_conf_check(&c->repl, diags);
    config_check(c, diags);
    config_build_functions(c, diags);
    routing_rules_build(c, diags);
    hba_files_load(c, diags);
    return config_finish(c, rc, out, diags);
}

int config_load(const struct conf_source *src, const char *conninfo, struct config **out,
                struct conf_diags *diags)
{
    return config_load_all(src, conninfo, false, out, diags);
}

int config_load_check(const struct conf_source *src, struct config **out, struct conf_diags *diags)
{
    return config_load_all(src, NULL, true, out, diags);
}

int config_load_local(const struct conf_source *src, struct config **out, struct conf_diags *diags)
{
    *out = NULL;
    struct config *c = config_new(diags);
    if (!c)
        return ERR_NOMEM;
    int rc = config_load_tables(c, src, false, diags);
    config_fill_missing(c, diags);
    atomic_init(&c->refs, 1);
    *out = c;
    return rc;
}

void config_ref(struct config *c)
{
    atomic_fetch_add_explicit(&c->refs, 1, memory_order_relaxed);
}

void config_unref(struct config *c)
{
    if (c && atomic_fetch_sub_explicit(&c->refs, 1, memory_order_acq_rel) == 1)
        config_free(c);
}
