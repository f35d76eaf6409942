/* Section [coordination]: several tanists in front of one cluster. */
#include "repl_conf_coordination.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/guarded_open.h"
#include "replication/base/str.h"

#define ROW(member)                                                        \
    .name = #member, .offset = offsetof(struct coordination_conf, member), \
    .size = sizeof(((struct coordination_conf *)0)->member)

const struct conf_setting coordination_rows[COORDINATION_ROWS] = {
    {ROW(etcd), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Comma-separated URLs of etcd 3.4 or later, such as http://10.0.0.1:2379, through "
            "which several tanists elect a leader. Empty: they elect it through the primary. A "
            "change from or to an empty list needs a restart."},
    {ROW(name), .type = CONF_STRING,
     .doc = "Name of this tanist among the others. Empty: the host name, with the port if it is "
            "not 6432."},
    {ROW(address), .type = CONF_STRING,
     .doc = "HOST:PORT at which clients and the other tanists reach this one. Empty: the host name "
            "and the port of the first listener."},
    {ROW(virtual_address), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "An IPv4 address that keepalived moves between the members. A member that loses it "
            "closes the sessions that came through it."},
    {ROW(prefix), .type = CONF_STRING, .def = "/tanist",
     .doc = "The keys in etcd are below PREFIX/CLUSTER/. All members need the same prefix."},
    {ROW(user), .type = CONF_STRING,
     .doc = "User of etcd, if etcd requires authentication. It must read and write all keys below "
            "the prefix."},
    {ROW(password_file), .type = CONF_STRING,
     .doc = "File whose first line is that user's password. A reload reads a new password from the "
            "same file."},
    {ROW(ca_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "CA certificates in PEM for etcd. Empty: the system's. A reload reads this file, "
            "cert_file and key_file again."},
    {ROW(cert_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Client certificate in PEM, if etcd asks for one. If etcd requires authentication, set "
            "user too, and use a certificate without a common name."},
    {ROW(key_file), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Its private key. Empty: it is in cert_file."},
    {ROW(decide), .type = CONF_BOOL, .def = "on",
     .doc = "Whether this tanist may become the leader, which runs the failovers."},
    {ROW(zone), .type = CONF_STRING, .flags = CONF_RELOAD,
     .doc = "Zone of this tanist, if it is one of standby_zones of [failover]. A member at the "
            "primary's site is preferred as the leader."},
    {ROW(patience), .type = CONF_DURATION, .def = "5s", .unit = "s", .min = 2 * USEC_PER_SEC,
     .max = 600 * USEC_PER_SEC,
     .doc = "TTL of a member's write lease: at least 2s, and the same on all members. Writes stop "
            "if neither etcd, failsafe mode nor, in quorum mode, the replicas renew the lease. A "
            "failover waits this long for a member that does not answer."},
    {ROW(failsafe), .type = CONF_BOOL, .def = "on",
     .doc = "Whether writes go on without etcd while all tanists confirm the primary to each "
            "other. It takes effect if it is on in all of them, and not in follow mode."},
};

static int check_url(const char *url, struct err *e)
{
    const struct slice s = slice_of(url);
    const char *host = slice_starts(s, "https://")  ? url + 8
                       : slice_starts(s, "http://") ? url + 7
                                                    : NULL;
    if (!host)
        return err_set(e, ERR_INVALID,
                       "has \"%.100s\", which does not begin with http:// or https://", url);
    if (strpbrk(host, "/?#@ \t") || !*host || *host == ':')
        return err_set(e, ERR_INVALID, "has \"%.100s\", which is not http://HOST:PORT", url);
    const char *colon = strrchr(host, ':');
    int64_t port = 0;
    if (!colon || !str_to_i64(colon + 1, &port) || port < 1 || port > 65535)
        return err_set(e, ERR_INVALID, "has \"%.100s\", which lacks its port (usually 2379)", url);
    return 0;
}

int coordination_urls(const struct coordination_conf *c, char urls[][COORDINATION_URL_MAX],
                      struct err *e)
{
    int n = 0;
    for (const char *p = c->etcd[0] ? c->etcd : NULL; p; n++) {
        const char *comma = strchr(p, ',');
        struct slice s = slice_trim((struct slice){p, comma ? (size_t)(comma - p) : strlen(p)});
        if (s.n && s.p[s.n - 1] == '/')
            s.n--;
        if (n == COORDINATION_URLS_MAX)
            return err_set(e, ERR_LIMIT, "has more than %d URLs", COORDINATION_URLS_MAX);
        if (s.n >= COORDINATION_URL_MAX)
            return err_set(e, ERR_LIMIT, "has a URL of more than %d bytes",
                           COORDINATION_URL_MAX - 1);
        snprintf(urls[n], COORDINATION_URL_MAX, "%.*s", (int)s.n, s.p);
        if (check_url(urls[n], e) != 0)
            return e->code;
        p = comma ? comma + 1 : NULL;
    }
    return n;
}

static int check_file(const char *path, struct err *e)
{
    if (*path && access(path, R_OK) != 0)
        return err_errno(e, errno, "cannot be read: \"%.150s\"", path);
    return 0;
}

/* JSON cannot carry anything else. */
static bool is_utf8(const char *text)
{
    for (size_t left = strlen(text), n; left > 0; text += n, left -= n)
        if ((n = str_utf8_len(text, left)) == 0)
            return false;
    return true;
}

static int check_password(const char *line, const char *path, struct err *e)
{
    if (!line[0])
        return err_set(e, ERR_INVALID, "has no password: \"%.150s\"", path);
    if (strlen(line) >= COORDINATION_PASSWORD_MAX)
        return err_set(e, ERR_LIMIT, "has a password of more than %d bytes: \"%.150s\"",
                       COORDINATION_PASSWORD_MAX - 1, path);
    if (!is_utf8(line))
        return err_set(e, ERR_INVALID, "is not in UTF-8, which etcd needs; convert \"%.150s\"",
                       path);
    return 0;
}

int coordination_password(const struct coordination_conf *c,
                          char password[COORDINATION_PASSWORD_MAX], struct err *e)
{
    char line[COORDINATION_PASSWORD_MAX + 1];
    if (!c->password_file[0]) {
        password[0] = '\0';
        return 0;
    }
    FILE *f = guarded_fopen(c->password_file);
    if (!f)
        return err_errno(e, errno, "cannot be read: \"%.150s\"", c->password_file);
    /* A buffer of stdio would be freed without being wiped. */
    (void)setvbuf(f, NULL, _IONBF, 0);
    if (!fgets(line, sizeof(line), f))
        line[0] = '\0';
    (void)fclose(f);
    line[strcspn(line, "\r\n")] = '\0';
    const int rc = check_password(line, c->password_file, e);
    if (rc == 0)
        (void)str_copy(password, COORDINATION_PASSWORD_MAX, line);
    explicit_bzero(line, sizeof(line));
    return rc;
}

static int check_login(const struct coordination_conf *c, const char **setting, struct err *e)
{
    char password[COORDINATION_PASSWORD_MAX];
    *setting = "user";
    if (!is_utf8(c->user))
        return err_set(e, ERR_INVALID, "is not in UTF-8, which etcd needs");
    *setting = "password_file";
    if (!c->user[0] != !c->password_file[0])
        return err_set(e, ERR_INVALID, "and user belong together: give both or neither");
    const int rc = coordination_password(c, password, e);
    explicit_bzero(password, sizeof(password));
    return rc;
}

/* Keys are made of it. */
static int check_prefix(const char *prefix, struct err *e)
{
    const size_t n = strlen(prefix);
    if (prefix[0] != '/' || n < 2 || prefix[n - 1] == '/')
        return err_set(e, ERR_INVALID, "must begin with a slash and not end with one, as /tanist");
    return 0;
}

int coordination_check(const struct coordination_conf *c, const char **setting, struct err *e)
{
    char urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    const struct {
        const char *name, *path;
    } files[] = {{"ca_file", c->ca_file}, {"cert_file", c->cert_file}, {"key_file", c->key_file}};
    if (!c->etcd[0])
        return 0;
    *setting = "etcd";
    if (coordination_urls(c, urls, e) < 0)
        return e->code;
    *setting = "prefix";
    if (check_prefix(c->prefix, e) != 0)
        return e->code;
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        *setting = files[i].name;
        if (check_file(files[i].path, e) != 0)
            return e->code;
    }
    if (check_login(c, setting, e) != 0)
        return e->code;
    *setting = "cert_file";
    if (c->key_file[0] && !c->cert_file[0])
        return err_set(e, ERR_INVALID, "is needed with key_file");
    return 0;
}
