#include "server_hba.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/table.h"
#include "replication/publish/publish.h"
#include "replication/service/query.h"
#include "replication/service/status.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/metadata/failed_checks.h"
#include "lookups.h"
#include "proxy/metadata/server_hba_sql.h"

/* FIRST_SEC: logins wait so long for the first answer, which is asked for every FIRST_PERIOD_MS. */
enum { PERIOD_MS = 500, FIRST_PERIOD_MS = 50, FIRST_SEC = 5, QUERY_SEC = 2 };

/* The files are read at least COMPARE_SEC apart, and PAUSE_FACTOR times as long as the last reading took. */
enum { COMPARE_SEC = 2, PAUSE_FACTOR = 16 };

static const char hint_status[] = "Run \"tanist status\" to see why.";
static const char hint_grant[] =
    "Run GRANT EXECUTE ON FUNCTION pg_hba_file_rules(), pg_ident_file_mappings() TO the monitoring "
    "role; \"tanist status\" gives the command.";

/* What logins get. With neither rules nor a hint they wait. */
struct offer {
    struct hba *rules;
    char hint[ERR_TEXT_MAX + 32];
};

/* One cluster, on the manager's thread. */
struct watch {
    struct server_hba *of;
    int cluster;
    /* 0: it is not watched. */
    usec_t began_at;
    bool busy;
    /* That of the files which were read last. */
    struct server_hba_load seen;
    /* Of the reading that is under way. */
    struct server_hba_state state;
    bool with_maps;
    usec_t read_at, next_read_at;
    /* The last results in which the rules, and the maps, were valid; NULL: none was. */
    struct table *rule_rows, *map_rows;
    struct hba *rules;
    /* The rules were built for a primary on another host. */
    bool on_other_host;
    /* Why the files on the server's disk may not be those in use. */
    struct err invalid;
    /* Of the last query; code 0: it was answered. */
    struct err failure;
    struct offer offer;
    /* Some worker lacks the offer. */
    bool unsent;
};

/* One cluster, on a worker's thread. */
struct copy {
    struct offer offer;
    /* The list is initialised at its first use, so that the pages of unused copies stay untouched. */
    bool used;
    struct list waiters;
};

struct server_hba {
    struct proxy *proxy;
    uv_timer_t timer;
    struct watch watches[REPL_CLUSTERS_MAX];
    struct copy copies[PROXY_WORKERS_MAX][REPL_CLUSTERS_MAX];
};

struct delivery {
    struct loop_msg msg;
    int cluster;
    struct offer offer;
};

/* -- on a worker ------------------------------------------------------------------------------------------------------ */

static struct copy *copy_of(const struct worker *w, int cluster)
{
    struct copy *copy = &w->proxy->server_hba->copies[w->id][cluster];
    if (!copy->used)
        list_init(&copy->waiters);
    copy->used = true;
    return copy;
}

static void on_delivery(struct loop_msg *m, struct loop *on)
{
    struct delivery *d = CONTAINER_OF(m, struct delivery, msg);
    struct copy *copy = copy_of(on->data, d->cluster);
    hba_unref(copy->offer.rules);
    copy->offer = d->offer;
    free(d);
    lookups_wake(&copy->waiters);
}

const struct hba *server_hba_of(struct client *c, int cluster, const char **hint)
{
    struct copy *copy = copy_of(c->w, cluster);
    *hint = copy->offer.hint[0] ? copy->offer.hint : NULL;
    if (!copy->offer.rules && !*hint)
        wait_begin(&c->session.lease.wait, WAIT_LOGIN_RULES, &copy->waiters);
    return copy->offer.rules;
}

/* -- on the manager's thread ------------------------------------------------------------------------------------------ */

struct hba *server_hba_current(const struct server_hba *s, int cluster, const char **hint)
{
    const struct offer *o = &s->watches[cluster].offer;
    *hint = o->hint[0] ? o->hint : "Try again in a moment.";
    return o->rules;
}

const char *server_hba_missing(const struct server_hba *s, bool *lasting)
{
    const struct config *conf = s->proxy->conf;
    *lasting = false;
    for (int i = 0; conf->auth.auth_hba == AUTH_HBA_SERVER && i < conf->repl.n_clusters; i++) {
        const struct watch *k = &s->watches[i];
        const struct err *why = k->failure.code ? &k->failure : &k->invalid;
        if (k->offer.rules)
            continue;
        *lasting = why->code == ERR_INVALID || strcmp(why->sqlstate, "42501") == 0;
        return why->code ? why->text : "the primary has not answered";
    }
    return NULL;
}

