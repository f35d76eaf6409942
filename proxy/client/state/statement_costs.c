#include "statement_costs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/log.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/decode.h"
#include "proxy/context/worker.h"
#include "client.h"
#include "track_writes.h"

enum { VALUES_MAX = 4096, PARAMETER_MAX = 200 };

void cost_begin(struct client *c, const struct classification *k, struct slice sql)
{
    const struct pool_group *g = c->group;
    const struct statement_source from = {.owner = g->id,
                                          .database = g->database,
                                          .user = g->user,
                                          .sql = sql,
                                          .syntax = params_syntax(c->session.reported),
                                          .classification = k};
    struct batch *b = c->batch;
    const uint64_t cost = statements_find(&c->w->costs, k->shape, &from);
    if (UNLIKELY(b->cost != cost && b->cost != 0)) { /* one of a pipeline */
        statements_count(&c->w->costs, b->cost, &(struct statement_run){.calls = b->calls});
        b->calls = 0;
    }
    b->cost = c->activity.statement = cost;
    b->calls++;
    if (LIKELY(!g->conf.log_values) || !g->conf.log_slower_than)
        return;
    if (!c->batch->values)
        c->batch->values = malloc(VALUES_MAX);
    if (c->batch->values)
        snprintf(c->batch->values, VALUES_MAX, "%.*s", sql.n < VALUES_MAX ? (int)sql.n : VALUES_MAX,
                 sql.p);
}

const struct share_history *cost_short_calls(const struct client *c)
{
    const struct share_history *h = statements_sharing(&c->w->costs, c->batch->cost);
    return h && (share_history_allows(h) || UNLIKELY(c->w->proxy->shares_at_once)) ? h : NULL;
}

static bool is_binary(const struct msg_bind_rest *r, unsigned i)
{
    const unsigned at = r->n_formats == 1 ? 0 : i;
    return at < r->n_formats && r->formats[2 * at + 1] != 0;
}

void cost_parameters(struct client *c, const uint8_t *rest, size_t n)
{
    struct msg_bind_rest r;
    struct slice v;
    struct strbuf b;
    if (decode_bind_rest(rest, n, &r) != 0)
        return;
    const size_t text = strlen(c->batch->values);
    strbuf_init(&b, c->batch->values + text, VALUES_MAX - text);
    for (unsigned i = 0; i < r.n_params && decode_value_next(&r.params, &v); i++) {
        strbuf_addf(&b, "%s$%u = ", i ? ", " : " -- ", i + 1);
        char value[PARAMETER_MAX + 1];
        snprintf(value, sizeof(value), "%.*s", v.n < PARAMETER_MAX ? (int)v.n : PARAMETER_MAX,
                 v.p ? v.p : "");
        if (!v.p)
            strbuf_adds(&b, "NULL");
        else if (is_binary(&r, i))
            strbuf_addf(&b, "(%zu bytes)", v.n);
        else
            strbuf_add_sql_literal(&b, value);
        strbuf_adds(&b, v.n > PARAMETER_MAX && !is_binary(&r, i) ? "..." : "");
    }
}

static void log_slow(const struct client *c, usec_t took)
{
    const struct batch *b = c->batch;
    const struct statement *row = statements_get(&c->w->costs, b->cost);
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    const int node = c->session.server->pool->node;
    char ms[24], waited[24], rows[24];
    snprintf(ms, sizeof(ms), "%" PRId64, took / USEC_PER_MS);
    snprintf(waited, sizeof(waited), "%" PRId64, b->waited / USEC_PER_MS);
    snprintf(rows, sizeof(rows), "%" PRIu64, b->rows);
    LOG_AT(LOG_INFO, "statement.slow",
           LOG_KV({"client", c->id.peer}, {"user", c->id.user}, {"database", c->id.database},
                  {"node", t && node < t->n_nodes ? t->nodes[node].name : NULL}, {"ms", ms},
                  {"wait_ms", waited}, {"rows", rows},
                  {"reason", route_reason_token((enum route_reason)c->route_reason)}),
           "%s",
           b->values ? b->values
           : row     ? row->text
                     : "");
}

static enum primary_context context_of(const struct client *c)
{
    const struct session *ss = &c->session;
    const bool in_transaction = ss->tx != TX_IDLE || (c->batch->bits & CLASS_TX_BEGIN);
    if (c->group->conf.pool_mode == POOL_SESSION)
        return PRIMARY_SESSION_MODE;
    if (ss->pin != PIN_NONE)
        return PRIMARY_PINNED;
    if (ss->params->isolation == ISOLATION_SERIALIZABLE ||
        (in_transaction && txn_serializable(&c->txn)))
        return PRIMARY_SERIALIZABLE;
    if (c->batch->movable)
        return PRIMARY_UNWRITTEN;
    if (in_transaction && txn_read_only(&c->txn))
        return PRIMARY_READ_ONLY;
    return in_transaction ? PRIMARY_TRANSACTION : PRIMARY_BATCH;
}

