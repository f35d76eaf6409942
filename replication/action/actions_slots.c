#include "actions_pg_private.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* Actions that create, advance and drop replication slots. */

/* Two actions on one node should not create the same slot side by side, because one would fail. Any user can hold this lock, so
 * an action goes on without it after 200 ms. */
static const char LOCK[] = "SELECT FROM pg_catalog.generate_series(1, 20) WHERE CASE"
                           " WHEN pg_catalog.pg_try_advisory_xact_lock(7308604759847527) THEN true"
                           " ELSE pg_catalog.pg_sleep(0.01) IS NULL END LIMIT 1; ";

/* A slot that the server has invalidated keeps no WAL, and PostgreSQL 18 refuses to stream from it: it is made anew. */
enum actions_verdict actions_create_slot_step(struct actions_run *r, const struct pgresult *prev)
{
    struct strbuf b;
    (void)prev;
    if (r->at++ > 0)
        return STEP_DONE;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    strbuf_addf(&b,
                "%sSELECT CASE WHEN slot_name IS NOT NULL THEN "
                "pg_catalog.pg_drop_replication_slot(s) END, "
                "pg_catalog.pg_create_physical_replication_slot(s, true) FROM (VALUES (",
                LOCK);
    strbuf_add_sql_literal(&b, r->what.slot);
    strbuf_adds(&b, ")) v(s) LEFT JOIN pg_catalog.pg_replication_slots ON slot_name = s "
                    "WHERE slot_name IS NULL OR (wal_status = 'lost' AND NOT active)");
    return STEP_SQL;
}

/* Ends a statement about the slot v.s. The slot may be in use, and the node may have another role, since the plan was made. */
static void add_guard(struct strbuf *b, const struct slots_plan *plan, const struct slots_step *s,
                      const char *condition)
{
    strbuf_adds(b, " FROM (VALUES (");
    strbuf_add_sql_literal(b, s->name);
    strbuf_addf(b,
                ", '%X/%X'::pg_catalog.pg_lsn)) v(s, lsn)"
                " LEFT JOIN pg_catalog.pg_replication_slots ON slot_name = s"
                " WHERE pg_catalog.pg_is_in_recovery() = %s AND %s;",
                (unsigned)(s->lsn >> 32), (unsigned)s->lsn,
                plan->role == ROLE_REPLICA ? "true" : "false", condition);
}

static void add_creation(struct strbuf *b, const struct slots_plan *plan,
                         const struct slots_step *s)
{
    if (s->lsn && plan->source[0]) {
        strbuf_adds(b, "pg_catalog.pg_copy_physical_replication_slot(");
        strbuf_add_sql_literal(b, plan->source);
        strbuf_adds(b, ", s)");
    } else {
        strbuf_addf(b, "pg_catalog.pg_create_physical_replication_slot(s, %s)",
                    s->lsn ? "true" : "false");
    }
}

#define UNUSED_PHYSICAL "NOT active AND NOT temporary AND slot_type = 'physical'"

/* PostgreSQL lowers the target to what the node has, and refuses to move a slot back. */
static void add_advance(struct strbuf *b, const struct slots_plan *plan, const struct slots_step *s)
{
    strbuf_adds(b, "SELECT pg_catalog.pg_replication_slot_advance(s, lsn)");
    add_guard(b, plan, s,
              UNUSED_PHYSICAL " AND wal_status <> 'lost' AND restart_lsn < least(lsn, CASE WHEN "
                              "pg_catalog.pg_is_in_recovery() THEN "
                              "pg_catalog.pg_last_wal_replay_lsn() END)");
}

static void add_step(struct strbuf *b, const struct slots_plan *plan, const struct slots_step *s)
{
    switch (s->action) {
    case SLOTS_CREATE:
        strbuf_adds(b, "SELECT ");
        add_creation(b, plan, s);
        add_guard(b, plan, s, "slot_name IS NULL");
        break;
    case SLOTS_RENEW:
        strbuf_adds(b, "SELECT pg_catalog.pg_drop_replication_slot(s), ");
        add_creation(b, plan, s);
        add_guard(b, plan, s, UNUSED_PHYSICAL);
        break;
    case SLOTS_DROP:
        strbuf_adds(b, "SELECT pg_catalog.pg_drop_replication_slot(s)");
        add_guard(b, plan, s, "NOT active AND NOT temporary");
        break;
    case SLOTS_ADVANCE:
        break;
    case SLOTS_ACTION_NR:
        BUG("a step without an action");
    }
    if (s->lsn)
        add_advance(b, plan, s);
}

enum actions_verdict actions_slots_step(struct actions_run *r, const struct pgresult *prev)
{
    const struct slots_plan *plan = &r->what.slots;
    struct strbuf b;
    (void)prev;
    const int at = r->at++;
    if (at >= plan->n + (plan->set_standby_slots ? 2 : 0))
        return STEP_DONE;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    if (at < plan->n) {
        strbuf_adds(&b, LOCK);
        add_step(&b, plan, &plan->steps[at]);
    } else if (at > plan->n) {
        strbuf_adds(&b, "SELECT pg_catalog.pg_reload_conf()");
    } else {
        strbuf_adds(&b, "ALTER SYSTEM SET synchronized_standby_slots = ");
        strbuf_add_sql_literal(&b, plan->standby_slots);
    }
    BUG_ON(b.truncated);
    return STEP_SQL;
}
