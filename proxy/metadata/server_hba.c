#include "server_hba.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/log.h"
#include "replication/service/status.h"
#include "proxy/context/worker.h"
#include "proxy/core/hba/hba.h"
#include "proxy/core/hba/hba_rows.h"
#include "metadata.h"

/* Logins wait FIRST_SEC for the first answer, which is asked for every FIRST_PERIOD_MS. */
enum { FIRST_PERIOD_MS = 50, FIRST_SEC = 5 };

/* The files are read at least COMPARE_SEC apart, and PAUSE_FACTOR times as long as the last reading took. */
enum { COMPARE_SEC = 2, PAUSE_FACTOR = 16 };

static const char hint_status[] = "Run \"tanist status\" to see why.";
static const char hint_grant[] =
    "Run GRANT EXECUTE ON FUNCTION pg_hba_file_rules(), pg_ident_file_mappings() TO the monitoring "
    "role; \"tanist status\" gives the command.";

static const struct check_kind files_check = {
    .name = "hba_files", .effect = "the lines that tanist has loaded stay in use"};

static struct server_hba *hba_of(const struct watch *k)
{
    return &k->proxy->metadata->hba[k->cluster];
}

/* -- The offer --------------------------------------------------------------------------------- */

struct offer_note {
    int cluster;
    struct hba_offer offer;
};

static void on_offer(void *owner, const void *copy)
{
    struct worker *w = owner;
    const struct offer_note *n = copy;
    struct hba_offer *own = &w->proxy->metadata->copies[w->id][n->cluster].hba;
    hba_unref(own->rules);
    *own = n->offer;
    w->proxy->metadata->ops->on_rules(w, n->cluster);
}

const struct hba_offer *server_hba_of(const struct worker *w, int cluster)
{
    return &w->proxy->metadata->copies[w->id][cluster].hba;
}

const char *server_hba_missing(const struct proxy *p, bool *lasting)
{
    *lasting = false;
    for (int i = 0; p->conf->auth.auth_hba == AUTH_HBA_SERVER && i < p->conf->repl.n_clusters;
         i++) {
        const struct server_hba *s = &p->metadata->hba[i];
        const struct err *why = s->failure.code ? &s->failure : &s->invalid;
        if (s->offer.rules)
            continue;
        *lasting = why->code == ERR_INVALID || strcmp(why->sqlstate, "42501") == 0;
        return why->code ? why->text : "the primary has not answered";
    }
    return NULL;
}

static void send_offer(const struct watch *k)
{
    const struct proxy *p = k->proxy;
    const struct offer_note n = {k->cluster, hba_of(k)->offer};
    if (p->stopping)
        return;
    hba_of(k)->unsent = false;
    status_note_no_rules(p->manager, k->cluster, n.offer.hint[0] != '\0');
    for (int i = 0; i < p->n_workers; i++) {
        if (n.offer.rules)
            hba_ref(n.offer.rules);
        if (note_send(&p->workers[i]->loop, on_offer, &n, sizeof(n)))
            continue;
        hba_unref(n.offer.rules);
        hba_of(k)->unsent = true;
    }
}

static void set_offer(const struct watch *k, struct hba *rules, const char *hint)
{
    struct hba_offer *offer = &hba_of(k)->offer;
    if (offer->rules == rules && strcmp(offer->hint, hint) == 0)
        return;
    if (rules)
        hba_ref(rules);
    hba_unref(offer->rules);
    offer->rules = rules;
    str_copy(offer->hint, sizeof(offer->hint), hint);
    send_offer(k);
}

/* -- The end of a run -------------------------------------------------------------------------- */

/* Without an error in e, the primary has not reloaded since its files were read. */
static enum watch_step conclude(struct watch *k, struct err *e)
{
    struct server_hba *s = hba_of(k);
    /* Clients can cause timeouts and a full queue. With this code they count as a primary that is away, however long they last. */
    if (e->code && check_verdict_of(e, true, 0) == CHECK_TOLERATED)
        e->code = ERR_STATE;
    s->failure = *e;
    k->no_result = !s->rules;
    if (!e->code && !s->rules)
        *e = s->invalid;
    return WATCH_ENDS;
}

