/* haproxy.cfg: the frontends of one PostgreSQL cluster become listeners. A listener of tanist does
 * not select a cluster, so further clusters are named and left out, like other services. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/base/quantity.h"
#include "proxy/conf/proxy_conf.h"
#include "access.h"
#include "draft.h"
#include "haproxy_backends.h"
#include "import.h"

struct listener {
    char section[NODES_SECTION_MAX];
    struct nodes_server address;
};

/* A frontend that is imported, and the index of its backend. */
struct port {
    const struct haproxy_section *frontend;
    int backend;
};

struct haproxy {
    struct draft *d;
    struct haproxy_file file;
    struct haproxy_backends backends;
    struct port ports[HAPROXY_SECTIONS_MAX];
    int n_ports;
    struct listener listeners[CONF_LISTENS_MAX];
    int n_listeners;
    /* The first `bind` that passes TLS through to the servers, or NULL. */
    const struct haproxy_line *passes_tls;
};

/* ---- Rules ---- */

static bool mentions_source(const struct haproxy_line *l)
{
    for (int i = 1; i < l->n; i++)
        if (strncmp(haproxy_word(l, i), "src", 3) == 0)
            return true;
    return false;
}

/* Notes the rules of a section and its defaults. Returns whether one may refuse a client. */
static bool note_rules(struct haproxy *h, const struct haproxy_section *s)
{
    bool any = false;
    for (; s; s = s->defaults) {
        bool knows_source = false;
        for (const struct haproxy_line *l = s->lines + 1; l < s->end; l++) {
            const bool selects =
                (haproxy_starts(l, "use_backend") && l->n > 2) || haproxy_starts(l, "use-server");
            knows_source = knows_source || mentions_source(l);
            const bool refuses = haproxy_argument(l, "reject") ||
                                 haproxy_argument(l, "silent-drop") ||
                                 haproxy_starts(l, "tcp-request connection expect-proxy") ||
                                 (selects && knows_source);
            if (refuses || selects)
                draft_note(h->d, l->at, false,
                           "Rules about connections are not supported. Use several listeners, "
                           "[database NAME] sections and a firewall.%s",
                           refuses ? " Until you change its address, the listener accepts only "
                                     "clients on this machine."
                                   : "");
            any = any || refuses;
        }
    }
    return any;
}

/* Notes the options of a `bind` that limit who can connect, and that tanist lacks. */
static bool note_bind_limits(struct haproxy *h, const struct haproxy_line *bind)
{
    static const char *const limits[] = {"interface", "namespace", "accept-proxy"};
    const char *version = haproxy_argument(bind, "ssl-min-ver");
    const char *found = version && strcmp(version, "TLSv1.3") == 0 ? "ssl-min-ver" : NULL;
    for (size_t i = 0; i < ARRAY_LEN(limits); i++)
        found = haproxy_argument(bind, limits[i]) ? limits[i] : found;
    if (found)
        draft_note(h->d, bind->at, false,
                   "%s is not taken over%s. Until you change its address, the listener accepts "
                   "only clients on this machine.",
                   found,
                   haproxy_argument(bind, "accept-proxy")
                       ? ": list the proxies in proxy_protocol_from"
                       : "");
    return found != NULL;
}

/* ---- Listeners ---- */

static void take_bind_tls(struct haproxy *h, const struct haproxy_line *bind, const char *section)
{
    const char *crt = haproxy_argument(bind, "crt"), *ca = haproxy_argument(bind, "ca-file");
    const char *verify = haproxy_argument(bind, "verify"),
               *crl = haproxy_argument(bind, "crl-file");
    const bool verifies = verify && strcmp(verify, "none") != 0;
    if (!haproxy_argument(bind, "ssl")) {
        h->passes_tls = h->passes_tls ? h->passes_tls : bind;
        return;
    }
    (void)draft_set(h->d, section, "tls", verifies ? "verify-ca" : "require", bind->at);
    if (crt) {
        haproxy_set_file(&h->file, (struct haproxy_tls_file){section, "tls_cert_file", crt, bind},
                         h->d);
        haproxy_set_file(&h->file, (struct haproxy_tls_file){section, "tls_key_file", crt, bind},
                         h->d);
    }
    if (verifies && ca)
        haproxy_set_file(&h->file, (struct haproxy_tls_file){section, "tls_ca_file", ca, bind},
                         h->d);
    if (verifies && crl)
        haproxy_set_file(&h->file, (struct haproxy_tls_file){section, "tls_crl_file", crl, bind},
                         h->d);
    draft_note(h->d, bind->at, false,
               "Clients now ask for TLS in PostgreSQL's protocol (sslmode=require), not through a "
               "TLS tunnel.");
}

