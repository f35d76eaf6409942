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
    case SLOTS_RENAME:
        strbuf_adds(b, "SELECT pg_catalog.pg_copy_physical_replication_slot(s, ");
        strbuf_add_sql_literal(b, s->new_name);
        strbuf_adds(b, "), pg_catalog.pg_drop_replication_slot(s)");
        add_guard(b, plan, s, UNUSED_PHYSICAL " AND restart_lsn <= lsn");
        return;
    case SLOTS_ADVANCE:
        break;
    case SLOTS_ACTION_NR:
        BUG("a step without an action");
    }
    if (s->lsn)
        add_advance(b, plan, s);
}

/* The error names one step that has failed. A slot that has just got a client (55006) is the least of reasons. */
static void note_result(struct actions_run *r, int step, const struct pgresult *res)
{
    if (res) {
        *r->what.taken |= BIT(step);
    } else if (!r->slot_error.code || strcmp(r->slot_error.sqlstate, "55006") == 0) {
        err_set(&r->slot_error, ERR_SERVER, "slot %s: %s", r->what.slots.steps[step].name,
                r->refusal.text);
        memcpy(r->slot_error.sqlstate, r->refusal.sqlstate, sizeof(r->slot_error.sqlstate));
    }
}

/* The last entry of the files is the value that a reload would bring. Not every role may read them. */
static const char STANDBY_SLOTS_IN_FILES[] =
    "(SELECT setting FROM pg_catalog.pg_file_settings WHERE pg_catalog.lower(name) = "
    "'synchronized_standby_slots' ORDER BY seqno DESC LIMIT 1)";

static void add_comparison(struct strbuf *b, const struct slots_plan *plan, bool with_files)
{
    strbuf_addf(b,
                "SELECT WHERE coalesce(%s, "
                "pg_catalog.current_setting('synchronized_standby_slots')) = ",
                with_files ? STANDBY_SLOTS_IN_FILES : "NULL");
    strbuf_add_sql_literal(b, plan->old_standby_slots);
}

/* The operator may have changed the setting since the probe, or without a reload. Then it is only reloaded, and the next plan
 * begins from the operator's value. `at` counts the statements from 0. */
static enum actions_verdict set_standby_slots(struct actions_run *r, int at,
                                              const struct pgresult *prev)
{
    const struct slots_plan *plan = &r->what.slots;
    struct strbuf b;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    if (at == 1 && prev) {
        at++;
        r->at++;
    }
    if (at < 2) {
        add_comparison(&b, plan, at == 0);
    } else if (at == 2 && pgresult_rows(prev) == 1) {
        strbuf_adds(&b, "ALTER SYSTEM SET synchronized_standby_slots = ");
        strbuf_add_sql_literal(&b, plan->standby_slots);
    } else if (at <= 3) {
        *r->what.taken |= at == 3 ? BIT(plan->n) : 0;
        r->at = plan->n + 4;
        strbuf_adds(&b, "SELECT pg_catalog.pg_reload_conf()");
    } else {
        return STEP_DONE;
    }
    BUG_ON(b.truncated);
    return at == 0 ? STEP_OPTIONAL : STEP_SQL;
}

enum actions_verdict actions_slots_step(struct actions_run *r, const struct pgresult *prev)
{
    const struct slots_plan *plan = &r->what.slots;
    if (r->at > 0 && r->at <= plan->n)
        note_result(r, r->at - 1, prev);
    while (r->at < plan->n && !slots_step_is_safe(plan, r->at, ~*r->what.taken))
        r->at++;
    const int at = r->at++;
    if (at < plan->n) {
        struct strbuf b;
        strbuf_init(&b, r->sql, sizeof(r->sql));
        strbuf_adds(&b, LOCK);
        add_step(&b, plan, &plan->steps[at]);
        BUG_ON(b.truncated);
        return STEP_OPTIONAL;
    }
    const enum actions_verdict v =
        plan->set_standby_slots ? set_standby_slots(r, at - plan->n, prev) : STEP_DONE;
    if (v != STEP_DONE || !r->slot_error.code)
        return v;
    r->err = r->slot_error;
    return STEP_FAIL;
}
