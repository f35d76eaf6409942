/* pgpool.conf: settings by the table of their names; backends with their numbers become the nodes of one cluster. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "access.h"
#include "draft.h"
#include "import.h"
#include "nodes.h"
#include "pairs.h"
#include "source.h"

enum { VALUE_MAX = 2048, BACKENDS_MAX = 128, WEIGHT_MAX = 1000 };

struct pgpool {
    struct draft *d;
    /* The names are in lower case. */
    struct pairs settings;
};

/* name = 'value' # comment; a doubled quote and a backslash are as in postgresql.conf, and the "=" may be missing there. */
static bool split(const char *text, char name[TOPO_NAME_MAX], char value[VALUE_MAX])
{
    size_t n = strcspn(text, " \t=#"), v = 0;
    if (n == 0 || !slice_copy(name, TOPO_NAME_MAX, (struct slice){text, n}))
        return false;
    text += n + strspn(text + n, " \t");
    text += *text == '=';
    text += strspn(text, " \t");
    const char quote = *text == '\'' || *text == '"' ? *text : '\0';
    const bool quoted = quote;
    for (text += quoted; *text && (quoted || *text != '#'); text++) {
        if (quoted && *text == quote && *++text != quote)
            break;
        if (quoted && *text == '\\' && text[1])
            text++;
        if (v + 1 < VALUE_MAX)
            value[v++] = *text;
    }
    while (!quoted && v > 0 && strchr(" \t", value[v - 1]))
        v--;
    value[v] = '\0';
    return true;
}

static void read_settings(struct pgpool *p, const struct source *s)
{
    char name[TOPO_NAME_MAX], value[VALUE_MAX];
    for (const struct source_line *at = s->lines; at < s->lines + s->n; at++) {
        if (!*at->text || *at->text == '#')
            continue;
        if (!split(at->text, name, value)) {
            draft_refuse(p->d, at, "expected \"name = value\"");
            continue;
        }
        for (char *c = name; *c; c++)
            *c = (char)tolower((unsigned char)*c);
        if (!pairs_put(&p->settings, name, value, at))
            draft_out_of_memory(p->d);
    }
}

/* The table's row for a name without its number, or for a group of names. */
static const struct foreign_name *find(const char *name)
{
    const struct foreign_name *f = foreign_find(foreign_pgpool, foreign_n_pgpool, name);
    for (int i = 0; !f && i < foreign_n_pgpool; i++) {
        const size_t n = strlen(foreign_pgpool[i].name) - 1;
        if (foreign_pgpool[i].name[n] == '*' && strncasecmp(foreign_pgpool[i].name, name, n) == 0)
            f = &foreign_pgpool[i];
    }
    return f;
}

static bool is_off(const char *value)
{
    static const char *const words[] = {"", "off", "no", "false", "0", "f", "n"};
    return slice_ieq_any(slice_of(value), words, ARRAY_LEN(words));
}

/* Returns the setting if it is there and neither off nor empty, else NULL. */
static const struct pair *active(const struct pgpool *p, const char *name)
{
    const struct pair *found = pairs_find(&p->settings, name);
    return found && !is_off(found->value) ? found : NULL;
}

/* ---- Backends ---- */

/* Returns a setting of backend `number`, such as backend_port0, or NULL. */
static const struct pair *backend_setting(const struct pgpool *p, const char *name, int number)
{
    char whole[TOPO_NAME_MAX];
    (void)snprintf(whole, sizeof(whole), "backend_%s%d", name, number);
    return pairs_find(&p->settings, whole);
}

static bool backend_server(const struct pgpool *p, int number, struct nodes_server *s)
{
    const struct pair *host = backend_setting(p, "hostname", number);
    const struct pair *port = backend_setting(p, "port", number);
    if (!host)
        return false;
    s->at = host->at;
    (void)str_copy(s->host, sizeof(s->host), *host->value ? host->value : "/var/run/postgresql");
    (void)str_copy(s->port, sizeof(s->port), port ? port->value : "");
    return true;
}

/* Returns -1 if the backend has no weight, or one that is no number. */
static double backend_weight(const struct pgpool *p, int number)
{
    const struct pair *weight = backend_setting(p, "weight", number);
    char *end = NULL;
    const double w = weight ? strtod(weight->value, &end) : -1;
    return weight && end != weight->value && !*end && (w == 0 || (w > 1e-9 && w < 1e9)) ? w : -1;
}

/* Weights are relative and may be fractions there; here they are whole numbers up to 1000. */
static double weight_scale(const struct pgpool *p)
{
    double top = 0;
    bool fractions = false;
    for (int i = 0; i < BACKENDS_MAX; i++) {
        const double w = backend_weight(p, i);
        top = w > top ? w : top;
        fractions = fractions || w != (double)(long long)w;
    }
    return fractions || top > WEIGHT_MAX ? 100 / top : 1;
}

