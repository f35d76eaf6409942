#include "reload.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/file_stamps.h"
#include "replication/base/fnv.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/manager.h"
#include "proxy/admin/control.h"
#include "proxy/metadata/metadata.h"
#include "proxy/http/http.h"
#include "resources.h"
#include "listener.h"
#include "proxy/context/proxy.h"
#include "service.h"
#include "successor.h"
#include "takeover.h"
#include "proxy/net/node_tls.h"
#include "proxy/net/tls.h"
#include "worker.h"

/* The diagnostics go to the log, the first one to the requester. */
static int refuse(const struct conf_diags *diags, struct err *e)
{
    const struct conf_diag *first = NULL;
    for (int i = 0; i < diags->n; i++) {
        const struct conf_diag *d = &diags->d[i];
        if (d->warning)
            continue;
        first = first ? first : d;
        log_error("config.refused", "%s:%d:%d: %s", d->where.file, d->where.line, d->where.column,
                  d->text);
    }
    if (!first)
        return err_set(e, ERR_INVALID, "the configuration cannot be read");
    return err_set(e, ERR_INVALID,
                   "%s:%d:%d: %.180s (%d error%s; the old configuration stays in force)",
                   first->where.file, first->where.line, first->where.column, first->text,
                   diags->n_errors, diags->n_errors == 1 ? "" : "s");
}

static int load(const struct proxy *p, struct config **out, struct err *e)
{
    struct conf_diags *diags = calloc(1, sizeof(*diags));
    if (!diags)
        return err_set(e, ERR_NOMEM, "no memory");
    file_stamps_clear(p->src->read);
    file_stamps_clear(p->src->checked);
    int rc = config_load(p->src, p->conninfo, out, diags);
    if (rc < 0)
        rc = refuse(diags, e);
    for (int i = 0; rc == 0 && i < diags->n; i++)
        log_warning("config.warning", "%s:%d:%d: %s", diags->d[i].where.file,
                    diags->d[i].where.line, diags->d[i].where.column, diags->d[i].text);
    free(diags);
    return rc;
}

/* -- what needs a restart ----------------------------------------------------------------------------------------------- */

struct restart {
    const struct config *old;
    struct config *new;
    const struct conf_section *sections;
    struct strbuf *names;
    int n;
    /* The new file lists URLs of etcd. */
    bool wants_etcd;
};

/* A member that cannot leave the coordination yet still needs all of its section. */
static bool needs_restart(const struct restart *r, const char *section,
                          const struct conf_setting *s)
{
    const bool joins_or_leaves = !r->old->repl.coordination.etcd[0] != !r->wants_etcd;
    return !(s->flags & CONF_RELOAD) || (joins_or_leaves && strcmp(section, "coordination") == 0);
}

/* What is in force is what SHOW CONFIG shows, so the old value stays. No named section has such settings. */
static void keep_old(const char *section, const char *name, const struct conf_setting *s, void *arg)
{
    struct restart *r = arg;
    if (!s || !needs_restart(r, section, s))
        return;
    BUG_ON(*name);
    const struct conf_section *sec = r->sections;
    while (strcmp(sec->kind, section) != 0)
        sec++;
    const size_t offset = sec->offset + s->offset;
    BUG_ON(sec->get);
    memcpy((char *)r->new + offset, (const char *)r->old + offset, s->size);
    log_warning("config.restart.needed", "%s.%s changed, which needs a restart", section, s->name);
    if (r->names) {
        strbuf_adds(r->names, r->n ? ", " : "");
        strbuf_adds(r->names, section);
        strbuf_adds(r->names, ".");
        strbuf_adds(r->names, s->name);
    }
    r->n++;
}

static int keep_for_restart(const struct config *old, struct config *new, struct strbuf *names)
{
    int n;
    const struct conf_section *sections = config_sections(&n);
    struct restart r = {.old = old,
                        .new = new,
                        .sections = sections,
                        .names = names,
                        .wants_etcd = new->repl.coordination.etcd[0] != '\0'};
    conf_diff(old, new, sections, n, keep_old, &r);
    str_copy(new->repl.state_dir, sizeof(new->repl.state_dir), new->tanist.state_dir);
    return r.n;
}

/* -- taking over --------------------------------------------------------------------------------------------------------- */

/* A reload replaces the connections to etcd, so files that are only half renewed would cut this member off. */
static int check_etcd_tls_files(const struct coordination_conf *c, struct err *e)
{
    struct server_tls_conf files = {.mode = c->ca_file[0] ? TLS_VERIFY_CA : TLS_REQUIRE};
    struct tls_ctx *ctx = NULL;
    if (!strstr(c->etcd, "https://"))
        return 0;
    str_copy(files.ca_file, sizeof(files.ca_file), c->ca_file);
    str_copy(files.cert_file, sizeof(files.cert_file), c->cert_file);
    str_copy(files.key_file, sizeof(files.key_file), c->key_file);
    if (tls_ctx_server(&files, &ctx, e) != 0)
        return err_wrap(e, "[coordination]");
    tls_ctx_unref(ctx);
    return 0;
}

