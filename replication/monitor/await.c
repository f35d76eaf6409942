#include "await.h"

#include <stdio.h>
#include <string.h>

enum { SQL_MAX = 80 };

static const usec_t PATIENCE = USEC_PER_SEC; /* of the server, for one position */
static const usec_t GRACE = USEC_PER_SEC;    /* for its answer behind that */

static void on_answer(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct await *a = arg;
    (void)e;
    (void)fail;
    const char *status = r && pgresult_rows(r) == 1 ? pgresult_text(r, 0, 0) : NULL;
    if (!r) /* refused, too: it would be again */
        pgcontrol_fail(&a->control);
    else if (status && strcmp(status, "success") == 0)
        a->reached(a->arg);
}

static void send_wait(void *arg)
{
    struct await *a = arg;
    char sql[SQL_MAX], lsn[24];
    snprintf(sql, sizeof(sql), "WAIT FOR LSN '%s' WITH (TIMEOUT '%dms', NO_THROW)",
             lsn_text(a->wanted, lsn), (int)(PATIENCE / USEC_PER_MS));
    const struct pgconn_query q = {.sql = sql, .timeout = PATIENCE + GRACE};
    pgcontrol_query(&a->control, &q, on_answer);
}

void await_lsn(struct await *a, const struct pgconn_target *to, lsn_t lsn)
{
    if (!lsn || pgcontrol_pending(&a->control))
        return;
    a->wanted = lsn;
    if (pgcontrol_ensure(&a->control, to))
        send_wait(a);
}

void await_init(struct await *a, uv_loop_t *loop, const struct clock *clock,
                void (*reached)(void *arg), void *arg)
{
    static const struct pgcontrol_kind kind = {.connect_timeout = USEC_PER_SEC,
                                               .pause_min = 2 * USEC_PER_SEC,
                                               .pause_max = 2 * USEC_PER_SEC,
                                               .on_connected = send_wait};
    *a = (struct await){.reached = reached, .arg = arg};
    a->control = (struct pgcontrol){.kind = &kind, .loop = loop, .clock = clock, .arg = a};
}
