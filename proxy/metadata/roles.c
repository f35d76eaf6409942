#include "roles.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "last_commits.h"
#include "metadata.h"

/* clang-format off */
#define ROLES SQL_TEXT("WITH seen AS (") SQL_FILE("roles_fingerprint") SQL_TEXT(")") SQL_FILE("roles")
#define MOMENT                                                                   \
    SQL_TEXT("WITH seen AS (") SQL_FILE("roles_fingerprint")                     \
    SQL_TEXT(") SELECT *, " SHOWN_SQL " FROM (") SQL_FILE("roles_moment") SQL_TEXT(") m")
#define PUBLIC(query)                                                         \
    SQL_TEXT("WITH pg_authid AS NOT MATERIALIZED (") SQL_FILE("public_roles") \
    SQL_TEXT(") SELECT * FROM (") query                                       \
    SQL_TEXT(") r WHERE NOT has_table_privilege('pg_authid', 'SELECT')")
EMBED_SQL(roles_sql, ROLES);
EMBED_SQL(roles_sql_public, PUBLIC(ROLES));
EMBED_SQL(roles_sql_fingerprint, SQL_FILE("roles_fingerprint"));
EMBED_SQL(roles_sql_fingerprint_public, PUBLIC(SQL_FILE("roles_fingerprint")));
EMBED_SQL(roles_sql_moment, MOMENT);
EMBED_SQL(roles_sql_moment_public, PUBLIC(MOMENT));
/* clang-format on */

/* Both queries without parameters have the first two columns. A scan has the third, and the query
 * for the moment has the others. */
enum { COL_NOW = 1, COL_RELOADED_AT, COL_VALID_UNTIL, COL_INSERTED = COL_VALID_UNTIL, COL_SHOWN };

/* PostgreSQL normally flushes a weak commit within wal_writer_delay. The wait must end within half a
 * period, as roles_status.fresh_until does, so that a change is noticed within a second. */
enum { STREAM_WAIT_MS = 200, STREAM_POLL_MS = 20 };

/* While the query is broken, server connections are replaced this often. */
static const usec_t DISTRUST_EVERY = 5 * USEC_PER_SEC;

static const char *const pair_columns[] = {"database", "user", "cluster"};

static struct roles *roles_of(const struct watch *k)
{
    return &k->proxy->metadata->roles[k->cluster];
}

/* -- Updates ----------------------------------------------------------------------------------- */

static int compare_rows(const void *a, const void *b)
{
    const struct role_row *x = a, *y = b;
    const int user = strcmp(x->user, y->user);
    return user ? user : strcmp(x->database, y->database);
}

const struct identity *roles_find(const struct role_update *u, const char *database,
                                  const char *user)
{
    struct role_row key;
    str_copy(key.database, sizeof(key.database), database);
    str_copy(key.user, sizeof(key.user), user);
    const struct role_row *row = bsearch(&key, u->rows, (size_t)u->n, sizeof(key), compare_rows);
    return row ? &row->is : NULL;
}

/* r is NULL if the run has read no database and user. */
static struct role_update *update_new(const struct query_result *r)
{
    const int n = r ? query_n_rows(r) : 0;
    struct role_update *u = calloc(1, sizeof(*u) + (size_t)n * sizeof(struct role_row));
    if (!u)
        return NULL;
    for (int i = 0; i < n; i++) {
        const char *cols[IDENTITY_COLS - IDENTITY_FIRST];
        struct role_row *row = &u->rows[u->n];
        for (int j = 0; j < (int)ARRAY_LEN(cols); j++)
            cols[j] = query_text(r, i, IDENTITY_FIRST + j);
        if (raw_name_decode(query_text(r, i, IDENTITY_DATABASE), row->database) &&
            raw_name_decode(query_text(r, i, IDENTITY_USER), row->user) &&
            identity_parse(cols, &row->is) == 0)
            u->n++;
    }
    qsort(u->rows, (size_t)u->n, sizeof(struct role_row), compare_rows);
    return u;
}

static void update_unref(struct role_update *u, uint32_t n)
{
    if (atomic_fetch_sub_explicit(&u->refs, n, memory_order_acq_rel) == n)
        free(u);
}