static void write_backend(struct pgpool *p, int number, const struct nodes_server *s)
{
    char section[NODES_SECTION_MAX], text[32];
    const struct pair *flag = backend_setting(p, "flag", number);
    const struct pair *weight = backend_setting(p, "weight", number);
    const double w = backend_weight(p, number) * weight_scale(p);
    nodes_write_node(p->d, s, "main", NULL, section);
    if (w >= 0) {
        /* A weight of 0 has a meaning of its own, so a small one is rounded up. */
        (void)snprintf(text, sizeof(text), "%d", w > 0 && w < 1 ? 1 : (int)(w + 0.5));
        (void)draft_set(p->d, section, "weight", text, s->at);
    } else if (weight) {
        draft_note(p->d, weight->at, false, "This weight is no number.");
    }
    if (flag && strcasestr(flag->value, "DISALLOW_TO_FAILOVER"))
        (void)draft_set(p->d, section, "promotable", "off", flag->at);
    if (flag && strcasestr(flag->value, "ALWAYS_"))
        draft_note(p->d, flag->at, false,
                   "tanist finds out the role of a node by itself. For a service that fails over "
                   "by itself set mode = follow in section [failover].");
}

/* Returns how many nodes there are. */
static int write_backends(struct pgpool *p)
{
    struct nodes_server seen[BACKENDS_MAX];
    int n = 0;
    for (int number = 0; number < BACKENDS_MAX; number++) {
        if (!backend_server(p, number, &seen[n]))
            continue;
        int i = 0;
        while (!nodes_same_server(&seen[i], &seen[n]))
            i++;
        if (i < n)
            draft_note(p->d, seen[n].at, false,
                       "An earlier backend is the same server. It is one node here.");
        else
            write_backend(p, number, &seen[n++]);
    }
    return n;
}

/* tanist needs physical replicas. In the other modes each backend is a primary that takes writes. */
static void check_mode(struct pgpool *p, int n_nodes)
{
    const struct pair *mode = pairs_find(&p->settings, "backend_clustering_mode");
    const struct pair *sub_mode = active(p, "master_slave_sub_mode");
    const struct pair *other = active(p, "replication_mode");
    const bool old_streaming = active(p, "master_slave_mode");
    const bool raw = mode ? strcasecmp(mode->value, "raw") == 0 : !old_streaming;
    if (mode && !raw && strcasecmp(mode->value, "streaming_replication") != 0)
        other = mode;
    else if (!other && old_streaming && sub_mode && strcasecmp(sub_mode->value, "stream") != 0)
        other = sub_mode;
    other = other ? other : active(p, "native_replication_mode");
    if (other)
        draft_refuse(p->d, other->at,
                     "tanist needs PostgreSQL's streaming replication: in this mode it would write "
                     "to only one backend. Rebuild the others with pg_basebackup -R first");
    if (raw && n_nodes > 1)
        draft_note(
            p->d, mode ? mode->at : NULL, false,
            "The file does not say that the backends use streaming replication. tanist "
            "needs one primary and its replicas; `tanist check --live` shows what they are.");
    if (raw && mode)
        (void)draft_set(p->d, "routing", "read_write_split", "off", mode->at);
}

/* ---- Settings ---- */

/* Function lists are regular expressions there. */
static void take_functions(struct pgpool *p, const struct foreign_name *f, const char *value,
                           const struct source_line *at)
{
    if (strpbrk(value, "^$.*+?[](|\\"))
        draft_note(p->d, at, false,
                   "Patterns are not supported: list the names of the functions in %s of section "
                   "[routing]. Most need no entry: tanist reads from the catalogs what writes.",
                   f->setting);
    else if (*value)
        (void)draft_set(p->d, "routing", f->setting, value, at);
}