static void record_files(const struct watch *k)
{
    const struct server_hba *s = hba_of(k);
    const struct background_check check = {.kind = &files_check, .cluster = k->cluster};
    failed_checks_record(k->proxy, check, s->rules ? &s->invalid : &(struct err){0});
}

void server_hba_done(struct watch *k, const struct err *e, enum check_verdict verdict)
{
    const struct server_hba *s = hba_of(k);
    const bool first = !s->offer.hint[0] && worker_now() - s->began_at < FIRST_SEC * USEC_PER_SEC;
    char hint[sizeof(s->offer.hint)];
    if (!s->failure.code) {
        record_files(k);
        snprintf(hint, sizeof(hint), "The cause: %s.", s->invalid.text);
        set_offer(k, s->rules, s->rules ? "" : hint);
    } else if (verdict == CHECK_BROKEN || (!s->rules && !first)) {
        set_offer(k, NULL, strcmp(e->sqlstate, "42501") == 0 ? hint_grant : hint_status);
    }
}

/* -- Reading the files ------------------------------------------------------------------------- */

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
static bool is_usable(bool understood, const struct server_hba_load *load, struct err *e)
{
    if (!understood)
        err_set(e, ERR_PROTO, "the primary's rules are too large, or cannot be decoded");
    else if (load->in_recovery)
        err_set(e, ERR_STATE, "the primary cannot be queried for its rules");
    return e->code == 0;
}

/* Two results may be one table. */
static void keep_rows(struct server_hba *s, struct table *rule_rows, struct table *map_rows)
{
    struct table *const old[] = {s->rule_rows, s->map_rows != s->rule_rows ? s->map_rows : NULL};
    for (size_t i = 0; i < ARRAY_LEN(old); i++)
        if (old[i] != rule_rows && old[i] != map_rows)
            table_free(old[i]);
    s->rule_rows = rule_rows;
    s->map_rows = map_rows;
}

static void log_loaded(const struct watch *k)
{
    const char *cluster = k->proxy->conf->repl.clusters[k->cluster].name;
    const struct hba_rule *rule, *first = NULL;
    int n = 0, unsupported = 0;
    for (; (rule = hba_rule_at(hba_of(k)->rules, n)) != NULL; n++)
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
    const struct topology *t = publish_current(k->proxy->publish, k->cluster);
    struct hba_address address;
    if (!t || t->writer < 0 || !files->from_own_host)
        return true;
    const struct topo_node *n = &t->nodes[t->writer];
    return n->host[0] != '/' && strcmp(n->addr, files->own_address) != 0 &&
           !(hba_address_parse(n->addr, &address) && hba_address_is_loopback(&address));
}

/* Returns true if the files that were read are to replace those in use. */
static bool is_new_load(const struct server_hba *s, const struct server_hba_load *load)
{
    return !s->rules || server_hba_reloaded(&s->seen, load);
}

/* PostgreSQL loads each of the two files by itself, and keeps the old lines of one that is invalid. Takes rows, which are NULL if
 * neither file could be read. */
static int adopt(struct watch *k, struct table *rows, const struct server_hba_files *files,
                 struct err *e)
{
    struct server_hba *s = hba_of(k);
    const bool loaded = is_new_load(s, &files->load);
    /* Invalid rules may have hidden the use of a map, and then the maps were not read. */
    const bool unread = files->rules.code && !files->has_maps;
    struct table *rule_rows = !loaded || files->rules.code ? s->rule_rows : rows;
    struct table *map_rows = !loaded || files->maps.code || unread ? s->map_rows : rows;
    const bool on_other_host = rows ? is_on_other_host(k, files)
                                    : s->on_other_host || s->seen.server != files->load.server;
    const bool kept = rule_rows && (rule_rows == rows || (rows && map_rows == rows));
    const bool changed = kept || (rule_rows && on_other_host != s->on_other_host);
    struct hba *rules = changed ? server_hba_build(rule_rows, map_rows, on_other_host, e) : NULL;
    if (!rules || !kept)
        table_free(rows);
    if (!rules)
        return changed ? e->code : 0;
    keep_rows(s, rule_rows, map_rows);
    hba_unref(s->rules);
    s->rules = rules;
    s->on_other_host = on_other_host;
    log_loaded(k);
    return 0;
}

