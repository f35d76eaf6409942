#include "access.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "draft.h"
#include "pairs.h"
#include "source.h"

/* ---- TLS ---- */

void access_set_file(struct draft *d, const char *section, const char *name, const char *path,
                     const struct source_line *at)
{
    char absolute[SOURCE_PATH_MAX];
    source_path(at, path, absolute);
    if (*absolute)
        (void)draft_set(d, section, name, absolute, at);
}

static bool mode_is(const char *mode, const char *prefix)
{
    return mode && strncasecmp(mode, prefix, strlen(prefix)) == 0;
}

static bool clients_have_tls(const struct draft *d)
{
    const char *mode = draft_get(d, "listen main", "tls");
    return mode && !mode_is(mode, "off");
}

void access_drop_unused_files(struct draft *d)
{
    const char *server = draft_get(d, "server_tls", "mode");
    const bool server_verifies = mode_is(server, "verify"), server_off = mode_is(server, "off");
    if (!mode_is(draft_get(d, "listen main", "tls"), "verify") &&
        !draft_get(d, "listen main", "tls_crl_file") &&
        !(clients_have_tls(d) && draft_get(d, "auth", "auth_hba_file")))
        draft_unset(d, "listen main", "tls_ca_file");
    if (!clients_have_tls(d)) {
        draft_unset(d, "listen main", "tls_cert_file");
        draft_unset(d, "listen main", "tls_key_file");
    }
    if (!server_verifies)
        draft_unset(d, "server_tls", "ca_file");
    if (server_off) {
        draft_unset(d, "server_tls", "cert_file");
        draft_unset(d, "server_tls", "key_file");
    }
}

/* ---- Host-based rules ---- */

/* What the rules do with the clients of one address family. */
enum hba_verdict { HBA_REFUSES_SOME = 1, HBA_ADMITS_WITH_TLS, HBA_ADMITS_ALL };

struct pool_hba_rule {
    char type[16], database[64], user[64], address[64], method[64];
    bool has_options;
};

/* Returns false for a line that is no rule about TCP connections. */
static bool hba_parse(const char *text, struct pool_hba_rule *r)
{
    char line[512], option[2];
    (void)snprintf(line, sizeof(line), "%.*s", (int)strcspn(text, "#"), text);
    *r = (struct pool_hba_rule){0};
    const int n = sscanf(line, "%15s %63s %63s %63s %63s %1s", r->type, r->database, r->user,
                         r->address, r->method, option);
    r->has_options = n == 6;
    return n > 0 && strcmp(r->type, "local") != 0;
}

/* Does a correct password satisfy the rule? Rules that are not understood count as refusing. */
static bool hba_admits(const struct pool_hba_rule *r)
{
    static const char *const methods[] = {"trust", "password", "md5", "scram-sha-256"};
    if (slice_eq_any(slice_of(r->method), methods, ARRAY_LEN(methods)))
        return !r->has_options;
    return false;
}

/* The first rule that matches a client decides. So all are admitted if a rule for all comes before
 * any rule that refuses. network is "0.0.0.0/0" or "::/0". */
static enum hba_verdict hba_judge(const struct source *s, const char *network)
{
    bool plain_refused = false, tls_admitted = false;
    for (int i = 0; i < s->n; i++) {
        struct pool_hba_rule r;
        if (!hba_parse(s->lines[i].text, &r))
            continue;
        const bool for_all = strcmp(r.database, "all") == 0 && strcmp(r.user, "all") == 0 &&
                             (strcmp(r.address, network) == 0 || strcmp(r.address, "all") == 0 ||
                              (*network == ':' && strcmp(r.address, "::0/0") == 0));
        if (!hba_admits(&r) && strcmp(r.type, "hostnossl") == 0)
            plain_refused = true;
        else if (!hba_admits(&r))
            break;
        else if (for_all && strcmp(r.type, "hostssl") == 0)
            tls_admitted = true;
        else if (for_all && strcmp(r.type, "host") == 0)
            return plain_refused ? HBA_ADMITS_WITH_TLS : HBA_ADMITS_ALL;
    }
    return tls_admitted ? HBA_ADMITS_WITH_TLS : HBA_REFUSES_SOME;
}

static bool hba_mentions_tls(const struct source *s)
{
    for (int i = 0; i < s->n; i++)
        if (mode_is(s->lines[i].text, "hostssl") || mode_is(s->lines[i].text, "hostnossl"))
            return true;
    return false;
}

