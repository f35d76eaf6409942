#include "hba_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/file_stamps.h"
#include "replication/base/guarded_open.h"
#include "replication/base/networks.h"
#include "proxy_conf.h"

static const char section[] = "auth", rules_setting[] = "auth_hba_file",
                  maps_setting[] = "auth_ident_file";

/* Reads without stdio, whose buffer would keep the passwords in the options. A file that is cut short would lose rules, so the size
 * must be exact. */
static int read_exactly(int fd, size_t size, const char *path, struct hba_bytes *out, struct err *e)
{
    char *text = malloc(size + 1);
    size_t n = 0;
    ssize_t got = 0;
    if (!text)
        return err_set(e, ERR_NOMEM, "out of memory");
    while (n <= size && (got = read(fd, text + n, size + 1 - n)) > 0)
        n += (size_t)got;
    if (got == 0 && n == size) {
        *out = (struct hba_bytes){text, n};
        return 0;
    }
    const int rc = got < 0 ? err_errno(e, errno, "cannot read \"%.150s\"", path)
                           : err_set(e, ERR_IO, "\"%.150s\" changed while it was read", path);
    explicit_bzero(text, n);
    free(text);
    return rc;
}

static int read_rules_file(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    file_stamps_add(arg, path);
    struct stat st;
    int rc;
    const int fd = guarded_open(path, O_RDONLY | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &st) != 0)
        rc = err_set(e, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, "cannot read \"%.150s\": %s", path,
                     strerror(errno));
    else if (!S_ISREG(st.st_mode) || st.st_size > HBA_FILE_BYTES_MAX)
        rc = err_set(e, ERR_INVALID, "\"%.150s\" is not a regular file of at most %d MB", path,
                     HBA_FILE_BYTES_MAX >> 20);
    else
        rc = read_exactly(fd, (size_t)st.st_size, path, out, e);
    if (fd >= 0)
        (void)close(fd);
    return rc;
}

static int is_included_name(const struct dirent *entry)
{
    const char *dot = strrchr(entry->d_name, '.');
    return entry->d_name[0] != '.' && entry->d_type != DT_DIR && dot && strcmp(dot, ".conf") == 0;
}

static int compare_names(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int list_rules_directory(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    file_stamps_add(arg, path);
    struct dirent **entries;
    size_t bytes = 1;
    const int n = scandir(path, &entries, is_included_name, compare_names);
    if (n < 0)
        return err_errno(e, errno, "cannot read the directory \"%.150s\"", path);
    for (int i = 0; i < n; i++)
        bytes += strlen(entries[i]->d_name) + 1;
    *out = (struct hba_bytes){malloc(bytes), 0};
    for (int i = 0; i < n; i++) {
        const size_t name_bytes = strlen(entries[i]->d_name) + 1;
        if (out->p) {
            memcpy(out->p + out->n, entries[i]->d_name, name_bytes);
            out->n += name_bytes;
        }
        free(entries[i]);
    }
    free(entries);
    return out->p ? 0 : err_set(e, ERR_NOMEM, "out of memory");
}

const struct hba_reader hba_files_reader = {read_rules_file, list_rules_directory, NULL};

static bool add_file(struct hba *h, enum hba_file_kind kind, const char *path,
                     struct conf_diags *diags)
{
    struct err e = {0};
    const struct hba_reader reader = {read_rules_file, list_rules_directory, diags->src->read};
    if (!*path || hba_add_file(h, kind, path, &reader, &e) == 0)
        return true;
    conf_diag_add(diags, false, section, kind == HBA_FILE_RULES ? rules_setting : maps_setting,
                  "%s", e.text);
    return false;
}

/* Returns what else the configuration lacks for a rule, or NULL. */
static const char *missing_for(const struct config *c, const struct hba_rule *rule)
{
    bool has_ca = false;
    for (int i = 0; i < c->n_listens; i++)
        has_ca = has_ca || (c->listens[i].tls != TLS_OFF && *c->listens[i].tls_ca_file);
    if (rule->clientcert != HBA_CLIENTCERT_OFF && !has_ca)
        return "no listener can verify a client certificate; set tls and tls_ca_file";
    if (rule->map && !*c->auth.auth_ident_file)
        return "there are no maps; set auth_ident_file";
    return NULL;
}

static void warn_of_lines(const struct config *c, struct conf_diags *diags)
{
    const struct hba_rule *rule;
    const struct hba_mapping *mapping;
    if (!hba_rule_at(c->hba, 0))
        conf_diag_add(diags, false, section, rules_setting,
                      "\"%.150s\" has no rules, so nobody could log in", c->auth.auth_hba_file);
    for (int i = 0; (rule = hba_rule_at(c->hba, i)); i++) {
        const char *why = rule->unsupported ? rule->unsupported : missing_for(c, rule);
        if (why)
            conf_diag_add(diags, true, section, rules_setting, "%s:%d refuses its logins: %s",
                          rule->file, rule->line, why);
    }
    for (int i = 0; (mapping = hba_mapping_at(c->hba, i)); i++)
        if (mapping->unsupported)
            conf_diag_add(diags, true, section, maps_setting, "%s:%d refuses its logins: %s",
                          mapping->file, mapping->line, mapping->unsupported);
}

bool hba_files_serves_only_this_host(const struct listen_conf *l)
{
    return !*l->proxy_protocol_from &&
           (strcmp(l->address, "localhost") == 0 || networks_is_loopback(slice_of(l->address)));
}

void hba_files_load(struct config *c, struct conf_diags *diags)
{
    const struct auth_conf *a = &c->auth;
    for (int i = 0; i < c->n_listens; i++) {
        struct listen_conf *l = &c->listens[i];
        l->has_login_rules =
            a->auth_hba == AUTH_HBA_SERVER || *a->auth_hba_file ||
            (a->auth_hba == AUTH_HBA_REMOTE && !hba_files_serves_only_this_host(l));
        c->reads_server_rules |= l->has_login_rules && !*a->auth_hba_file;
    }
    if (a->auth_hba == AUTH_HBA_SERVER && (*a->auth_hba_file || *a->auth_ident_file)) {
        conf_diag_add(diags, false, section, *a->auth_hba_file ? rules_setting : maps_setting,
                      "cannot be used with auth_hba = server; remove one of them");
        return;
    }
    if (!*a->auth_hba_file) {
        if (*a->auth_ident_file)
            conf_diag_add(diags, true, section, maps_setting, "is not used without auth_hba_file");
        return;
    }
    struct hba *h = hba_new();
    if (!h) {
        conf_diag_add(diags, false, section, rules_setting, "out of memory");
        return;
    }
    const bool has_rules = add_file(h, HBA_FILE_RULES, a->auth_hba_file, diags);
    if (!add_file(h, HBA_FILE_MAPS, a->auth_ident_file, diags) || !has_rules) {
        hba_unref(h);
        return;
    }
    c->hba = h;
    warn_of_lines(c, diags);
}
