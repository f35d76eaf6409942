#include "roles.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/table.h"
#include "replication/service/query.h"
#include "failed_checks.h"
#include "proxy/context/worker.h"

/* PAUSE_FACTOR: a big catalog takes longer to look at, and is looked at less often. */
enum { PERIOD_MS = 500, PAUSE_FACTOR = 16, QUERY_SEC = 2, SEEN_MAX = 24 };

/* While the query is broken, server connections are replaced this often. */
enum { DISTRUST_SEC = 5 };

static const char *const pair_columns[] = {"database", "user", "cluster"};

/* One cluster. A question is under way while busy. */
struct watch {
    struct roles *of;
    int cluster;
    bool busy, again;
    bool all;             /* it is about every pool */
    bool plain;           /* pg_authid may not be read */
    bool upgraded;        /* this question has gone back to pg_authid, which it does once at most */
    char seen[SEEN_MAX];  /* the last fingerprint; empty: none yet */
    struct table *wanted; /* databases and users that are to be asked about; NULL: none */
    struct table *asking; /* the same of the question */
    usec_t asked_at, next_at, moved_at, took;
    uint64_t defaults; /* proxy->defaults then */
    /* As in struct roles_look. */
    usec_t distrusted_at;
};

struct roles {
    struct proxy *proxy;
    void (*moved)(struct proxy *p, int cluster);
    void (*on_news)(struct worker *w, struct role_news *news);
    void (*fill_pairs)(struct worker *w, struct table *t);
    uv_timer_t timer;
    struct watch watches[REPL_CLUSTERS_MAX];
    struct roles_look looks[PROXY_WORKERS_MAX][REPL_CLUSTERS_MAX]; /* each worker's own */
};

/* -- the answer ------------------------------------------------------------------------------------------------------- */

struct roles_look *roles_look_of(const struct worker *w, int cluster)
{
    return &w->proxy->roles->looks[w->id][cluster];
}

int role_row_compare(const void *a, const void *b)
{
    const struct role_row *x = a, *y = b;
    const int user = strcmp(x->user, y->user);
    return user ? user : strcmp(x->database, y->database);
}

/* NULL for r: nobody could be asked. */
static struct role_news *news_of(const struct watch *k, const struct query_result *r)
{
    const int n = r ? query_n_rows(r) : 0;
    struct role_news *news = calloc(1, sizeof(*news) + (size_t)n * sizeof(struct role_row));
    if (!news)
        return NULL;
    atomic_init(&news->refs, 1);
    news->cluster = k->cluster;
    for (int i = 0; i < n; i++) {
        const char *cols[IDENTITY_COLS - IDENTITY_FIRST];
        struct role_row *row = &news->rows[news->n];
        for (int j = 0; j < (int)ARRAY_LEN(cols); j++)
            cols[j] = query_text(r, i, IDENTITY_FIRST + j);
        if (!raw_name_decode(query_text(r, i, IDENTITY_DATABASE), row->database) ||
            !raw_name_decode(query_text(r, i, IDENTITY_USER), row->user) ||
            identity_parse(cols, &row->is) < 0)
            continue;
        news->n++;
    }
    qsort(news->rows, (size_t)news->n, sizeof(struct role_row), role_row_compare);
    return news;
}

static void look(struct watch *k);

/* r is NULL if e has an error. */
static void finish(struct watch *k, const struct query_result *r, const struct err *e)
{
    struct proxy *p = k->of->proxy;
    const usec_t now = worker_now(), took = now - k->asked_at;
    const struct background_check check = {.kind = BACKGROUND_ROLES, .cluster = k->cluster};
    if (failed_checks_record(p, check, e) != CHECK_BROKEN) {
        k->distrusted_at = 0;
    } else {
        k->of->moved(p, k->cluster);
        if (!k->distrusted_at || now - k->distrusted_at >= DISTRUST_SEC * USEC_PER_SEC)
            k->distrusted_at = now;
    }
    /* One slow answer says nothing about the catalogs. */
    const usec_t pause = PAUSE_FACTOR * (took < k->took ? took : k->took);
    const usec_t period = PERIOD_MS * USEC_PER_MS;
    struct role_news *news = news_of(k, r);
    k->took = took;
    k->next_at = now + pause;
    const usec_t fresh_until = now + (pause > period ? pause : period) + period / 2;
    if (news) {
        news->look = (struct roles_look){.asked_at = k->asked_at,
                                         .fresh_until = fresh_until,
                                         .defaults = r ? k->defaults : 0,
                                         .moved_at = k->moved_at,
                                         .distrusted_at = k->distrusted_at,
                                         .blind = !r};
        for (int i = 0; i < p->n_workers && !p->stopping; i++)
            k->of->on_news(p->workers[i], news);
        if (atomic_fetch_sub_explicit(&news->refs, 1, memory_order_acq_rel) == 1)
            free(news);
    }
    table_free(k->asking);
    k->asking = NULL;
    k->busy = k->all = k->upgraded = false;
    if (k->again)
        look(k);
}

/* -- the question ----------------------------------------------------------------------------------------------------- */