static bool deliver(const struct watch *k, struct worker *w)
{
    struct delivery *d = malloc(sizeof(*d));
    if (!d)
        return false;
    *d = (struct delivery){.msg.run = on_delivery, .cluster = k->cluster, .offer = k->offer};
    if (k->offer.rules)
        hba_ref(k->offer.rules);
    if (loop_post(&w->loop, &d->msg))
        return true;
    hba_unref(k->offer.rules);
    free(d);
    return false;
}

static void send_offer(struct watch *k)
{
    const struct proxy *p = k->of->proxy;
    k->unsent = false;
    if (!p->stopping)
        status_note_no_rules(p->manager, k->cluster, k->offer.hint[0] != '\0');
    for (int i = 0; i < p->n_workers && !p->stopping; i++)
        k->unsent |= !deliver(k, p->workers[i]);
}

static void set_offer(struct watch *k, struct hba *rules, const char *hint)
{
    if (k->offer.rules == rules && strcmp(k->offer.hint, hint) == 0)
        return;
    if (rules)
        hba_ref(rules);
    hba_unref(k->offer.rules);
    k->offer.rules = rules;
    str_copy(k->offer.hint, sizeof(k->offer.hint), hint);
    send_offer(k);
}

static enum check_verdict record(const struct watch *k, enum background_kind kind,
                                 const struct err *e)
{
    const struct background_check check = {
        .kind = kind, .cluster = k->cluster, .no_result = !k->rules};
    return failed_checks_record(k->of->proxy, check, e);
}

/* The primary could not be asked. */
static void on_failure(struct watch *k, const struct err *e)
{
    k->busy = false;
    k->failure = *e;
    /* Clients can cause timeouts and a full queue. With this code they count as a primary that is away, however long they last. */
    if (check_verdict_of(e, true, 0) == CHECK_TOLERATED)
        k->failure.code = ERR_STATE;
    const bool first = !k->offer.hint[0] && worker_now() - k->began_at < FIRST_SEC * USEC_PER_SEC;
    if (record(k, BACKGROUND_HBA, &k->failure) == CHECK_BROKEN || (!k->rules && !first))
        set_offer(k, NULL, strcmp(e->sqlstate, "42501") == 0 ? hint_grant : hint_status);
}

/* The primary has not reloaded since its files were read. */
static void on_current(struct watch *k)
{
    static const struct err none;
    char hint[sizeof(k->offer.hint)] = "";
    k->busy = false;
    k->failure = none;
    (void)record(k, BACKGROUND_HBA, k->rules ? &none : &k->invalid);
    (void)record(k, BACKGROUND_HBA_FILES, k->rules ? &k->invalid : &none);
    if (!k->rules)
        snprintf(hint, sizeof(hint), "The cause: %s.", k->invalid.text);
    set_offer(k, k->rules, hint);
}

/* Returns owned; NULL without memory. */
static struct table *table_of(const struct query_result *r)
{
    const char *names[TABLE_COLS_MAX];
    const int n = query_n_cols(r);
    if (n < 1 || n > TABLE_COLS_MAX)
        return NULL;
    for (int i = 0; i < n; i++)
        names[i] = "";
    struct table *t = table_new(names, n);
    for (int row = 0; t && row < query_n_rows(r); row++)
        for (int column = 0; column < n; column++)
            table_cell(t, query_text(r, row, column));
    return t;
}

/* Returns true if the result was understood and is the primary's. Without a primary, a replica answers. */
static bool is_usable(struct watch *k, bool understood, const struct server_hba_load *load)
{
    struct err e;
    if (understood && !load->in_recovery)
        return true;
    if (understood)
        err_set(&e, ERR_STATE, "the primary cannot be queried for its rules");
    else
        err_set(&e, ERR_PROTO, "the primary's rules are too large, or cannot be decoded");
    on_failure(k, &e);
    return false;
}

/* Two results may be one table. */
static void keep_rows(struct watch *k, struct table *rule_rows, struct table *map_rows)
{
    struct table *const old[] = {k->rule_rows, k->map_rows != k->rule_rows ? k->map_rows : NULL};
    for (size_t i = 0; i < ARRAY_LEN(old); i++)
        if (old[i] != rule_rows && old[i] != map_rows)
            table_free(old[i]);
    k->rule_rows = rule_rows;
    k->map_rows = map_rows;
}