/* Returns a new listener with a free name, or NULL if one has this address already. */
static const struct listener *add_listener(struct haproxy *h, const char *name,
                                           const struct nodes_server *address)
{
    char plain[TOPO_NAME_MAX];
    for (int i = 0; i < h->n_listeners; i++)
        if (strcmp(h->listeners[i].address.host, address->host) == 0 &&
            strcmp(h->listeners[i].address.port, address->port) == 0)
            return NULL;
    if (h->n_listeners == CONF_LISTENS_MAX) {
        draft_refuse(h->d, address->at, "these are more than %d listeners", CONF_LISTENS_MAX);
        return NULL;
    }
    struct listener *l = &h->listeners[h->n_listeners++];
    l->address = *address;
    nodes_plain_name(name, plain);
    (void)snprintf(l->section, sizeof(l->section), "listen %s", plain);
    for (int i = 2; draft_get(h->d, l->section, "route"); i++)
        (void)snprintf(l->section, sizeof(l->section), "listen %.40s-%d", plain, i);
    return l;
}

/* text is one address of the line `bind`. */
static void write_listener(struct haproxy *h, const struct port *p, const struct haproxy_line *bind,
                           const char *text, enum access_reach reach)
{
    static const char *const routes[] = {
        [BACKEND_PRIMARY] = "primary", [BACKEND_REPLICA] = "replica", [BACKEND_ANY] = "auto"};
    const enum haproxy_role role = h->backends.of[p->backend].role;
    struct nodes_server given = {.at = bind->at};
    haproxy_split_address(text, &given);
    if (!given.port[0] || strchr(given.port, '-') || given.host[0] == '/') {
        draft_note(h->d, bind->at, false,
                   "A listener has one TCP port. unix_socket_dir in section [tanist] is the "
                   "folder of Unix sockets.");
        return;
    }
    /* HAProxy's * is IPv4 only; tanist's is IPv6, too. */
    if (!given.host[0] || strcmp(given.host, "*") == 0)
        (void)str_copy(given.host, sizeof(given.host),
                       strncmp(text, "ipv6@", 5) == 0 ? "::" : "0.0.0.0");
    struct nodes_server allowed = given;
    (void)str_copy(allowed.host, sizeof(allowed.host), access_address(given.host, reach));
    const struct listener *l = add_listener(h, p->frontend->name, &allowed);
    if (!l) {
        draft_note(h->d, bind->at, false, "Another listener has %s port %s. This one is left out.",
                   allowed.host, allowed.port);
        return;
    }
    access_set_address(h->d, l->section, given.host, reach, bind->at);
    (void)draft_set(h->d, l->section, "port", given.port, bind->at);
    (void)draft_set(h->d, l->section, "route", routes[role], bind->at);
    if (role == BACKEND_PRIMARY)
        draft_comment(h->d, l->section,
                      "With route = auto this port sends reads to replicas by itself.");
    take_bind_tls(h, bind, l->section);
}

static void write_listeners(struct haproxy *h, const struct port *p)
{
    const struct haproxy_section *s = p->frontend, *backend = &h->file.sections[p->backend];
    char address[TOPO_HOST_MAX];
    bool has_rules = note_rules(h, s);
    if (backend != s)
        has_rules = note_rules(h, backend) || has_rules;
    for (const struct haproxy_line *l = s->lines; l < s->end; l++) {
        /* An old form of bind is "listen NAME ADDRESS:PORT". */
        const bool in_title = l == s->lines && strchr(haproxy_word(l, 2), ':');
        if (!in_title && !haproxy_starts(l, "bind"))
            continue;
        const bool limited = note_bind_limits(h, l) || has_rules;
        for (const char *list = haproxy_word(l, in_title ? 2 : 1); *list;) {
            const size_t n = strcspn(list, ",");
            (void)snprintf(address, sizeof(address), "%.*s", (int)n, list);
            write_listener(h, p, l, address, limited ? ACCESS_LOOPBACK : ACCESS_ALL);
            list += n + (list[n] == ',');
        }
    }
}