/* With ssl = on Pgpool-II offers TLS to clients, and verifies the backends if it has a CA. */
static void take_tls(struct pgpool *p)
{
    const struct pair *ssl = active(p, "ssl"), *cert = active(p, "ssl_cert");
    const struct pair *key = active(p, "ssl_key"), *ca = active(p, "ssl_ca_cert");
    const struct pair *ca_dir = active(p, "ssl_ca_cert_dir"), *crl = active(p, "ssl_crl_file");
    (void)draft_set(p->d, "listen main", "tls", "off", NULL);
    if (!ssl)
        return;
    if (cert && key) {
        (void)draft_set(p->d, "listen main", "tls", "allow", ssl->at);
        access_set_file(p->d, "listen main", "tls_cert_file", cert->value, cert->at);
        access_set_file(p->d, "listen main", "tls_key_file", key->value, key->at);
    } else {
        draft_note(p->d, ssl->at, false,
                   "Without ssl_cert and ssl_key clients get no TLS. For TLS set tls, "
                   "tls_cert_file and tls_key_file in section [listen main].");
    }
    if (ca || ca_dir)
        (void)draft_set(p->d, "server_tls", "mode", "verify-ca", ssl->at);
    if (ca) {
        access_set_file(p->d, "server_tls", "ca_file", ca->value, ca->at);
        draft_note(p->d, ca->at, false,
                   "tanist verifies the nodes with this CA, and refuses a node without TLS.");
    } else if (ca_dir) {
        /* A folder is no valid ca_file, so the check fails. None would mean the system's CAs. */
        access_set_file(p->d, "server_tls", "ca_file", ca_dir->value, ca_dir->at);
        draft_note(p->d, ca_dir->at, false,
                   "Put the certificates into one file. Name it in ca_file of section [server_tls] "
                   "and in sslrootcert of `monitor`.");
    }
    if (crl && cert && key && ca) {
        access_set_file(p->d, "listen main", "tls_ca_file", ca->value, ca->at);
        access_set_file(p->d, "listen main", "tls_crl_file", crl->value, crl->at);
    } else if (crl) {
        draft_restrict(p->d, crl->at, "Set tls_ca_file and tls_crl_file in section [listen main].");
    }
}

/* Appends a condition for the users of pool_passwd, whose lines are "user:password". */
static void add_listed_users(struct strbuf *query, const struct source *list)
{
    char name[TOPO_NAME_MAX];
    strbuf_adds(query, " AND rolname IN (NULL");
    for (int i = 0; i < list->n; i++) {
        const char *line = list->lines[i].text;
        if (!*line || *line == '#' || !strchr(line, ':'))
            continue;
        (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(line, ":"), line);
        strbuf_adds(query, ", ");
        strbuf_add_sql_literal(query, name);
    }
    strbuf_addc(query, ')');
}

/* For md5 and SCRAM, Pgpool-II knows only the users in pool_passwd. at is any line of the file. */
static void take_user_list(struct pgpool *p, const struct source_line *at)
{
    const struct pair *given = pairs_find(&p->settings, "pool_passwd");
    const bool has_hba = active(p, "enable_pool_hba");
    char path[SOURCE_PATH_MAX], text[sizeof(((struct auth_conf *)NULL)->auth_query)];
    struct source list = {0};
    struct err e = {0};
    struct strbuf query;
    if ((given && !*given->value) || (!has_hba && active(p, "allow_clear_text_frontend_auth")))
        return;
    source_path(given ? given->at : at, given ? given->value : "pool_passwd", path);
    strbuf_init(&query, text, sizeof(text));
    strbuf_adds(&query, ACCESS_AUTH_QUERY);
    const bool read = source_read(&list, path, &e) == 0;
    add_listed_users(&query, &list);
    source_free(&list);
    if (read && !query.truncated) {
        draft_comment(p->d, "auth",
                      "Only the users of pool_passwd may log in, with their passwords of "
                      "PostgreSQL. Remove auth_query to admit all roles.");
        (void)draft_set(p->d, "auth", "auth_query", text, NULL);
    } else if (read || given || has_hba || source_exists(path)) {
        draft_restrict(p->d, given ? given->at : NULL,
                       "The users of pool_passwd are not taken over (%s), so every role may log in "
                       "with its password. Limit that with auth_file or auth_query in [auth].",
                       read ? "they are too many" : e.text);
    } else {
        draft_note(p->d, NULL, false,
                   "There is no pool_passwd beside this file, so every role may log in with its "
                   "password. If Pgpool-II has one, import again with it.");
    }
}

static void take_delay(struct pgpool *p, const struct pair *s)
{
    draft_take(p->d, find(s->name), NULL, s->value, s->at);
    if (!is_off(s->value) && !s->value[strspn(s->value, "0123456789")])
        draft_note(p->d, s->at, false,
                   "The number is taken as milliseconds, as Pgpool-II reads it now. Its first "
                   "versions with this setting read seconds: check max_lag in section [routing].");
}

static void take_socket_dir(struct pgpool *p, const struct pair *s)
{
    char first[VALUE_MAX];
    const size_t n = strcspn(s->value, ", ");
    (void)snprintf(first, sizeof(first), "%.*s", (int)n, s->value);
    (void)draft_set(p->d, "tanist", "unix_socket_dir", first, s->at);
    if (s->value[n])
        draft_note(p->d, s->at, false, "tanist has one folder of Unix sockets: the first.");
}