static void log_loaded(const struct watch *k)
{
    const char *cluster = k->of->proxy->conf->repl.clusters[k->cluster].name;
    const struct hba_rule *rule, *first = NULL;
    int n = 0, unsupported = 0;
    for (; (rule = hba_rule_at(k->rules, n)) != NULL; n++)
        if (rule->unsupported && unsupported++ == 0)
            first = rule;
    LOG_AT(LOG_INFO, "hba.loaded", LOG_KV({"cluster", cluster}),
           "read %d rules from the primary's pg_hba.conf", n);
    if (first)
        LOG_AT(LOG_WARNING, "hba.unsupported", LOG_KV({"cluster", cluster}),
               "%d of them refuse the logins that they may match; the first is %s:%d: %s",
               unsupported, first->file, first->line, first->unsupported);
}

/* Both ends must agree: a container's port may be on the loopback, and a forwarder may stand beside a remote server. */
static bool is_on_other_host(const struct watch *k, const struct server_hba_files *files)
{
    const struct topology *t = publish_current(k->of->proxy->publish, k->cluster);
    struct hba_address address;
    if (!t || t->writer < 0 || !files->from_own_host)
        return true;
    const struct topo_node *n = &t->nodes[t->writer];
    return n->host[0] != '/' && strcmp(n->addr, files->own_address) != 0 &&
           !(hba_address_parse(n->addr, &address) && hba_address_is_loopback(&address));
}

/* Returns true if the files that were read are to replace those in use. */
static bool is_new_load(const struct watch *k, const struct server_hba_load *load)
{
    return !k->rules || server_hba_reloaded(&k->seen, load);
}

/* PostgreSQL loads each of the two files by itself, and keeps the old lines of one that is invalid. Takes rows, which are NULL if
 * neither file could be read. */
static int adopt(struct watch *k, struct table *rows, const struct server_hba_files *files,
                 struct err *e)
{
    const bool loaded = is_new_load(k, &files->load);
    /* Invalid rules may have hidden the use of a map, and then the maps were not read. */
    const bool unread = files->rules.code && !files->has_maps;
    struct table *rule_rows = !loaded || files->rules.code ? k->rule_rows : rows;
    struct table *map_rows = !loaded || files->maps.code || unread ? k->map_rows : rows;
    const bool on_other_host = rows ? is_on_other_host(k, files)
                                    : k->on_other_host || k->seen.server != files->load.server;
    const bool kept = rule_rows && (rule_rows == rows || (rows && map_rows == rows));
    const bool changed = kept || (rule_rows && on_other_host != k->on_other_host);
    struct hba *rules = changed ? server_hba_build(rule_rows, map_rows, on_other_host, e) : NULL;
    if (!rules || !kept)
        table_free(rows);
    if (!rules)
        return changed ? e->code : 0;
    keep_rows(k, rule_rows, map_rows);
    hba_unref(k->rules);
    k->rules = rules;
    k->on_other_host = on_other_host;
    log_loaded(k);
    return 0;
}

/* Takes rows, as adopt() does. */
static void end_reading(struct watch *k, struct table *rows, const struct server_hba_files *files)
{
    struct err e = {0}, invalid = files->rules.code ? files->rules : files->maps;
    if (!invalid.code && (files->edited || (!is_new_load(k, &files->load) &&
                                            !server_hba_same_lines(rows, k->rule_rows))))
        invalid = server_hba_edited;
    if (adopt(k, rows, files, &e) < 0) {
        on_failure(k, &e);
        return;
    }
    const usec_t now = worker_now();
    k->next_read_at = now + COMPARE_SEC * USEC_PER_SEC + PAUSE_FACTOR * (now - k->read_at);
    k->seen = files->load;
    k->invalid = invalid;
    on_current(k);
}

/* The codes are those of errcode_for_file_access(). The right to the functions was checked before. */
static bool is_file_error(const struct err *e)
{
    return slice_starts(slice_of(e->sqlstate), "58") || strcmp(e->sqlstate, "42501") == 0;
}

static void set_unreadable(struct err *e, const char *file)
{
    err_set(e, ERR_INVALID,
            "%s on the primary cannot be read; restore it, then run SELECT pg_reload_conf()", file);
}

static void read_files(struct watch *k, bool with_maps);

