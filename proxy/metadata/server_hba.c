#include "server_hba.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/log.h"
#include "replication/service/status.h"
#include "proxy/context/worker.h"
#include "proxy/core/hba/hba.h"
#include "proxy/core/hba/hba_rows.h"
#include "metadata.h"
#include "server_hba_store.h"

/* Logins wait FIRST_SEC for the first answer, which is asked for every FIRST_PERIOD_MS. */
enum { FIRST_PERIOD_MS = 50, FIRST_SEC = 5 };

/* The files are read at least COMPARE_SEC apart, and PAUSE_FACTOR times as long as the last reading took. */
enum { COMPARE_SEC = 2, PAUSE_FACTOR = 16 };

static const char hint_status[] = "Run \"tanist status\" to see why.";
static const char hint_grant[] =
    "Run GRANT EXECUTE ON FUNCTION pg_hba_file_rules(), pg_ident_file_mappings() TO the monitoring "
    "role, or set auth_hba = off; \"tanist status\" gives the command.";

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
    for (int i = 0; p->conf->reads_server_rules && i < p->conf->repl.n_clusters; i++) {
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

static bool has_table(const struct server_hba_rows *rows, const struct table *t)
{
    return t == rows->rules || t == rows->maps || t == rows->on_disk;
}

static void keep_rows(struct server_hba *s, struct server_hba_rows rows)
{
    struct table *const old[] = {s->rows.rules, s->rows.maps != s->rows.rules ? s->rows.maps : NULL,
                                 s->rows.on_disk};
    for (size_t i = 0; i < ARRAY_LEN(old); i++)
        if (!has_table(&rows, old[i]))
            table_free(old[i]);
    s->rows = rows;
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

static struct server_hba_place place_of(const struct watch *k, const struct server_hba_files *files)
{
    const struct topology *t = publish_current(k->proxy->publish, k->cluster);
    const struct topo_node *n = t && t->writer >= 0 ? &t->nodes[t->writer] : NULL;
    return server_hba_place_of(files, n ? n->host : "", n ? n->addr : "");
}

static bool same_place(const struct server_hba_place *a, const struct server_hba_place *b)
{
    return a->on_other_host == b->on_other_host &&
           memcmp(&a->address, &b->address, sizeof(a->address)) == 0;
}

/* A new process goes on from the rules of the one before it, if the primary has not reloaded since. */
static void recall_rows(const struct watch *k, const struct server_hba_load *load)
{
    const struct config *c = k->proxy->conf;
    struct server_hba *s = hba_of(k);
    struct server_hba_files files;
    struct table *rows = server_hba_stored(c->tanist.state_dir, c->repl.clusters[k->cluster].name);
    if (rows && server_hba_files_parse(rows, &files) && !files.rules.code && !files.maps.code &&
        !server_hba_reloaded(&files.load, load)) {
        keep_rows(s, (struct server_hba_rows){.rules = rows, .maps = rows});
        s->seen = *load;
    } else {
        table_free(rows);
    }
}

/* PostgreSQL loads each of the two files by itself, and keeps the old lines of one that is invalid. */
static struct server_hba_rows rows_with(const struct server_hba *s, struct table *read,
                                        const struct server_hba_files *files)
{
    struct server_hba_rows rows = s->rows;
    const bool loaded =
        !files->edited && (!rows.rules || server_hba_reloaded(&s->seen, &files->load));
    /* Invalid rules may have hidden the use of a map, and then the maps were not read. */
    if (loaded && !files->maps.code && (!files->rules.code || files->has_maps))
        rows.maps = read;
    if (files->rules.code)
        return rows;
    if (loaded)
        rows.rules = read;
    if (!rows.rules || server_hba_same_lines(read, rows.rules)) {
        rows.on_disk = NULL;
    } else if (!rows.on_disk || !server_hba_same_lines(read, rows.on_disk)) {
        rows.on_disk = read;
        rows.disk_has_valid_maps = !files->maps.code;
    }
    return rows;
}

static struct hba *build_rules(const struct server_hba_rows *rows, struct server_hba_place place,
                               struct err *e)
{
    struct hba *rules = server_hba_build(rows->rules, rows->maps, place, e);
    if (!rules || !rows->on_disk)
        return rules;
    struct hba *on_disk = server_hba_build(
        rows->on_disk, rows->disk_has_valid_maps ? rows->on_disk : rows->maps, place, e);
    if (!on_disk) {
        hba_unref(rules);
        return NULL;
    }
    hba_restrict(rules, on_disk);
    return rules;
}

/* Takes `read`, which is NULL if neither file could be read. */
static int adopt(struct watch *k, struct table *read, const struct server_hba_files *files,
                 struct err *e)
{
    const struct config *c = k->proxy->conf;
    struct server_hba *s = hba_of(k);
    const struct server_hba_rows rows = rows_with(s, read, files);
    const bool same_server = s->rules && s->seen.server == files->load.server;
    const struct server_hba_place place = !read && same_server ? s->place : place_of(k, files);
    const bool kept = read && rows.rules && has_table(&rows, read);
    const bool changed = rows.rules && (kept || !s->rules || rows.on_disk != s->rows.on_disk ||
                                        !same_place(&place, &s->place));
    struct hba *rules = changed ? build_rules(&rows, place, e) : NULL;
    if (rules && rows.rules == read && rows.maps == read)
        server_hba_store(c->tanist.state_dir, c->repl.clusters[k->cluster].name, read);
    if (!rules || !kept)
        table_free(read);
    if (!rules)
        return changed ? e->code : 0;
    keep_rows(s, rows);
    hba_unref(s->rules);
    s->rules = rules;
    s->place = place;
    log_loaded(k);
    return 0;
}

/* Takes `read`, as adopt() does. */
static void end_reading(struct watch *k, struct table *read, const struct server_hba_files *files,
                        struct err *e)
{
    struct server_hba *s = hba_of(k);
    if (!s->rows.rules)
        recall_rows(k, &files->load);
    if (adopt(k, read, files, e) < 0)
        return;
    const usec_t now = worker_now();
    s->next_read_at = now + COMPARE_SEC * USEC_PER_SEC + PAUSE_FACTOR * (now - s->read_at);
    s->seen = files->load;
    s->invalid = files->rules.code ? files->rules : files->maps;
    if (!s->invalid.code && (files->edited || s->rows.on_disk))
        s->invalid = server_hba_edited;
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
    char *sql = k->proxy->metadata->hba_files_sql[s->state.reads_files][maps];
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
    keep_rows(s, (struct server_hba_rows){0});
    hba_unref(s->rules);
    hba_unref(s->offer.rules);
    *s = (struct server_hba){0};
}

bool server_hba_wanted(const struct watch *k, usec_t now)
{
    (void)now;
    return k->proxy->conf->reads_server_rules;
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
