#include "await.h"

#include <stdio.h>
#include <string.h>

#include "replication/pg/pgconn.h"
#include "replication/pg/probe.h"

enum { SQL_MAX = 80 };

static const usec_t PATIENCE = USEC_PER_SEC;     /* of the server, for one position */
static const usec_t GRACE = USEC_PER_SEC;        /* for its answer behind that */
static const usec_t BACK_OFF = 2 * USEC_PER_SEC; /* after a connection that failed */

static void ask(struct await *a);

void await_disconnect(struct await *a)
{
    if (a->conn)
        pgconn_close(a->conn, NULL, NULL);
    a->conn = NULL;
    a->wanted = 0;
}

void await_close(struct await *a)
{
    a->closed = true;
    await_disconnect(a);
}

static void give_up(struct await *a)
{
    await_disconnect(a);
    a->not_before = clock_now(a->clock) + BACK_OFF;
}

static void on_lost(void *arg, const struct err *e, enum pgconn_fail fail)
{
    (void)e;
    (void)fail;
    give_up(arg);
}

static void on_connected(void *arg, const struct err *e, enum pgconn_fail fail)
{
    (void)e;
    if (fail == PGCONN_OK)
        ask(arg);
    else
        give_up(arg);
}

static void on_answer(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct await *a = arg;
    (void)e;
    (void)fail;
    const char *status = r && pgresult_rows(r) == 1 ? pgresult_text(r, 0, 0) : NULL;
    if (!r) /* refused, too: it would be again */
        give_up(a);
    else if (status && strcmp(status, "success") == 0)
        a->reached(a->arg);
}

static void ask(struct await *a)
{
    char sql[SQL_MAX], lsn[24];
    if (!a->wanted)
        return;
    snprintf(sql, sizeof(sql), "WAIT FOR LSN '%s' WITH (TIMEOUT '%dms', NO_THROW)",
             lsn_text(a->wanted, lsn), (int)(PATIENCE / USEC_PER_MS));
    a->wanted = 0;
    const struct pgconn_query q = {.sql = sql, .timeout = PATIENCE + GRACE};
    pgconn_query(a->conn, &q, on_answer, a);
}

static void connect_to(struct await *a)
{
    struct pgconn_target to;
    if (clock_now(a->clock) < a->not_before || !probe_place(a->target, &to))
        return;
    a->conn = pgconn_new(a->loop, on_lost, a);
    if (a->conn)
        pgconn_connect(a->conn, &to, PATIENCE, on_connected, a);
}

void await_lsn(struct await *a, lsn_t lsn)
{
    if (a->closed || (a->conn && pgconn_busy(a->conn)))
        return;
    a->wanted = lsn;
    if (!a->conn)
        connect_to(a);
    else
        ask(a);
}

void await_init(struct await *a, uv_loop_t *loop, const struct clock *clock,
                const struct probe_target *target, void (*reached)(void *arg), void *arg)
{
    *a = (struct await){
        .loop = loop, .clock = clock, .target = target, .reached = reached, .arg = arg};
}
