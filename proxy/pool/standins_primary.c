#include "standins_primary.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/publish/publish.h"
#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"
#include "proxy/core/sql/mentions.h"
#include "proxy/context/read_locks.h"

EMBED_SQL(locks_sql_survey, SQL_FILE("survey"));
EMBED_SQL(locks_sql_take, SQL_FILE("take"));

enum { SQL_MAX = 11 * STANDIN_RELATIONS_MAX + STANDINS_NAMES_MAX + 4096 };

static const usec_t QUEUED_FOR = 500 * USEC_PER_MS;
/* The default of deadlock_timeout: a shorter lock_timeout ends the wait first. */
static const usec_t DEADLOCK_AFTER = USEC_PER_SEC;

/* The comment explains the connection to a DBA who finds it among the blockers of a migration. */
static const char preamble_sql[] = "/* tanist: locks of readers on replicas */";

static void run_step(struct standins_primary *p);

static void close_connection(struct standins_primary *p, int i)
{
    pgcontrol_close(&p->connections[i]);
    p->in_transaction &= ~(1U << i);
    standin_plan_released(&p->plan, i);
}

void standins_primary_close(struct standins_primary *p)
{
    for (int i = 0; i < STANDIN_CONNECTIONS; i++)
        close_connection(p, i);
}

/* Returns false if there is no primary. */
static bool find_primary(const struct standins_primary *p, struct pgconn_target *to)
{
    const struct topology *t = publish_current(p->proxy->publish, p->cluster);
    if (!t || t->writer < 0)
        return false;
    *to = pgcontrol_target(&t->nodes[t->writer], p->proxy->conf->repl.clusters[p->cluster].monitor);
    to->dbname = p->dbname;
    return true;
}

static void next_step(struct standins_primary *p)
{
    p->step = standin_plan_next(&p->plan, ((1U << STANDIN_CONNECTIONS) - 1) & ~p->failed);
    if (p->step.kind == STANDIN_DONE)
        p->adjusted(p);
    else
        run_step(p);
}

/* -- answers ----------------------------------------------------------------------------------- */

/* The rest of the round makes do with the connections that are open. */
static void fail_step(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct standins_primary *p = arg;
    (void)fail;
    close_connection(p, p->step.connection);
    for (int i = 0; i < STANDIN_CONNECTIONS; i++)
        p->failed |= p->connections[i].state == PGCONTROL_CLOSED ? 1U << i : 0;
    if (!p->error.code)
        p->error = *e;
    if (p->step.kind == STANDIN_DONE)
        p->adjusted(p);
    else
        next_step(p);
}

static uint32_t oid_at(const struct pgresult *r, int row)
{
    const char *text = pgresult_text(r, row, 0);
    uint64_t oid = 0;
    if (text)
        (void)str_to_u64(text, &oid);
    return (uint32_t)oid;
}

static void read_survey(struct standins_primary *p, const struct pgresult *res)
{
    const usec_t now = worker_now();
    struct slotset queued = {0};
    struct strbuf suspects;
    bool overdue = false;
    strbuf_init(&suspects, p->suspects, sizeof(p->suspects));
    for (int row = 0; pgresult_cols(res) == 3 && row < pgresult_rows(res); row++) {
        const char *finding = pgresult_text(res, row, 1), *name = pgresult_text(res, row, 2);
        struct standin_relation *r = standin_plan_find(&p->plan, oid_at(res, row));
        if (!finding || !name)
            continue;
        if (*finding == 's' && suspects.n + sizeof(",4294967295") < sizeof(p->suspects)) {
            strbuf_addf(&suspects, ",%u", oid_at(res, row));
        } else if (r && *finding == 'l') {
            r->state = STANDIN_LOCKABLE;
            r->awaited_at = 0;
        } else if (r && *finding == 'c') {
            r->state = STANDIN_CONTENDED;
        } else if (r && *finding == 'a' && r->held_by) {
            r->awaited_at = r->awaited_at ? r->awaited_at : now;
            overdue |= now - r->awaited_at >= DEADLOCK_AFTER;
            slotset_add(&queued, slot_of_key(mentions_key(slice_of(name))));
        }
    }
    /* Suspects that did not fit must not keep their deadlock for ever. */
    if (suspects.n + sizeof(",4294967295") >= sizeof(p->suspects))
        (void)str_copy(p->suspects, sizeof(p->suspects), ",NULL");
    if (!overdue)
        p->suspects[0] = '\0';
    if (!slotset_empty(&queued))
        read_locks_queue(&p->proxy->read_locks, read_locks_database(p->cluster, p->dbname), &queued,
                         now + QUEUED_FOR);
}

static void read_held(struct standins_primary *p, const struct pgresult *res)
{
    const unsigned bit = 1U << p->step.connection;
    for (int row = 0; row < pgresult_rows(res); row++) {
        struct standin_relation *r = standin_plan_find(&p->plan, oid_at(res, row));
        if (r)
            r->held_by |= bit;
    }
}