static void on_role_update(void *owner, const void *copy)
{
    struct worker *w = owner;
    struct role_update *u = *(struct role_update *const *)copy;
    w->proxy->metadata->copies[w->id][u->cluster].roles = u->status;
    if (!w->life.stopping)
        w->proxy->metadata->ops->on_roles(w, u);
    update_unref(u, 1);
}

static void send_update(const struct watch *k, struct role_update *u)
{
    uint32_t unsent = PROXY_WORKERS_MAX + 1;
    atomic_init(&u->refs, unsent);
    u->cluster = k->cluster;
    u->status = roles_of(k)->status;
    for (int i = 0; i < k->proxy->n_workers && !k->proxy->stopping; i++)
        unsent -= note_send(&k->proxy->workers[i]->loop, on_role_update, &u, sizeof(void *));
    update_unref(u, unsent);
}

const struct roles_status *roles_status_of(const struct worker *w, int cluster)
{
    return &w->proxy->metadata->copies[w->id][cluster].roles;
}

uint64_t roles_parse_defaults(const struct query_result *r, int column)
{
    const bool has_column = query_n_rows(r) > 0 && query_n_cols(r) > column;
    return has_column ? slice_hash(slice_of(query_text(r, 0, column))) | 1 : 0;
}

bool roles_primary_is_up(const struct topology *t)
{
    return t && t->writer >= 0 && t->nodes[t->writer].unreadable != READ_DOWN;
}

struct login_terms roles_terms(const struct proxy *p, int cluster)
{
    const struct roles *s = &p->metadata->roles[cluster];
    return (struct login_terms){
        .now = worker_now(),
        .ttl = p->conf->auth.auth_cache_ttl,
        .changed_at = s->changed_at,
        .watched_until = s->status.distrusted_at ? 0 : s->status.fresh_until,
        .defaults = atomic_load_explicit(&p->defaults, memory_order_relaxed),
        .hides_passwords = s->is_public,
        .primary_up = roles_primary_is_up(publish_current(p->publish, cluster))};
}

/* -- Runs without a scan ----------------------------------------------------------------------- */

static int64_t time_at(const struct query_result *r, int column)
{
    const char *text = query_text(r, 0, column);
    int64_t value = 0;
    return text && str_to_i64(text, &value) ? value : 0;
}

/* The primary may be replaced before a query is sent. The answer then has another reloaded_at, and
 * the stream gets another timeline or incarnation. */
static void note_primary(const struct watch *k)
{
    struct roles_run *run = &roles_of(k)->run;
    const struct topology *t = publish_current(k->proxy->publish, k->cluster);
    const bool is_up = roles_primary_is_up(t);
    run->moment.timeline = is_up ? t->timeline : 0;
    run->moment.incarnation = is_up ? t->nodes[t->writer].incarnation : 0;
    run->visible = is_up ? t->sample.visible_lsn : 0;
}

static void note_times(struct roles_run *run, const struct query_result *r)
{
    run->moment.now = time_at(r, COL_NOW);
    run->moment.reloaded_at = time_at(r, COL_RELOADED_AT);
}

static enum watch_step scan_now(struct watch *k)
{
    struct roles *s = roles_of(k);
    uv_timer_stop(&s->timer);
    s->run.scans = true;
    return watch_repeat(k);
}

static void on_stream_poll(uv_timer_t *timer);

static enum watch_step judge_scan(struct watch *k)
{
    struct roles *s = roles_of(k);
    const struct shared_commits shared = last_commits_shared(k->proxy, k->cluster);
    const enum role_scan_verdict verdict =
        role_scan_judge(&s->scan, &shared, &s->run.moment, s->shown.upto);
    if (verdict == ROLE_SCAN_HOLDS) {
        s->run.update = update_new(NULL);
        return WATCH_ENDS;
    }
    if (verdict == ROLE_SCAN_OUTDATED || s->requested || k->proxy->stopping ||
        worker_now() - k->sent_at >= STREAM_WAIT_MS * USEC_PER_MS)
        return scan_now(k);
    uv_timer_start(&s->timer, on_stream_poll, STREAM_POLL_MS, 0);
    return WATCH_CONTINUES;
}

