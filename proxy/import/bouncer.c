/* Reads pgbouncer.ini, and takes section [pgbouncer] by the table of its names. */
#include "bouncer.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "draft.h"
#include "import.h"
#include "source.h"

/* "name = value", each perhaps in quotes. False: it is none. */
static bool split_pair(const char *text, char name[BOUNCER_TEXT_MAX], char value[BOUNCER_TEXT_MAX])
{
    size_t n = 0;
    const char *p = text;
    if (*p == '"') {
        for (p++; *p && (*p != '"' || p[1] == '"'); p++) {
            p += *p == '"';
            if (n + 1 < BOUNCER_TEXT_MAX)
                name[n++] = *p;
        }
        p += *p == '"';
    } else {
        for (; *p && *p != '=' && *p != ' ' && *p != '\t'; p++)
            if (n + 1 < BOUNCER_TEXT_MAX)
                name[n++] = *p;
    }
    name[n] = '\0';
    p += strspn(p, " \t");
    if (n == 0 || *p != '=')
        return false;
    struct slice v = slice_trim(slice_of(p + 1));
    if (v.n >= 2 && strchr("'\"", v.p[0]) && memchr(v.p + 1, v.p[0], v.n - 1) == v.p + v.n - 1)
        v = (struct slice){v.p + 1, v.n - 2};
    (void)snprintf(value, BOUNCER_TEXT_MAX, "%.*s", (int)v.n, v.p);
    return true;
}

/* Returns the list that the lines below a section's title belong in, or NULL. */
static struct pairs *section_of(struct bouncer *b, const struct source_line *at)
{
    const struct slice name = slice_trim((struct slice){at->text + 1, strcspn(at->text + 1, "]")});
    if (slice_ieq(name, "pgbouncer"))
        return &b->settings;
    if (slice_ieq(name, "databases"))
        return &b->databases;
    if (slice_ieq(name, "users"))
        return &b->users;
    if (slice_ieq(name, "peers"))
        draft_note(b->d, at, false, "Cancel requests must reach the daemon that has the session.");
    else
        draft_refuse(b->d, at, "pgbouncer has no such section");
    return NULL;
}

static void read_pairs(struct bouncer *b, const struct source *s)
{
    char name[BOUNCER_TEXT_MAX], value[BOUNCER_TEXT_MAX];
    struct pairs *section = NULL;
    bool in_section = false;
    for (const struct source_line *at = s->lines; at < s->lines + s->n; at++) {
        if (!*at->text || strchr(";#", *at->text))
            continue;
        if (*at->text == '[') {
            section = section_of(b, at);
            in_section = true;
        } else if (!in_section) {
            draft_refuse(b->d, at,
                         "expected a section such as [pgbouncer]; is this pgbouncer.ini?");
        } else if (strlen(at->text) >= BOUNCER_TEXT_MAX) {
            draft_refuse(b->d, at, "the line is longer than %d bytes", BOUNCER_TEXT_MAX - 1);
        } else if (!split_pair(at->text, name, value)) {
            draft_refuse(b->d, at, "expected \"name = value\"");
        } else if (section) {
            for (char *c = name; section == &b->settings && *c; c++)
                *c = (char)tolower((unsigned char)*c);
            if (!pairs_put(section, name, value, at))
                draft_out_of_memory(b->d);
        }
    }
}

/* ---- [pgbouncer] ---- */

static bool is_on(const char *value)
{
    return strcmp(value, "1") == 0 || strcasecmp(value, "on") == 0 ||
           strcasecmp(value, "true") == 0 || strcasecmp(value, "yes") == 0;
}

/* Does a list of TLS versions exclude 1.2, which tanist accepts by default? */
static bool excludes_tls12(const char *list)
{
    return strcasestr(list, "tlsv1.3") && !strcasestr(list, "tlsv1.2") &&
           !strcasestr(list, "secure") && !strcasestr(list, "all");
}