/* Is the setting read by a function that asks for it by name? name has no number at its end. */
static bool is_taken_elsewhere(const char *name)
{
    static const char *const names[] = {"backend_hostname",
                                        "backend_port",
                                        "backend_weight",
                                        "backend_flag",
                                        "backend_clustering_mode",
                                        "listen_addresses",
                                        "enable_pool_hba",
                                        "unix_socket_permissions",
                                        "sr_check_user",
                                        "pool_passwd",
                                        "sr_check_database",
                                        "ssl",
                                        "ssl_cert",
                                        "ssl_key",
                                        "ssl_ca_cert",
                                        "ssl_ca_cert_dir",
                                        "ssl_crl_file"};
    return slice_eq_any(slice_of(name), names, ARRAY_LEN(names));
}

/* Settings whose meaning here differs from what their name says. Returns false for the others. */
static bool take_special(struct pgpool *p, const struct pair *s)
{
    if (strcmp(s->name, "port") == 0) {
        (void)draft_set(p->d, "listen main", "port", s->value, s->at);
    } else if (strcmp(s->name, "delay_threshold_by_time") == 0) {
        take_delay(p, s);
    } else if (strcmp(s->name, "unix_socket_directories") == 0) {
        take_socket_dir(p, s);
    } else if (strcmp(s->name, "statement_level_load_balance") == 0) {
        (void)draft_set(p->d, "routing", "balance_by", is_off(s->value) ? "session" : "statement",
                        s->at);
    } else if (strcmp(s->name, "log_connections") == 0 ||
               strcmp(s->name, "log_disconnections") == 0) {
        const bool on = active(p, "log_connections") || active(p, "log_disconnections");
        (void)draft_set(p->d, "tanist", "log_connections", on ? "on" : "off", s->at);
    } else if (strcmp(s->name, "disable_load_balance_on_write") == 0) {
        if (strcasecmp(s->value, "always") == 0)
            draft_note(p->d, s->at, false,
                       "Not needed as a rule: a session that has written reads on replicas only "
                       "what it wrote or newer. consistency = primary in section [routing] reads "
                       "everything on the primary.");
    } else {
        return false;
    }
    return true;
}

static void take_setting(struct pgpool *p, const struct pair *s)
{
    char name[TOPO_NAME_MAX];
    size_t n = strlen(s->name);
    while (n > 0 && isdigit((unsigned char)s->name[n - 1]))
        n--;
    (void)snprintf(name, sizeof(name), "%.*s", (int)n, s->name);
    const struct foreign_name *f = find(name);
    if (is_taken_elsewhere(name) || take_special(p, s))
        return;
    if (!f)
        draft_note(p->d, s->at, is_off(s->value), "This setting of Pgpool-II is not known.");
    else if (f->setting && s->name[n])
        draft_note(p->d, s->at, false, "In tanist %s holds for all nodes.", f->setting);
    else if (f->setting && strstr(f->setting, "_functions"))
        take_functions(p, f, s->value, s->at);
    else if (f->setting && strcmp(f->section, "pool") == 0)
        draft_take(p->d, f, "pool *", s->value, s->at);
    else if (f->setting ? *s->value != '\0' : !is_off(s->value))
        draft_take(p->d, f, NULL, s->value, s->at);
}

static void take_all(struct pgpool *p, const struct source *s)
{
    const struct pair *hba = active(p, "enable_pool_hba");
    const struct pair *addresses = pairs_find(&p->settings, "listen_addresses");
    /* The defaults of Pgpool-II. */
    (void)draft_set(p->d, "listen main", "address", "127.0.0.1", NULL);
    (void)draft_set(p->d, "listen main", "port", "9999", NULL);
    for (int i = 0; i < p->settings.n; i++)
        take_setting(p, &p->settings.all[i]);
    take_tls(p);
    take_user_list(p, &s->lines[0]);
    access_check_socket_mode(p->d, pairs_find(&p->settings, "unix_socket_permissions"));
    if (addresses && !*addresses->value)
        draft_note(p->d, addresses->at, false, "tanist always has a TCP port, here on 127.0.0.1.");
    access_listen(p->d, addresses,
                  hba ? access_take_hba(p->d, "pool_hba.conf", hba->at) : ACCESS_ALL);

    /* "nobody" is the default of Pgpool-II, and no role. */
    nodes_monitor(p->d, "main",
                  pairs_is(&p->settings, "sr_check_user", "nobody")
                      ? ""
                      : pairs_value(&p->settings, "sr_check_user"),
                  pairs_value(&p->settings, "sr_check_database"));
    nodes_explain_monitor(p->d, "main");
    const int n_nodes = write_backends(p);
    if (n_nodes == 0)
        draft_refuse(p->d, NULL,
                     "the file names no server (backend_hostname0); is it pgpool.conf?");
    check_mode(p, n_nodes);
    nodes_failover(p->d, "manual");
}

void import_pgpool(struct draft *d, const struct source *s)
{
    struct pgpool p = {.d = d};
    read_settings(&p, s);
    take_all(&p, s);
    pairs_fini(&p.settings);
}