/* Writes the listeners of a frontend, or says why it is left out. */
static void take_frontend(struct haproxy *h, const struct haproxy_section *s)
{
    static const char *const why_not[] = {
        [SERVICE_NONE] = "It has no `server` lines, and is left out.",
        [SERVICE_NOT_POSTGRES] = "This is not PostgreSQL, and is left out. Keep HAProxy for it.",
        [SERVICE_UNKNOWN] = "Nothing shows that this is PostgreSQL, so it is left out. Keep "
                            "HAProxy for it.",
        [SERVICE_OTHER_CLUSTER] =
            "Its servers seem to be another cluster, so it is left out. A port of tanist does not "
            "select a cluster: import a copy of the file with only this one, for a second tanist."};
    const int index = haproxy_backends_target(&h->file, s);
    const struct haproxy_backend *b = index < 0 ? NULL : &h->backends.of[index];
    const struct source_line *at = s->lines->at;
    if (haproxy_find(s, "disabled")) {
        draft_note(h->d, at, true, "This section is disabled.");
    } else if (!b && strcmp(haproxy_word(haproxy_find(s, "mode"), 1), "http") == 0) {
        draft_note(h->d, at, true, "For statistics see section [http] and `tanist status`.");
    } else if (!b || b->service != SERVICE_IMPORTED) {
        draft_note(h->d, at, false, "%s", why_not[b ? b->service : SERVICE_NONE]);
    } else if (b->role == BACKEND_SPECIAL) {
        draft_note(h->d, at, false, "This port (%.60s) is left out. %s", b->uri, b->doubt);
    } else {
        if (b->doubt)
            draft_note(h->d, at, false, "%s", b->doubt);
        h->ports[h->n_ports] = (struct port){s, index};
        write_listeners(h, &h->ports[h->n_ports++]);
    }
}

/* ---- Settings of the imported ports ---- */

/* Returns the milliseconds of a `timeout` line, and the same in tanist's units. 0 without a line,
 * -1 if it is no duration. */
static double read_timeout(const struct haproxy_line *l, char text[32])
{
    const char *value = haproxy_word(l, 2);
    const size_t digits = strspn(value, "0123456789");
    const char *theirs = value + digits;
    const char *unit = !*theirs ? "ms" : strcmp(theirs, "m") == 0 ? "min" : theirs;
    usec_t timeout;
    if (snprintf(text, 32, "%.*s%s", (int)digits, value, unit) < 32 &&
        quantity_duration(slice_of(text), 0, &timeout))
        return (double)timeout / USEC_PER_MS;
    return l ? -1 : 0;
}

/* tanist has one value for all ports: the longest. A port without the timeout has no limit. */
static void take_timeout(struct haproxy *h, const char *words, const char *setting, bool of_backend)
{
    const struct haproxy_line *longest = NULL;
    char text[32];
    double most = 0, least = -1;
    for (const struct port *p = h->ports; p < h->ports + h->n_ports; p++) {
        const struct haproxy_line *l =
            haproxy_find(of_backend ? &h->file.sections[p->backend] : p->frontend, words);
        const double ms = read_timeout(l, text);
        if (ms < 0) {
            draft_note(h->d, l->at, false, "This is no duration.");
            return;
        }
        longest = ms > most ? l : longest;
        most = ms > most ? ms : most;
        least = least < 0 || ms < least ? ms : least;
    }
    if (longest && least > 0 && read_timeout(longest, text) > 0)
        (void)draft_set(h->d, "pool *", setting, text, longest->at);
    if (longest && least < most)
        draft_note(h->d, longest->at, false,
                   "The ports differ in this timeout, and tanist has one %s for all. It has %s.",
                   setting, least > 0 ? "the longest" : "its default");
}

static void take_balance(struct haproxy *h, const struct haproxy_line *l)
{
    const char *by = haproxy_word(l, 1);
    const bool in_turn = strcmp(by, "roundrobin") == 0 || strcmp(by, "static-rr") == 0;
    (void)draft_set(h->d, "routing", "balance",
                    in_turn                         ? "round_robin"
                    : strncmp(by, "random", 6) == 0 ? "random"
                                                    : "least_busy",
                    l->at);
}

/* HAProxy uses a replica however far it lags, unless the check says lag=. With tanist's default
 * limits a port for replicas would hold reads that HAProxy served. */
static void take_reads(struct haproxy *h)
{
    char limit[32], first[32] = "";
    for (const struct port *p = h->ports; p < h->ports + h->n_ports; p++) {
        const struct haproxy_backend *b = &h->backends.of[p->backend];
        const struct haproxy_line *balance = haproxy_find(&h->file.sections[p->backend], "balance");
        const char *lag = strstr(b->uri, "lag=");
        if (balance && b->role != BACKEND_PRIMARY)
            take_balance(h, balance);
        if (b->role != BACKEND_REPLICA)
            continue;
        (void)snprintf(limit, sizeof(limit), "%.*s", lag ? (int)strcspn(lag + 4, "&") : 1,
                       lag ? lag + 4 : "0");
        if (!*first) {
            draft_comment(h->d, "routing", "The limits of lag are those of the health check.");
            (void)draft_set(h->d, "routing", "max_lag", "off", NULL);
        } else if (strcmp(first, limit) != 0) {
            draft_note(h->d, p->frontend->lines->at, false,
                       "The ports differ in the lag that they accept, and tanist has one limit "
                       "for all: check max_lag_bytes in section [routing].");
        }
        if (!*first || (lag && strcmp(first, "0") == 0)) {
            (void)draft_set(h->d, "routing", "max_lag_bytes", limit,
                            b->check ? b->check->at : NULL);
            (void)str_copy(first, sizeof(first), limit);
        }
    }
}