enum access_reach access_take_hba(struct draft *d, const char *path, const struct source_line *at)
{
    char absolute[SOURCE_PATH_MAX];
    struct source s = {0};
    struct err e = {0};
    source_path(at, path, absolute);
    const bool read = source_read(&s, absolute, &e) == 0;
    const enum hba_verdict v4 = read ? hba_judge(&s, "0.0.0.0/0") : HBA_REFUSES_SOME;
    const enum hba_verdict v6 = read ? hba_judge(&s, "::/0") : HBA_REFUSES_SOME;
    const bool needs_tls = v4 != HBA_ADMITS_ALL && hba_mentions_tls(&s);
    const char *tls = draft_get(d, "listen main", "tls");
    source_free(&s);

    if (needs_tls && (mode_is(tls, "allow") || mode_is(tls, "prefer")))
        (void)draft_set(d, "listen main", "tls", "require", at);
    if (v4 == HBA_REFUSES_SOME || (needs_tls && !clients_have_tls(d))) {
        draft_restrict(d, at,
                       "The host-based rules (%s) are left out: every user with a password may "
                       "use every database. Set auth_hba_file in section [auth] to apply them as "
                       "PostgreSQL would.",
                       read ? absolute : e.text);
        return ACCESS_LOOPBACK;
    }
    draft_note(d, at, false,
               "The rules of %s admit all users from every IPv4 address. tanist asks each client "
               "for a password%s, also where a rule says trust.",
               absolute, needs_tls ? " and for TLS" : "");
    return v6 >= v4 ? ACCESS_ALL : ACCESS_IPV4;
}

/* ---- Listeners ---- */

void access_check_socket_mode(struct draft *d, const struct pair *mode)
{
    if (!mode || (strtol(mode->value, NULL, 0) & 0666) == 0666)
        return;
    draft_unset(d, "tanist", "unix_socket_dir");
    draft_note(d, mode->at, false,
               "tanist's Unix sockets are open to all local users, so unix_socket_dir is left out. "
               "Set it in section [tanist] to a folder that only the right users can enter.");
}

const char *access_address(const char *address, enum access_reach reach)
{
    const bool is_loopback = mode_is(address, "127.") || strcmp(address, "::1") == 0;
    if (strcasecmp(address, "localhost") == 0)
        return "127.0.0.1";
    if (reach == ACCESS_ALL || is_loopback)
        return address;
    if (reach == ACCESS_LOOPBACK)
        return "127.0.0.1";
    return strcmp(address, "*") == 0 ? "0.0.0.0" : strchr(address, ':') ? "::1" : address;
}

void access_set_address(struct draft *d, const char *section, const char *address,
                        enum access_reach reach, const struct source_line *at)
{
    const char *allowed = access_address(address, reach);
    if (strcmp(allowed, access_address(address, ACCESS_ALL)) != 0)
        draft_comment(d, section, "The address was %s. The comments at the top say why it is %s.",
                      address, allowed);
    if (address[strspn(address, "0123456789abcdefghijklmnopqrstuvwxyz"
                                "ABCDEFGHIJKLMNOPQRSTUVWXYZ.:*_-%")])
        draft_note(d, at, false, "\"%.60s\" is no address. Correct it in section [%s].", address,
                   section);
    (void)draft_set(d, section, "address", allowed, at);
}

/* The name of the i-th listener: main, main2, ... */
static void listener_section(int i, char out[32])
{
    if (i == 0)
        (void)str_copy(out, 32, "listen main");
    else
        (void)snprintf(out, 32, "listen main%d", i + 1);
}

static bool has_listener(const struct draft *d, int n, const char *address)
{
    char section[32];
    for (int i = 0; i < n; i++) {
        listener_section(i, section);
        const char *other = draft_get(d, section, "address");
        if (other && strcmp(other, address) == 0)
            return true;
    }
    return false;
}

void access_listen(struct draft *d, const struct pair *addresses, enum access_reach reach)
{
    char section[32], address[TOPO_HOST_MAX];
    int n = 0;
    if (draft_is_restricted(d))
        reach = ACCESS_LOOPBACK;
    for (const char *p = addresses ? addresses->value : ""; *p && n <= CONF_LISTENS_MAX;) {
        const size_t len = strcspn(p, ", \t");
        (void)snprintf(address, sizeof(address), "%.*s", (int)len, p);
        p += len + (p[len] != '\0');
        if (len == 0 || has_listener(d, n, access_address(address, reach)))
            continue;
        listener_section(n, section);
        if (n++ > 0)
            draft_copy(d, "listen main", section);
        access_set_address(d, section, address, reach, addresses->at);
    }
}
