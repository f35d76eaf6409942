#include "certificates.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/file_stamps.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/pg/pgconn.h"
#include "node_tls.h"
#include "tls.h"

static const usec_t HOUR = 3600 * USEC_PER_SEC;
enum { WARNING_DAYS = 30 };

/* One pass over the configuration. */
struct pass {
    struct certificates *list;
    usec_t wall;
    int n;
    /* The section that the pass is in, and its context or NULL. */
    char section[sizeof(((struct certificate *)NULL)->section)];
    const struct tls_ctx *ctx;
    /* A section without a context does not use its changed files. */
    bool behind;
};

static void enter_section(struct pass *p, const char *kind, const char *name,
                          const struct tls_ctx *ctx)
{
    snprintf(p->section, sizeof(p->section), "%s%s%s", kind, *name ? " " : "", name);
    p->ctx = ctx;
    p->behind = false;
}

static bool is_in_service(const struct pass *p)
{
    return p->ctx ? tls_ctx_is_current(p->ctx) : !p->behind;
}

/* Returns the next entry, which keeps what it knows if it is still the same. */
static struct certificate *take_entry(struct pass *p, const char *setting, const char *path)
{
    BUG_ON(p->n >= CERTIFICATES_MAX);
    struct certificate *c = &p->list->files[p->n++];
    if (c->setting != setting || strcmp(c->section, p->section) != 0 ||
        strncmp(c->path, path, sizeof(c->path) - 1) != 0) {
        *c = (struct certificate){.setting = setting};
        (void)str_copy(c->section, sizeof(c->section), p->section);
        (void)str_copy(c->path, sizeof(c->path), path);
    }
    return c;
}

static void take_file(struct pass *p, const char *setting, const char *path,
                      enum tls_expiry_kind kind)
{
    if (!*path)
        return;
    struct certificate *c = take_entry(p, setting, path);
    const uint64_t stamp = file_stamp(path);
    /* Another authority of the file counts once this one has ended. */
    const bool outlived = kind == TLS_EXPIRY_AUTHORITIES && c->read_at < c->expiry.ends_at &&
                          c->expiry.ends_at <= p->wall;
    if ((stamp == c->stamp && !outlived) || !is_in_service(p))
        return;
    c->stamp = stamp;
    c->read_at = p->wall;
    c->expiry = tls_expiry_read(path, kind, p->wall);
    c->warned_at = 0;
}

static int take_keyword(void *arg, const char *keyword, const char *value, struct err *e)
{
    (void)e;
    if (strcmp(keyword, "sslcert") == 0)
        take_file(arg, "sslcert", value, TLS_EXPIRY_CHAIN);
    else if (strcmp(keyword, "sslrootcert") == 0 && strcmp(value, "system") != 0)
        take_file(arg, "sslrootcert", value, TLS_EXPIRY_AUTHORITIES);
    return 0;
}

static void take_nodes(struct pass *p, const struct repl_conf *repl, const struct node_tls *tls)
{
    for (int i = 0; tls && i < repl->n_nodes; i++) {
        const struct node_conf *n = &repl->nodes[i];
        const enum tls_mode mode =
            node_tls_mode(tls, repl_conf_cluster_index(repl, n->cluster), n->host);
        char place[CONF_PATH_MAX];
        if (mode != TLS_VERIFY_CA && mode != TLS_VERIFY_FULL)
            continue;
        (void)snprintf(place, sizeof(place), strchr(n->host, ':') ? "[%s]:%d" : "%s:%d", n->host,
                       (int)n->port);
        enter_section(p, "node", n->name, NULL);
        struct certificate *c = take_entry(p, "ssl_cert_file", place);
        c->of_node = true;
        c->node = i;
    }
}