/* Names the lines of the imported sections that nothing above has read. */
static void note_other_lines(struct haproxy *h, const struct haproxy_section *s)
{
    static const char *const read[] = {"bind",           "server",          "default-server",
                                       "mode",           "balance",         "default_backend",
                                       "use_backend",    "use-server",      "acl",
                                       "tcp-request",    "option httpchk",  "http-check",
                                       "timeout client", "timeout connect", "timeout queue"};
    for (const struct haproxy_line *l = s->lines + 1; l < s->end; l++) {
        bool was_read = s->kind == HAPROXY_GLOBAL && haproxy_starts(l, "maxconn");
        for (size_t i = 0; i < ARRAY_LEN(read); i++)
            was_read = was_read || haproxy_starts(l, read[i]);
        if (was_read)
            continue;
        if (haproxy_starts(l, "maxconn") || haproxy_starts(l, "rate-limit"))
            draft_note(h->d, l->at, false,
                       "A port has no limit of its own. See max_client_conn in section [tanist].");
        else if (haproxy_starts(l, "server-template"))
            draft_note(h->d, l->at, false, "Add a section [node NAME] for each of these servers.");
        else
            draft_note(h->d, l->at, true, "This is about HAProxy itself.");
    }
}

/* Do the lines of a section apply to an imported port? */
static bool applies(const struct haproxy *h, const struct haproxy_section *s)
{
    for (const struct port *p = h->ports; p < h->ports + h->n_ports; p++) {
        const struct haproxy_section *ends[] = {p->frontend, &h->file.sections[p->backend]};
        for (size_t i = 0; i < ARRAY_LEN(ends); i++)
            for (const struct haproxy_section *from = ends[i]; from; from = from->defaults)
                if (from == s)
                    return true;
    }
    return s->kind == HAPROXY_GLOBAL;
}

static void take_all(struct haproxy *h)
{
    const struct haproxy_file *f = &h->file;
    const struct haproxy_line *maxconn = haproxy_find_global(f, "maxconn");
    haproxy_backends_find(&h->backends, f, h->d);
    for (const struct haproxy_section *s = f->sections; s < f->sections + f->n; s++)
        if (s->kind == HAPROXY_FRONTEND || s->kind == HAPROXY_LISTEN)
            take_frontend(h, s);
    if (h->n_listeners == 0)
        draft_refuse(h->d, NULL,
                     "the file has no TCP port with `server` lines for PostgreSQL that tanist can "
                     "take over");
    if (h->passes_tls)
        draft_note(h->d, h->passes_tls->at, false,
                   "HAProxy passed TLS through to PostgreSQL; now it ends at tanist, with a "
                   "self-signed certificate. If clients verify the server's, set tls_cert_file and "
                   "tls_key_file in each section [listen], and mode in [server_tls].");
    haproxy_backends_write(&h->backends, f, h->d);
    if (maxconn)
        (void)draft_set(h->d, "tanist", "max_client_conn", haproxy_word(maxconn, 1), maxconn->at);
    take_timeout(h, "timeout client", "client_idle_timeout", false);
    take_timeout(h, "timeout connect", "server_connect_timeout", true);
    take_timeout(h, "timeout queue", "query_wait_timeout", true);
    take_reads(h);
    for (const struct haproxy_section *s = f->sections; s < f->sections + f->n; s++) {
        if (applies(h, s))
            note_other_lines(h, s);
        else if (s->kind == HAPROXY_BACKEND && !haproxy_find(s, "server-template") &&
                 h->backends.of[s - f->sections].service == SERVICE_NONE)
            draft_note(h->d, s->lines->at, false, "No frontend uses this backend. It is left out.");
    }
}

void import_haproxy(struct draft *d, const struct source *s)
{
    struct haproxy *h = calloc(1, sizeof(*h));
    if (!h) {
        draft_out_of_memory(d);
        return;
    }
    h->d = d;
    haproxy_file_init(&h->file, s, d);
    take_all(h);
    haproxy_file_fini(&h->file);
    free(h);
}