static void on_stream_poll(uv_timer_t *timer)
{
    if (judge_scan(timer->data) == WATCH_ENDS)
        watch_end(timer->data, &(struct err){0});
}

/* The scan decides what a server's error or a missing row means. */
static enum watch_step parse_moment(struct watch *k, const struct query_result *r,
                                    const struct err *e)
{
    struct roles *s = roles_of(k);
    if (!r && e->code != ERR_SERVER)
        return WATCH_ENDS;
    const char *position = r && query_n_rows(r) > 0 ? query_text(r, 0, COL_INSERTED) : NULL;
    lsn_t inserted = 0;
    if (!position || !lsn_parse(position, &inserted))
        return scan_now(k);
    note_times(&s->run, r);
    s->shown =
        shown_next(s->shown, shown_parse(query_text(r, 0, COL_SHOWN)), lsn_of_insert(inserted));
    return judge_scan(k);
}

/* -- The watch --------------------------------------------------------------------------------- */

bool roles_wanted(const struct watch *k, usec_t now)
{
    (void)now;
    return atomic_load_explicit(&k->proxy->n_clients, memory_order_relaxed) > 0;
}

/* Returns one column as an array of PostgreSQL, or NULL without memory. */
static char *array_of(const struct table *t, int column)
{
    const int n = table_n_rows(t);
    size_t room = 3;
    for (int i = 0; i < n; i++)
        room += 2 * strlen(table_get(t, i, column)) + 3;
    char *text = malloc(room);
    struct strbuf b;
    if (!text)
        return NULL;
    strbuf_init(&b, text, room);
    strbuf_addc(&b, '{');
    for (int i = 0; i < n; i++)
        identity_write_name(&b, table_get(t, i, column));
    strbuf_addc(&b, '}');
    BUG_ON(b.truncated);
    return text;
}

bool roles_prepare(struct watch *k, struct query_spec *spec)
{
    struct roles *s = roles_of(k);
    if (!s->run.pairs) {
        s->run.pairs = s->wanted;
        s->wanted = NULL;
    }
    s->run.defaults = atomic_load_explicit(&k->proxy->defaults, memory_order_relaxed);
    note_primary(k);
    const struct shared_commits shared = last_commits_shared(k->proxy, k->cluster);
    s->run.scans |= s->run.pairs || s->requested || !role_scan_covers(&s->scan, &shared);
    s->requested = false;
    if (s->run.scans)
        s->shown = (struct shown){0};
    if (!s->run.pairs) {
        if (s->run.scans)
            spec->sql = s->is_public ? roles_sql_fingerprint_public : roles_sql_fingerprint;
        else
            spec->sql = s->is_public ? roles_sql_moment_public : roles_sql_moment;
        spec->repeated = true;
        return true;
    }
    for (int i = 0; i < 2; i++) {
        free(s->run.params[i]);
        spec->params[spec->n_params++] = s->run.params[i] = array_of(s->run.pairs, i);
    }
    if (s->is_public)
        spec->sql = roles_sql_public;
    return spec->params[0] && spec->params[1];
}

static void add_pair(struct table **pairs, const char *database, const char *user)
{
    if (!*pairs)
        *pairs = table_new(pair_columns, 2);
    if (*pairs) {
        table_cell(*pairs, database);
        table_cell(*pairs, user);
    }
}

static void on_all_pools(void *arg, struct table *all)
{
    struct watch *k = arg;
    for (int i = 0; all && i < table_n_rows(all); i++)
        if (table_number(all, i, 2) == k->cluster)
            add_pair(&roles_of(k)->run.pairs, table_get(all, i, 0), table_get(all, i, 1));
    table_free(all);
    watch_repeat(k);
}