static void on_files(void *arg, const struct query_result *r, const struct err *failure)
{
    struct watch *k = arg;
    struct server_hba_files files = {.load = k->state.load};
    struct table *rows = r ? table_of(r) : NULL;
    if (!r && !is_file_error(failure)) {
        on_failure(k, failure);
    } else if (!r && k->with_maps) {
        read_files(k, false);
    } else if (!r) {
        set_unreadable(&files.rules, "pg_hba.conf");
        end_reading(k, NULL, &files);
    } else if (is_usable(k, rows && server_hba_files_parse(rows, &files), &files.load)) {
        if (!k->with_maps)
            set_unreadable(&files.maps, "pg_ident.conf");
        end_reading(k, rows, &files);
    } else {
        table_free(rows);
    }
}

static void query_primary(struct watch *k, const char *sql, query_cb done)
{
    struct err e = {0};
    const struct query_spec spec = {
        .cluster = k->cluster, .sql = sql, .timeout = QUERY_SEC * USEC_PER_SEC};
    k->busy = true;
    if (manager_query(k->of->proxy->manager, &spec, done, k, &e) < 0)
        on_failure(k, &e);
}

static void read_files(struct watch *k, bool with_maps)
{
    char sql[SERVER_HBA_SQL_MAX];
    k->with_maps = with_maps;
    k->read_at = worker_now();
    server_hba_files_sql(&k->state, with_maps, sql);
    query_primary(k, sql, on_files);
}

static void on_state(void *arg, const struct query_result *r, const struct err *failure)
{
    struct watch *k = arg;
    if (!r) {
        on_failure(k, failure);
        return;
    }
    struct table *rows = table_of(r);
    const bool understood = rows && server_hba_state_parse(rows, &k->state);
    table_free(rows);
    if (!is_usable(k, understood, &k->state.load))
        return;
    if (!server_hba_reloaded(&k->seen, &k->state.load) && worker_now() < k->next_read_at) {
        k->seen = k->state.load;
        on_current(k);
    } else if (k->state.denied.code) {
        on_failure(k, &k->state.denied);
    } else {
        read_files(k, true);
    }
}

static void watch_reset(struct watch *k)
{
    keep_rows(k, NULL, NULL);
    hba_unref(k->rules);
    hba_unref(k->offer.rules);
    *k = (struct watch){.of = k->of, .cluster = k->cluster};
}

static void watch_stop(struct watch *k)
{
    static const struct err none;
    (void)record(k, BACKGROUND_HBA, &none);
    (void)record(k, BACKGROUND_HBA_FILES, &none);
    watch_reset(k);
    send_offer(k);
}

static void on_timer(uv_timer_t *t)
{
    struct server_hba *s = t->data;
    const struct proxy *p = s->proxy;
    const bool wanted = p->conf->auth.auth_hba == AUTH_HBA_SERVER;
    bool awaited = false, active = false;
    if (p->stopping)
        return;
    for (int i = 0; i < p->conf->repl.n_clusters; i++) {
        struct watch *k = &s->watches[i];
        if (k->unsent)
            send_offer(k);
        if (wanted && !k->began_at)
            k->began_at = worker_now();
        if (wanted && !k->busy)
            query_primary(k, server_hba_state_sql, on_state);
        else if (k->began_at && !k->busy)
            watch_stop(k);
        awaited |= wanted && !k->offer.rules && !k->offer.hint[0];
        active |= k->began_at || k->unsent;
    }
    if (active)
        uv_timer_start(t, on_timer, awaited ? FIRST_PERIOD_MS : PERIOD_MS, 0);
}

void server_hba_configure(struct server_hba *s)
{
    uv_timer_start(&s->timer, on_timer, 0, 0);
}

struct server_hba *server_hba_new(struct proxy *p)
{
    struct server_hba *s = calloc(1, sizeof(*s));
    if (!s)
        return NULL;
    s->proxy = p;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        s->watches[i] = (struct watch){.of = s, .cluster = i};
    uv_timer_init(&p->loop.uv, &s->timer);
    s->timer.data = s;
    server_hba_configure(s);
    return s;
}

static void on_closed(uv_handle_t *h)
{
    free(h->data);
}

void server_hba_free(struct server_hba *s)
{
    if (!s)
        return;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        watch_reset(&s->watches[i]);
        for (int w = 0; w < PROXY_WORKERS_MAX; w++)
            hba_unref(s->copies[w][i].offer.rules);
    }
    uv_close((uv_handle_t *)&s->timer, on_closed);
}