/* Settings whose meaning here differs from what their name says. Returns false for the others. */
static bool take_special(struct bouncer *b, const struct pair *p)
{
    const bool is_console_list =
        strcmp(p->name, "admin_users") == 0 || strcmp(p->name, "stats_users") == 0;
    if (strcmp(p->name, "log_connections") == 0 || strcmp(p->name, "log_disconnections") == 0) {
        const bool on = is_on(pairs_value(&b->settings, "log_connections")) ||
                        is_on(pairs_value(&b->settings, "log_disconnections"));
        (void)draft_set(b->d, "tanist", "log_connections", on ? "on" : "off", p->at);
    } else if (is_console_list && strchr(p->value, '*')) {
        draft_note(b->d, p->at, false,
                   "In tanist * would mean every user. List the roles in %s of section [admin].",
                   p->name);
    } else if (strcmp(p->name, "disable_pqexec") == 0 && is_on(p->value)) {
        draft_restrict(b->d, p->at, "tanist always allows queries with several statements.");
    } else if (strcmp(p->name, "client_tls_protocols") == 0 && excludes_tls12(p->value)) {
        (void)draft_set(b->d, "listen main", "tls_min_version", "TLSv1.3", p->at);
    } else if (strcmp(p->name, "server_tls_protocols") == 0 && excludes_tls12(p->value)) {
        (void)draft_set(b->d, "server_tls", "min_version", "TLSv1.3", p->at);
    } else if (strcmp(p->name, "server_lifetime") == 0 && strcmp(p->value, "0") == 0) {
        draft_note(b->d, p->at, false,
                   "In pgbouncer 0 closes a server connection after one use; in tanist it would "
                   "mean no limit. The default applies.");
    } else if (strcmp(p->name, "unix_socket_dir") == 0 && *p->value && *p->value != '/') {
        draft_note(b->d, p->at, false,
                   "Set unix_socket_dir in section [tanist] to an absolute path.");
    } else {
        /* Taken by bouncer_take_auth() and access.c. */
        return slice_starts(slice_of(p->name), "auth_") || strcmp(p->name, "listen_addr") == 0 ||
               strcmp(p->name, "unix_socket_mode") == 0;
    }
    return true;
}

static void take_setting(struct bouncer *b, const struct pair *p)
{
    const struct foreign_name *f = foreign_find(foreign_bouncer, foreign_n_bouncer, p->name);
    if (!f) {
        draft_note(b->d, p->at, false, "This setting of pgbouncer is not known.");
        return;
    }
    if (take_special(b, p))
        return;
    if (!f->setting) {
        if (*p->value)
            draft_note(b->d, p->at, f->harmless || strcasecmp(p->value, f->fixed) == 0, "%s",
                       f->advice);
        return;
    }
    const char *section = strcmp(f->section, "pool") == 0     ? "pool *"
                          : strcmp(f->section, "listen") == 0 ? "listen main"
                                                              : f->section;
    if (strstr(f->setting, "_file"))
        access_set_file(b->d, section, f->setting, p->value, p->at);
    else
        draft_take(b->d, f, section, p->value, p->at);
}

/* Each default of pgbouncer that differs from tanist's is written, or else named. */
static void take_defaults(struct bouncer *b)
{
    static const struct {
        const char *name, *value;
        /* A comment above this section says what applies instead. NULL: the value is written. */
        const char *section, *instead;
    } defaults[] = {
        {"client_tls_sslmode", "disable", NULL, NULL},
        {"log_connections", "1", NULL, NULL},
        {"log_disconnections", "1", NULL, NULL},
        {"query_wait_timeout", "120", NULL, NULL},
        {"max_client_conn", "100", "tanist", "tanist admits 10000 clients"},
        {"reserve_pool_size", "0", "pool *",
         "a pool grows by the connections that are idle or blocked"},
        {"server_login_retry", "15", "pool *",
         "tanist tries again after 500ms, so that a failover is short"},
        {"unix_socket_dir", "/tmp", "tanist", "tanist has no Unix socket for applications"},
    };
    for (size_t i = 0; i < ARRAY_LEN(defaults); i++) {
        if (pairs_find(&b->settings, defaults[i].name))
            continue;
        if (defaults[i].instead)
            draft_comment(b->d, defaults[i].section, "pgbouncer's default is %s = %s; %s.",
                          defaults[i].name, defaults[i].value, defaults[i].instead);
        else if (!pairs_put(&b->settings, defaults[i].name, defaults[i].value, NULL))
            draft_out_of_memory(b->d);
    }
}

static void take_all(struct bouncer *b)
{
    take_defaults(b);
    const struct pair *addresses = pairs_find(&b->settings, "listen_addr");
    (void)draft_set(b->d, "listen main", "address", "127.0.0.1", NULL);
    for (int i = 0; i < b->settings.n; i++)
        take_setting(b, &b->settings.all[i]);
    if (!draft_get(b->d, "pool *", "pool_mode")) {
        draft_comment(b->d, "pool *",
                      "pgbouncer's default. In tanist pool_mode = transaction keeps what a session "
                      "has set, and needs fewer server connections.");
        (void)draft_set(b->d, "pool *", "pool_mode", "session", NULL);
    }
    if (!addresses || !*addresses->value)
        draft_note(b->d, addresses ? addresses->at : NULL, false,
                   "Without listen_addr pgbouncer has only a Unix socket. tanist always has a TCP "
                   "port, here on 127.0.0.1; unix_socket_dir in section [tanist] adds the socket.");
    bouncer_take_auth(b);
    access_drop_unused_files(b->d);
    access_check_socket_mode(b->d, pairs_find(&b->settings, "unix_socket_mode"));
    bouncer_take_databases(b);
    access_listen(b->d, addresses, ACCESS_ALL);
}

void import_bouncer(struct draft *d, const struct source *s)
{
    struct bouncer b = {.d = d};
    read_pairs(&b, s);
    take_all(&b);
    pairs_fini(&b.settings);
    pairs_fini(&b.databases);
    pairs_fini(&b.users);
}