void certificates_update(struct certificates *list, const struct config *conf,
                         const struct certificate_contexts *contexts, usec_t wall)
{
    struct pass p = {.list = list, .wall = wall};
    for (int i = 0; i < conf->n_listens; i++) {
        const struct listen_conf *l = &conf->listens[i];
        if (l->tls == TLS_OFF)
            continue;
        enter_section(&p, "listen", l->name, contexts->listeners[i]);
        take_file(&p, "tls_cert_file", l->tls_cert_file, TLS_EXPIRY_CHAIN);
        take_file(&p, "tls_ca_file", l->tls_ca_file, TLS_EXPIRY_AUTHORITIES);
    }
    if (conf->server_tls.mode != TLS_OFF) {
        enter_section(&p, "server_tls", "", contexts->server);
        take_file(&p, "cert_file", conf->server_tls.cert_file, TLS_EXPIRY_CHAIN);
        take_file(&p, "ca_file", conf->server_tls.ca_file, TLS_EXPIRY_AUTHORITIES);
    }
    if (conf->http.port && conf->http.tls) {
        enter_section(&p, "http", "", NULL);
        p.behind = contexts->https_is_behind;
        take_file(&p, "tls_cert_file", conf->http.tls_cert_file, TLS_EXPIRY_CHAIN);
    }
    if (conf->repl.coordination.etcd[0]) {
        enter_section(&p, "coordination", "", NULL);
        take_file(&p, "cert_file", conf->repl.coordination.cert_file, TLS_EXPIRY_CHAIN);
        take_file(&p, "ca_file", conf->repl.coordination.ca_file, TLS_EXPIRY_AUTHORITIES);
    }
    for (int i = 0; i < conf->repl.n_clusters; i++) {
        const struct cluster_conf *c = &conf->repl.clusters[i];
        struct err ignored = {0};
        enter_section(&p, "cluster", c->name, NULL);
        take_file(&p, "patroni_ca_file", c->patroni_ca_file, TLS_EXPIRY_AUTHORITIES);
        /* The configuration was checked when it was loaded, so only memory can be lacking. */
        if (pgconn_conninfo_each(c->monitor, take_keyword, &p, &ignored) != 0)
            break;
    }
    take_nodes(&p, &conf->repl, contexts->nodes);
    list->n = p.n;
}

bool certificates_needs_look(const struct certificate *c, usec_t wall)
{
    const usec_t pause = !c->expiry.ends_at                                    ? 60 * USEC_PER_SEC
                         : c->expiry.ends_at - wall < WARNING_DAYS * 24 * HOUR ? 10 * USEC_PER_SEC
                                                                               : HOUR;
    return c->of_node && (wall < c->read_at || wall - c->read_at >= pause);
}

bool certificates_warn(const struct certificate *c, usec_t wall, struct strbuf *out)
{
    const usec_t left = c->expiry.ends_at - wall;
    const long long hours = left / HOUR;
    if (!c->expiry.ends_at || hours / 24 >= WARNING_DAYS)
        return false;
    strbuf_addf(out, "the certificate %s %s %s (%s of [%s]) ", c->expiry.subject,
                c->of_node ? "at" : "in", c->path, c->setting, c->section);
    if (left <= 0)
        strbuf_adds(out, "has ended");
    else if (hours < 2)
        strbuf_adds(out, "ends within 2 hours");
    else if (hours < 48)
        strbuf_addf(out, "ends in %lld hours", hours);
    else
        strbuf_addf(out, "ends in %lld days", hours / 24);
    strbuf_adds(out, ": renew it");
    return true;
}

struct table *certificates_table(const struct certificates *list, usec_t wall)
{
    static const char *const columns[] = {"section", "setting",    "file",   "subject",
                                          "ends",    "ends_epoch", "warning"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < list->n; i++) {
        const struct certificate *c = &list->files[i];
        char text[TABLE_CELL_MAX];
        struct strbuf b;
        if (!c->expiry.ends_at)
            continue;
        strbuf_init(&b, text, sizeof(text));
        table_cell(t, c->section);
        table_cell(t, c->setting);
        table_cell(t, c->path);
        table_cell(t, c->expiry.subject);
        table_cell_time(t, c->expiry.ends_at);
        table_cell_i64(t, c->expiry.ends_at / USEC_PER_SEC);
        table_cell(t, certificates_warn(c, wall, &b) ? text : NULL);
    }
    return t;
}