enum watch_step roles_parse(struct watch *k, const struct query_result *r, struct err *e)
{
    struct roles *s = roles_of(k);
    if (!s->run.scans)
        return parse_moment(k, r, e);
    if (!r && strcmp(e->sqlstate, "42501") == 0 && !s->is_public) {
        s->is_public = true;
        log_warning("roles.partly", "changed passwords are not noticed before a login fails: %s",
                    e->text);
        return watch_repeat(k);
    }
    if (!r)
        return WATCH_ENDS;
    /* The right to pg_authid was granted, or the refusal was about another table. */
    if (s->is_public && !s->run.returned && query_n_rows(r) == 0) {
        s->is_public = false;
        s->run.returned = true;
        return watch_repeat(k);
    }
    /* The fingerprint of a replica begins with 1. */
    const char *seen = query_n_rows(r) > 0 ? query_text(r, 0, IDENTITY_FINGERPRINT) : NULL;
    if (!seen || (seen[0] == '1' && s->fingerprint[0] == '0')) {
        err_set(e, ERR_STATE, "the primary cannot be queried, and a replica may have older roles");
        return WATCH_ENDS;
    }
    const bool changed = s->fingerprint[0] && strcmp(s->fingerprint, seen) != 0;
    if (changed) {
        s->changed_at = s->status.moved_at = worker_now();
        s->scan = (struct role_scan){0};
    }
    if (changed && !s->run.all_pools) {
        s->run.all_pools = true;
        proxy_gather(k->proxy, pair_columns, ARRAY_LEN(pair_columns),
                     k->proxy->metadata->ops->list_pools, on_all_pools, k);
        return WATCH_CONTINUES;
    }
    str_copy(s->fingerprint, sizeof(s->fingerprint), seen);
    if (!s->run.pairs && seen[0] == '0') {
        note_times(&s->run, r);
        s->scan = (struct role_scan){s->run.moment, s->run.visible, time_at(r, COL_VALID_UNTIL)};
    }
    s->run.update = update_new(s->run.pairs ? r : NULL);
    return WATCH_ENDS;
}

static void end_run(struct roles_run *run)
{
    table_free(run->pairs);
    free(run->params[0]);
    free(run->params[1]);
    *run = (struct roles_run){0};
}

void roles_done(struct watch *k, const struct err *e, enum check_verdict verdict)
{
    struct roles *s = roles_of(k);
    struct roles_status *status = &s->status;
    const usec_t now = worker_now(), period = k->set->row->period;
    if (verdict == CHECK_BROKEN)
        s->changed_at = now;
    if (verdict != CHECK_BROKEN)
        status->distrusted_at = 0;
    else if (!status->distrusted_at || now - status->distrusted_at >= DISTRUST_EVERY)
        status->distrusted_at = now;
    status->asked_at = k->sent_at;
    /* A slow query runs less often by itself, but a login does not rely on its old answer. */
    status->fresh_until = k->answered_at + period + period / 2;
    status->hides_passwords = s->is_public;
    status->blind = e->code != 0;
    status->defaults = status->blind ? 0 : s->run.defaults;
    if (status->blind)
        s->scan = (struct role_scan){0};
    struct role_update *u = status->blind ? update_new(NULL) : s->run.update;
    if (u)
        send_update(k, u);
    end_run(&s->run);
}

void roles_init(struct roles *s, struct watch *k)
{
    uv_timer_init(&k->proxy->loop.uv, &s->timer);
    s->timer.data = k;
}

void roles_close(struct roles *s)
{
    uv_close((uv_handle_t *)&s->timer, NULL);
}

void roles_fini(struct roles *s)
{
    table_free(s->wanted);
    end_run(&s->run);
}

struct role_request {
    int cluster;
    char database[CONF_NAME_MAX], user[CONF_NAME_MAX];
};

static void on_role_request(void *owner, const void *copy)
{
    const struct role_request *q = copy;
    struct watch *k = &metadata_watches(owner, WATCH_ROLES)->of_cluster[q->cluster];
    struct roles *s = roles_of(k);
    if (q->user[0])
        add_pair(&s->wanted, q->database, q->user);
    s->requested = true;
    /* A login does not wait for the stream. */
    if (uv_is_active((uv_handle_t *)&s->timer))
        scan_now(k);
    else
        watch_request(k);
}

void roles_request(struct worker *w, int cluster, const char *database, const char *user)
{
    struct role_request q = {.cluster = cluster};
    str_copy(q.database, sizeof(q.database), database);
    str_copy(q.user, sizeof(q.user), user);
    note_send(&w->proxy->loop, on_role_request, &q, sizeof(q));
}