/* Takes c, if nobody refuses it. */
static int apply(struct proxy *p, struct config *c, struct err *e)
{
    struct node_tls *node_tls = NULL;
    int rc = node_tls_new(c, &node_tls, e);
    if (rc == 0)
        rc = check_etcd_tls_files(&c->repl.coordination, e);
    if (rc == 0)
        rc = http_prepare(p->http, c, e);
    if (rc == 0)
        rc = listeners_prepare(p->listeners, c, e);
    if (rc == 0 && (rc = manager_reload(p->manager, &c->repl, e)) < 0)
        listeners_abort(p->listeners);
    if (rc < 0) {
        http_abort(p->http);
        node_tls_unref(node_tls);
        return rc;
    }
    listeners_commit(p->listeners);
    http_commit(p->http);
    config_unref(p->conf);
    p->conf = c;
    node_tls_unref(p->node_tls);
    p->node_tls = node_tls;
    control_reloaded(p->control);
    metadata_configure(p);
    resources_allow_core_dumps(c->tanist.core_dumps);
    log_set_level((enum log_level)c->tanist.log_level);
    log_set_format((enum log_format)c->tanist.log_format);
    for (int i = 0; i < p->n_workers; i++)
        worker_configure(p->workers[i]);
    return 0;
}

static int load_and_apply(struct proxy *p, struct strbuf *restart, struct err *e)
{
    struct config *c = NULL;
    if (successor_is_there(p->successor))
        return err_set(e, ERR_STATE, "another process is taking over from this one");
    if (takeover_waits(p->takeover))
        return err_set(e, ERR_STATE, "this process has not taken over yet");
    int rc = load(p, &c, e);
    if (rc < 0)
        return rc;
    BUG_ON(!c);
    const int restarts = keep_for_restart(p->conf, c, restart);
    rc = apply(p, c, e);
    if (rc < 0) {
        config_unref(c);
        return rc;
    }
    log_notice("config.reloaded", "configuration reloaded%s",
               restarts ? "; some changes need a restart" : "");
    return 0;
}

static int reload(struct proxy *p, struct strbuf *restart, struct err *e)
{
    service_reloading();
    const int rc = load_and_apply(p, restart, e);
    service_ready();
    p->reload_failed = rc < 0;
    if (rc == 0)
        p->reloaded_at = clock_wall();
    return rc;
}

void reload_by_signal(struct proxy *p)
{
    struct err e = {0};
    if (reload(p, NULL, &e) < 0)
        log_error("config.refused", "reload: %s", e.text);
    else
        http_move(p->http);
}

void reload_tick(struct proxy *p)
{
    const struct file_stamps *read = p->src->read, *checked = p->src->checked;
    if (!p->conf->tanist.auto_reload || p->stop.phase > STOP_ANNOUNCED ||
        successor_is_there(p->successor) || takeover_waits(p->takeover) ||
        manager_fails_over(p->manager))
        return;
    /* Files that are only checked, such as certificates, need no reload when they change. They
     * count only if the last reload failed, perhaps because of one of them. */
    const uint64_t now = fnv_add(file_stamps_now(read),
                                 p->reload_failed ? file_stamps_now(checked) : checked->as_read);
    /* The files must be unchanged for one tick, because a half-written file may be valid and still
     * incomplete. */
    const bool stand_still = now == p->files_seen;
    p->files_seen = now;
    if (stand_still && now != fnv_add(read->as_read, checked->as_read))
        reload_by_signal(p);
}

struct adoption {
    struct proxy *proxy;
    daemon_done done;
    void *arg;
};

static void no_rows(struct worker *w, struct table *t)
{
    (void)w;
    (void)t;
}

static void on_adopted(void *arg, struct table *t)
{
    struct adoption *a = arg;
    table_free(t);
    /* The answer comes first: the command may have come by the HTTP socket that the move closes. */
    a->done(a->arg, &(struct err){0});
    http_move(a->proxy->http);
    free(a);
}

void reload_by_command(struct proxy *p, struct strbuf *restart, daemon_done done, void *arg)
{
    static const char *const columns[] = {"none"};
    struct err e = {0};
    struct adoption *a = malloc(sizeof(*a));
    if (!a)
        err_set(&e, ERR_NOMEM, "no memory");
    if (!a || reload(p, restart, &e) < 0) {
        free(a);
        done(arg, &e);
        return;
    }
    *a = (struct adoption){.proxy = p, .done = done, .arg = arg};
    /* A worker adopts the configuration before it runs a later message. */
    proxy_gather(p, columns, 1, no_rows, on_adopted, a);
}
