#include "actions_pg_private.h"

#include <stdio.h>

#include "replication/base/embed_sql.h"
#include "replication/base/str.h"

/* The consumers of logical slots at the stop of a node. The shutdown goes on only when each has confirmed all WAL,
 * and a primary's writers wait meanwhile. Source: WalSndWaitStopping in walsender.c.
 *
 * SQL can end their walsenders only before the shutdown, and a consumer can then still reconnect. So the program that stops the
 * server ends the remaining walsenders. This file decides when it does so, and which walsenders it spares. */

EMBED_SQL(actions_sql_consumers, SQL_FILE("consumers"));

enum { COL_UNRECEIVED = 0, COL_UNCONFIRMED, COL_PHYSICAL };

/* Consumers get this time to catch up before the shutdown begins, and the same time again during
 * it. */
static const usec_t CATCH_UP = 200 * USEC_PER_MS;
static const usec_t GIVE_UP = 2 * USEC_PER_SEC;

/* Decides how long the shutdown waits for consumers. One that may lack changes gets two thirds of the remaining time,
 * because its slot may not survive the switchover. */
static void plan_shutdown(struct actions_run *r, const struct pgresult *res, usec_t now)
{
    struct actions_consumers *c = &r->consumers;
    const bool received = strcmp(pgresult_text(res, 0, COL_UNRECEIVED), "0") == 0;
    const usec_t most = (r->deadline - now) * 2 / 3;
    c->wait = received || most < CATCH_UP ? CATCH_UP : most;
    if (!str_copy(c->physical, sizeof(c->physical), pgresult_text(res, 0, COL_PHYSICAL)))
        c->wait = 0;
}

enum actions_verdict actions_await_consumers(struct actions_run *r, const struct pgresult *prev)
{
    struct actions_consumers *c = &r->consumers;
    const usec_t now = clock_now(r->owner->clock);
    if (c->steps == 0)
        c->began_at = now;
    if (c->steps++ % 2 == 0) {
        str_copy(r->sql, sizeof(r->sql), actions_sql_consumers);
        return STEP_OPTIONAL;
    }
    if (!prev || pgresult_rows(prev) != 1)
        return STEP_DONE;
    const char *unconfirmed = pgresult_text(prev, 0, COL_UNCONFIRMED);
    if (unconfirmed && now - c->began_at < CATCH_UP)
        return STEP_WAIT;
    plan_shutdown(r, prev, now);
    if (!unconfirmed || !str_copy(c->unconfirmed, sizeof(c->unconfirmed), unconfirmed))
        c->unconfirmed[0] = '\0';
    return STEP_DONE;
}

/* Late consumers are also ended here by SQL, because an operator's own node_command may not end them. A walsender whose socket
 * is full blocks while it sends its FATAL message, so the termination is repeated. */
enum actions_verdict actions_before_stop_step(struct actions_run *r, const struct pgresult *prev)
{
    const struct actions_consumers *c = &r->consumers;
    if (r->at == 0) {
        const enum actions_verdict v = actions_await_consumers(r, prev);
        if (v != STEP_DONE)
            return v;
        if (c->wait)
            snprintf(r->what.answer, ACTION_ANSWER_MAX, "%d %s", (int)(c->wait / USEC_PER_MS),
                     c->physical);
        if (!c->unconfirmed[0])
            return STEP_DONE;
    }
    if (r->at++ % 2) {
        const bool late = clock_now(r->owner->clock) - c->began_at >= GIVE_UP;
        return prev && pgresult_rows(prev) > 0 && !late ? STEP_WAIT : STEP_DONE;
    }
    snprintf(r->sql, sizeof(r->sql),
             "SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_replication"
             " WHERE pid IN (%s)",
             c->unconfirmed);
    return STEP_OPTIONAL;
}