/* One column as an array of PostgreSQL. NULL without memory. */
static char *array_of(const struct table *t, int column)
{
    const int n = t ? table_n_rows(t) : 0;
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

static void on_answer(void *arg, const struct query_result *r, const struct err *err);

static void ask(struct watch *k)
{
    struct proxy *p = k->of->proxy;
    struct err e;
    err_set(&e, ERR_NOMEM, "out of memory");
    char *databases = array_of(k->asking, 0), *users = array_of(k->asking, 1);
    const struct query_spec spec = {.cluster = k->cluster,
                                    .sql = k->plain ? identity_sql_plain : identity_sql,
                                    .params = {databases, users},
                                    .n_params = 2,
                                    .timeout = QUERY_SEC * USEC_PER_SEC};
    k->asked_at = worker_now();
    k->defaults = atomic_load_explicit(&p->defaults, memory_order_relaxed);
    if (!databases || !users || manager_query(p->manager, &spec, on_answer, k, &e) < 0)
        finish(k, NULL, &e);
    free(databases);
    free(users);
}

static void on_pairs(void *arg, struct table *all)
{
    struct watch *k = arg;
    char cluster[12];
    snprintf(cluster, sizeof(cluster), "%d", k->cluster);
    struct table *mine = table_new(pair_columns, 2);
    for (int i = 0; mine && all && i < table_n_rows(all); i++) {
        if (strcmp(table_get(all, i, 2), cluster) != 0)
            continue;
        table_cell(mine, table_get(all, i, 0));
        table_cell(mine, table_get(all, i, 1));
    }
    table_free(all);
    table_free(k->asking);
    k->asking = mine;
    ask(k);
}

static void on_answer(void *arg, const struct query_result *r, const struct err *err)
{
    struct watch *k = arg;
    struct proxy *p = k->of->proxy;
    if (err->code && strcmp(err->sqlstate, "42501") == 0 && !k->plain) {
        k->plain = true;
        log_warning("roles.partly", "changed passwords are not noticed before a login fails: %s",
                    err->text);
        ask(k);
        return;
    }
    /* No row: pg_authid is readable. The right was granted, or the refusal was about another table. */
    if (k->plain && !k->upgraded && err->code == 0 && query_n_rows(r) == 0) {
        k->plain = false;
        k->upgraded = true;
        ask(k);
        return;
    }
    const char *now =
        err->code == 0 && query_n_rows(r) > 0 ? query_text(r, 0, IDENTITY_FINGERPRINT) : NULL;
    /* Without a primary a replica answers, whose roles may be older. */
    if (!now || (now[0] == '1' && k->seen[0] == '0')) {
        struct err e = *err;
        if (!e.code)
            err_set(&e, ERR_STATE,
                    "the primary cannot be queried, and a replica may have older roles");
        finish(k, NULL, &e);
        return;
    }
    const bool moved = k->seen[0] && strcmp(k->seen, now) != 0;
    if (moved) {
        k->moved_at = worker_now();
        p->roles->moved(p, k->cluster);
    }
    if (moved && !k->all) {
        k->all = true;
        proxy_gather(p, pair_columns, ARRAY_LEN(pair_columns), k->of->fill_pairs, on_pairs, k);
        return;
    }
    str_copy(k->seen, sizeof(k->seen), now);
    finish(k, r, err);
}

static void look(struct watch *k)
{
    k->again = k->busy;
    if (k->busy)
        return;
    k->busy = true;
    k->asking = k->wanted;
    k->wanted = NULL;
    ask(k);
}

void roles_on_want(struct loop_msg *m, struct loop *on)
{
    struct role_want *q = CONTAINER_OF(m, struct role_want, msg);
    struct watch *k = &q->proxy->roles->watches[q->cluster];
    (void)on;
    if (q->user[0] && !k->wanted)
        k->wanted = table_new(pair_columns, 2);
    if (q->user[0] && k->wanted) {
        table_cell(k->wanted, q->database);
        table_cell(k->wanted, q->user);
    }
    if (!q->proxy->stopping)
        look(k);
    free(q);
}

bool roles_primary_is_up(const struct topology *t)
{
    return t && t->writer >= 0 && t->nodes[t->writer].unreadable != READ_DOWN;
}

/* -- life ------------------------------------------------------------------------------------------------------------- */

static void on_timer(uv_timer_t *t)
{
    struct roles *r = t->data;
    const struct proxy *p = r->proxy;
    const usec_t now = worker_now();
    if (p->stopping || atomic_load_explicit(&p->n_clients, memory_order_relaxed) == 0)
        return;
    for (int i = 0; i < p->conf->repl.n_clusters; i++)
        if (!r->watches[i].busy && now >= r->watches[i].next_at)
            look(&r->watches[i]);
}

struct roles *roles_watch(struct proxy *p, void (*moved)(struct proxy *p, int cluster),
                          void (*on_news)(struct worker *w, struct role_news *news),
                          void (*fill_pairs)(struct worker *w, struct table *t))
{
    struct roles *r = calloc(1, sizeof(*r));
    if (!r)
        return NULL;
    r->proxy = p;
    r->moved = moved;
    r->fill_pairs = fill_pairs;
    r->on_news = on_news;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        r->watches[i] = (struct watch){.of = r, .cluster = i};
    uv_timer_init(&p->loop.uv, &r->timer);
    r->timer.data = r;
    uv_timer_start(&r->timer, on_timer, PERIOD_MS, PERIOD_MS);
    return r;
}

static void on_closed(uv_handle_t *h)
{
    struct roles *r = h->data;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        table_free(r->watches[i].wanted);
        table_free(r->watches[i].asking);
    }
    free(r);
}

void roles_free(struct roles *r)
{
    if (r)
        uv_close((uv_handle_t *)&r->timer, on_closed);
}