/* Takes rows, as adopt() does. */
static void end_reading(struct watch *k, struct table *rows, const struct server_hba_files *files,
                        struct err *e)
{
    struct server_hba *s = hba_of(k);
    struct err invalid = files->rules.code ? files->rules : files->maps;
    if (!invalid.code && (files->edited || (!is_new_load(s, &files->load) &&
                                            !server_hba_same_lines(rows, s->rule_rows))))
        invalid = server_hba_edited;
    if (adopt(k, rows, files, e) < 0)
        return;
    const usec_t now = worker_now();
    s->next_read_at = now + COMPARE_SEC * USEC_PER_SEC + PAUSE_FACTOR * (now - s->read_at);
    s->seen = files->load;
    s->invalid = invalid;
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

static watch_parser parse_files;

static enum watch_step read_files(struct watch *k, bool with_maps)
{
    struct server_hba *s = hba_of(k);
    const bool maps = with_maps && s->state.version >= HBA_VERSION_WITH_MAPS;
    char *sql = k->proxy->metadata->hba_files_sql[s->state.superuser][maps];
    s->with_maps = with_maps;
    s->read_at = worker_now();
    if (!sql[0])
        server_hba_files_sql(&s->state, maps, sql);
    return watch_follow(k, (struct query_spec){.sql = sql, .repeated = true}, parse_files);
}

static enum watch_step parse_files(struct watch *k, const struct query_result *r, struct err *e)
{
    const struct server_hba *s = hba_of(k);
    struct server_hba_files files = {.load = s->state.load};
    struct table *rows = r ? table_of(r) : NULL;
    if (!r && is_file_error(e)) {
        if (s->with_maps)
            return read_files(k, false);
        err_clear(e);
        set_unreadable(&files.rules, "pg_hba.conf");
        end_reading(k, NULL, &files, e);
    } else if (r && is_usable(rows && server_hba_files_parse(rows, &files), &files.load, e)) {
        if (!s->with_maps)
            set_unreadable(&files.maps, "pg_ident.conf");
        end_reading(k, rows, &files, e);
    } else {
        table_free(rows);
    }
    return conclude(k, e);
}

enum watch_step server_hba_parse(struct watch *k, const struct query_result *r, struct err *e)
{
    struct server_hba *s = hba_of(k);
    struct table *rows = r ? table_of(r) : NULL;
    const bool understood = rows && server_hba_state_parse(rows, &s->state);
    table_free(rows);
    if (!r || !is_usable(understood, &s->state.load, e))
        return conclude(k, e);
    if (!server_hba_reloaded(&s->seen, &s->state.load) && worker_now() < s->next_read_at)
        s->seen = s->state.load;
    else if (s->state.denied.code)
        *e = s->state.denied;
    else
        return read_files(k, true);
    return conclude(k, e);
}

void server_hba_reset(struct server_hba *s)
{
    keep_rows(s, NULL, NULL);
    hba_unref(s->rules);
    hba_unref(s->offer.rules);
    *s = (struct server_hba){0};
}

bool server_hba_wanted(const struct watch *k, usec_t now)
{
    (void)now;
    return k->proxy->conf->auth.auth_hba == AUTH_HBA_SERVER;
}

void server_hba_tick(struct proxy *p, usec_t now)
{
    for (int i = 0; i < p->conf->repl.n_clusters; i++) {
        const struct watch *k = &metadata_watches(p, WATCH_HBA)->of_cluster[i];
        struct server_hba *s = hba_of(k);
        if (server_hba_wanted(k, now)) {
            s->began_at = s->began_at ? s->began_at : now;
            if (!s->offer.rules && !s->offer.hint[0])
                watch_set_restart(k->set, FIRST_PERIOD_MS * USEC_PER_MS);
        } else if (s->began_at && k->state == WATCH_IDLE) {
            server_hba_reset(s);
            watch_clear_failure(k);
            record_files(k);
            s->unsent = true;
        }
        if (s->unsent)
            send_offer(k);
    }
}