static struct primary_call call_of(const struct client *c)
{
    const enum primary_context context = context_of(c);
    const bool may_lend = context == PRIMARY_TRANSACTION || context == PRIMARY_UNWRITTEN ||
                          context == PRIMARY_READ_ONLY;
    return (struct primary_call){.route = c->route_reason,
                                 .context = (uint8_t)context,
                                 .pin = (uint8_t)c->session.pin,
                                 .refusal = may_lend ? c->batch->refusal : REFUSAL_NONE};
}

/* Some of these end with the tag SELECT: CREATE TABLE AS, SELECT INTO, a WITH query that writes. */
static bool is_command(enum classify_reason cls)
{
    return cls == REASON_DML || cls == REASON_INTO || cls == REASON_UTILITY || cls == REASON_COPY ||
           cls == REASON_TRANSACTION || cls == REASON_SESSION;
}

/* An Execute that reaches its row limit has no tag. Its query counts in the batch that binds it, and
 * not in those that fetch more rows. */
static uint32_t answered_reads(const struct batch *b)
{
    const bool suspended = b->error == BATCH_FINE && b->asked > b->completed;
    const uint32_t n = b->selects + (suspended ? b->asked - b->completed : 0);
    if (b->n_statements == 1 && is_command(b->reason))
        return 0;
    return n < b->n_statements ? n : b->n_statements;
}

static unsigned missing_slot(const struct client *c)
{
    if (c->batch->refusal == REFUSAL_BUSY_TABLE) {
        const struct table_reads tables = track_writes_own_tables(c);
        return last_commits_newest_slot(c->w->proxy, c->group->cluster, c->group->catalog, &tables);
    }
    const bool behind =
        c->route_reason == RR_RECENT || c->route_reason == RR_DIRTY || c->route_reason == RR_FLOOR;
    return behind ? c->reads.slot : SLOTS_NR;
}

/* Returns the table whose commit the replicas lacked, or "". Only the WAL stream tells the tables of
 * one slot apart. */
static const char *table_of(const struct client *c)
{
    const unsigned slot = missing_slot(c);
    if (slot >= SLOTS_NR)
        return "";
    if (slot < SLOT_FIRST_TABLE)
        return slot == SLOT_ANY_WRITE ? "any table" : "every table";
    const char *name = last_commits_table(c->group->catalog, slot);
    return name ? name : catalog_slot_names(c->group->catalog, slot);
}

/* All reads of a batch get one reason. */
static void count_on_primary(struct client *c, uint32_t n, usec_t now)
{
    const struct batch *b = c->batch;
    const bool plain = b->read || (b->n_statements > 1 && (b->each & CLASS_READ));
    const struct statement *row = plain ? NULL : statements_get(&c->w->costs, b->cost);
    struct primary_reads reads = {.database = c->group->database,
                                  .object = "",
                                  .why = call_of(c),
                                  .n = n,
                                  .took = now - b->started};
    if (row && row->learned) {
        reads.why.context = PRIMARY_LEARNED;
    } else if (row && row->cls != REASON_NONE && !is_command(row->cls)) {
        reads.why.cls = row->cls;
        reads.why.required = row->required;
        reads.object = row->token;
    } else if (!primary_context_decides(&reads.why) || reads.why.refusal == REFUSAL_BUSY_TABLE) {
        reads.object = table_of(c);
    } else if (reads.why.context == PRIMARY_PINNED) {
        reads.object = pin_name(c->session.pin);
    }
    read_counts_add_primary(&c->w->read_counts[c->group->cluster], &reads, now);
}

void cost_count_reads(struct client *c, usec_t now)
{
    const uint32_t n = answered_reads(c->batch);
    BUG_ON(!c->session.server);
    if (n == 0)
        return;
    c->group->stats.reads += n;
    if (c->on_replica) {
        c->group->stats.replica_reads += n;
        read_count_add(&c->w->read_counts[c->group->cluster].on_replicas, n, now);
    } else {
        count_on_primary(c, n, now);
    }
}

void cost_end(struct client *c, usec_t now)
{
    const struct batch *b = c->batch;
    const usec_t took = now - b->started + b->waited, most = c->group->conf.log_slower_than;
    const struct primary_call why = c->on_replica ? (struct primary_call){0} : call_of(c);
    cost_count_reads(c, now);
    statements_count(&c->w->costs, b->cost,
                     &(struct statement_run){.calls = b->calls,
                                             .rows = b->rows,
                                             .time_us = (uint64_t)took,
                                             .wait_us = (uint64_t)b->waited,
                                             .on_primary = !c->on_replica,
                                             .failed = b->error != BATCH_FINE,
                                             .why = why,
                                             .read = b->read});
    if (UNLIKELY(most > 0) && took > most && b->cost)
        log_slow(c, took);
}