static void on_answer(void *arg, const struct pgresult *res, const struct err *e,
                      enum pgconn_fail fail)
{
    struct standins_primary *p = arg;
    if (fail != PGCONN_OK) {
        fail_step(p, e, fail);
        return;
    }
    if (p->step.kind == STANDIN_DONE) {
        read_survey(p, res);
    } else if (p->step.kind == STANDIN_LOCK) {
        read_held(p, res);
        p->in_transaction |= 1U << p->step.connection;
    } else {
        standin_plan_released(&p->plan, p->step.connection);
        p->in_transaction &= ~(1U << p->step.connection);
    }
    next_step(p);
}

/* -- steps ------------------------------------------------------------------------------------- */

static void add_oids(const struct standins_primary *p, enum standin_state state, struct strbuf *s)
{
    const char *separator = "";
    strbuf_adds(s, " SET standin.oids = '{");
    for (int i = 0; i < p->plan.n; i++) {
        const struct standin_relation *r = &p->plan.relations[i];
        if (r->readers && r->state == state) {
            strbuf_addf(s, "%s%u", separator, r->oid);
            separator = ",";
        }
    }
    strbuf_adds(s, "}';");
}

/* The transaction sets keepalive, so that its locks are released soon if tanist's host vanishes. */
static void add_begin(const struct standins_primary *p, struct strbuf *s)
{
    const struct topology *t = publish_current(p->proxy->publish, p->cluster);
    const struct keepalive unknown = {0};
    const struct keepalive k =
        keepalive_for_backend(t && t->writer >= 0 ? &t->nodes[t->writer].keepalive : &unknown,
                              p->proxy->conf->tanist.max_host_pause);
    strbuf_adds(s, " BEGIN ISOLATION LEVEL READ COMMITTED;");
    for (enum keepalive_setting i = 0; i <= KEEPALIVE_COUNT; i++)
        strbuf_addf(s, " SET LOCAL %s = %d;", keepalive_name(i), k.values[i]);
}

/* A simple query under READ COMMITTED leaves no snapshot that would hold back vacuum. */
static void send_step(void *arg)
{
    struct standins_primary *p = arg;
    char sql[SQL_MAX];
    struct strbuf s;
    strbuf_init(&s, sql, sizeof(sql));
    strbuf_adds(&s, p->step.kind == STANDIN_RELEASE ? "ROLLBACK" : preamble_sql);
    if (p->step.kind == STANDIN_DONE) {
        BUG_ON(p->reindexed[strspn(p->reindexed, "0123456789abcdef,*")]);
        add_oids(p, STANDIN_IGNORED, &s);
        strbuf_addf(&s, " SET standin.reindexed = '%s'; %s", p->reindexed, locks_sql_survey);
    } else if (p->step.kind == STANDIN_LOCK) {
        if (!(p->in_transaction >> p->step.connection & 1))
            add_begin(p, &s);
        add_oids(p, STANDIN_CHOSEN, &s);
        strbuf_adds(&s, locks_sql_take);
    }
    BUG_ON(s.truncated);
    pgcontrol_query(&p->connections[p->step.connection],
                    &(struct pgconn_query){.sql = sql, .timeout = STANDINS_TIMEOUT}, on_answer);
}

static void on_lost(void *arg, const struct err *e)
{
    struct standins_primary *p = arg;
    (void)e;
    for (int i = 0; i < STANDIN_CONNECTIONS; i++)
        if (p->connections[i].state == PGCONTROL_CLOSED && (p->in_transaction >> i & 1))
            close_connection(p, i);
}

static const struct pgcontrol_kind standin_kind = {.connect_timeout = STANDINS_TIMEOUT,
                                                   .on_connected = send_step,
                                                   .on_failed = fail_step,
                                                   .on_lost = on_lost};

static void run_step(struct standins_primary *p)
{
    struct pgcontrol *c = &p->connections[p->step.connection];
    struct pgconn_target to;
    if (c->state == PGCONTROL_CLOSED)
        *c = (struct pgcontrol){
            .kind = &standin_kind, .loop = &p->proxy->loop.uv, .clock = clock_real(), .arg = p};
    /* A session that holds locks outlasts a reload. */
    if (!(p->in_transaction >> p->step.connection & 1) && find_primary(p, &to))
        (void)pgcontrol_ensure(c, &to);
    if (c->state == PGCONTROL_IDLE)
        send_step(p);
    else if (c->state == PGCONTROL_CLOSED)
        p->adjusted(p);
}

void standins_primary_adjust(struct standins_primary *p)
{
    struct pgconn_target to = {0};
    const bool has_primary = find_primary(p, &to);
    bool read = false;
    p->failed = 0;
    p->suspects[0] = '\0';
    p->step = (struct standin_step){STANDIN_DONE, 0};
    for (int i = 0; i < STANDIN_CONNECTIONS; i++) {
        BUG_ON(pgcontrol_pending(&p->connections[i]));
        if (has_primary && pgcontrol_reaches(&p->connections[i], &to))
            p->step.connection = i;
        else
            close_connection(p, i);
    }
    for (int i = 0; i < p->plan.n; i++)
        read |= p->plan.relations[i].readers != 0;
    if (read)
        run_step(p);
    else
        next_step(p);
}
