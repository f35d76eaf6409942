#include "pgcontrol.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "replication/base/str.h"

/* ---- closing ---- */

static void end_session(struct pgcontrol *c)
{
    for (; c; c = c->successor) {
        if (c->conn)
            pgconn_close(c->conn);
        c->conn = NULL;
        c->unanswered = 0;
        c->state = PGCONTROL_CLOSED;
    }
}

void pgcontrol_close(struct pgcontrol *c)
{
    end_session(c);
    c->pause = c->retry_at = 0;
}

void pgcontrol_fail(struct pgcontrol *c)
{
    end_session(c);
    c->pause = c->pause ? 2 * c->pause : c->kind->pause_min;
    if (c->pause > c->kind->pause_max)
        c->pause = c->kind->pause_max;
    c->retry_at = clock_now(c->clock) + c->pause;
}

/* ---- the session ---- */

/* The death of the postmaster has the same SQLSTATE, and names it. An immediate shutdown sends only a warning. Source:
 * ProcessInterrupts and quickdie in postgres.c, secure_read in be-secure.c. */
static void note_termination(struct pgcontrol *c, const struct err *e)
{
    if (strcmp(e->sqlstate, "57P01") == 0 && !strcasestr(e->text, "postmaster"))
        c->terminated_at = clock_now(c->clock);
}

static void on_session_lost(void *arg, const struct err *e)
{
    struct pgcontrol *c = arg;
    note_termination(c, e);
    pgcontrol_close(c);
    if (c->kind->on_lost)
        c->kind->on_lost(c->arg, e);
}

static void on_notification(void *arg, const char *channel, const char *payload, int pid)
{
    const struct pgcontrol *c = arg;
    if (c->kind->on_notify)
        c->kind->on_notify(c->arg, channel, payload, pid);
}

static void on_attempt_done(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct pgcontrol *c = arg;
    BUG_ON(c->state != PGCONTROL_CONNECTING);
    if (fail != PGCONN_OK) {
        pgcontrol_fail(c);
        if (c->kind->on_failed)
            c->kind->on_failed(c->arg, e, fail);
        return;
    }
    c->state = PGCONTROL_IDLE;
    c->peer = *pgconn_peer(c->conn);
    if (c->kind->on_connected)
        c->kind->on_connected(c->arg);
}

static void on_query_done(void *arg, const struct pgresult *r, const struct err *e,
                          enum pgconn_fail fail)
{
    struct pgcontrol *c = arg;
    BUG_ON(c->state != PGCONTROL_BUSY);
    if (--c->unanswered == 0)
        c->state = PGCONTROL_IDLE;
    if (r)
        c->pause = 0;
    else
        note_termination(c, e);
    if (!pgconn_usable(c->conn))
        end_session(c);
    c->on_answer(c->arg, r, e, fail);
}

void pgcontrol_query(struct pgcontrol *c, const struct pgconn_query *q, pgconn_query_cb cb)
{
    BUG_ON(c->state != PGCONTROL_IDLE);
    c->state = PGCONTROL_BUSY;
    c->unanswered = 1;
    c->on_answer = cb;
    pgconn_query(c->conn, q, on_query_done, c);
}

void pgcontrol_copy_send(struct pgcontrol *c, const void *data, size_t n)
{
    BUG_ON(c->state != PGCONTROL_BUSY);
    pgconn_copy_send(c->conn, data, n);
}

void pgcontrol_move(struct pgcontrol *c, struct pgcontrol *from)
{
    BUG_ON(from->state != PGCONTROL_IDLE);
    struct pgconn *conn = from->conn;
    from->conn = NULL;
    pgcontrol_close(from);
    pgcontrol_close(c);
    c->conn = conn;
    c->state = PGCONTROL_IDLE;
    c->peer = from->peer;
    c->settings = from->settings;
    memcpy(c->node, from->node, sizeof(c->node));
    pgconn_set_arg(conn, c);
}

/* ---- the target ---- */

struct pgconn_target pgcontrol_target(const struct topo_node *node, const char *monitor)
{
    return (struct pgconn_target){.node = node->name,
                                  .conninfo = monitor,
                                  .host = node->host,
                                  .addr = node->addr,
                                  .port = node->port,
                                  .server = node->server};
}

/* The numeric address is left out: a session is good for as long as it reaches the same server. */
static uint64_t settings_of(const struct pgconn_target *to)
{
    return fnv_add(fnv_add(fnv64(slice_of(to->conninfo)), fnv64(slice_of(to->host))), to->port);
}

void pgcontrol_connect(struct pgcontrol *c, const struct pgconn_target *to, usec_t timeout)
{
    BUG_ON(c->state != PGCONTROL_CLOSED);
    c->conn = pgconn_new(c->loop, on_session_lost, on_notification, c);
    if (!c->conn)
        return;
    c->state = PGCONTROL_CONNECTING;
    c->peer = (struct pgconn_peer){0};
    c->settings = settings_of(to);
    (void)str_copy(c->node, sizeof(c->node), to->node);
    pgconn_connect(c->conn, to, timeout, on_attempt_done, c);
}

bool pgcontrol_reaches(const struct pgcontrol *c, const struct pgconn_target *to)
{
    return c->state != PGCONTROL_CLOSED && strcmp(c->node, to->node) == 0 &&
           (c->peer.server == 0 || c->peer.server == to->server);
}

bool pgcontrol_repeat(struct pgcontrol *c, const struct pgconn_target *to)
{
    BUG_ON(c->state != PGCONTROL_BUSY);
    if (!pgcontrol_reaches(c, to) || c->settings != settings_of(to) || !pgconn_repeat(c->conn))
        return false;
    c->unanswered++;
    return true;
}

void pgcontrol_check(struct pgcontrol *c, const struct pgconn_target *to)
{
    if (!pgcontrol_reaches(c, to) ||
        (c->state == PGCONTROL_IDLE && !c->successor && c->settings != settings_of(to)))
        end_session(c);
}

static void follow_target(struct pgcontrol *c, const struct pgconn_target *to)
{
    pgcontrol_check(c, to);
    if (c->state != PGCONTROL_CLOSED || !(to->addr[0] || to->host[0] == '/'))
        return;
    const uint64_t target =
        fnv_add(fnv_add(settings_of(to), fnv64(slice_of(to->addr))), (uint64_t)to->server);
    if (target != c->attempted)
        c->pause = c->retry_at = 0;
    c->attempted = target;
    if (clock_now(c->clock) >= c->retry_at)
        pgcontrol_connect(c, to, c->kind->connect_timeout);
}

bool pgcontrol_ensure(struct pgcontrol *c, const struct pgconn_target *to)
{
    follow_target(c, to);
    if (c->state != PGCONTROL_IDLE)
        return false;
    if (c->successor && c->settings != settings_of(to))
        follow_target(c->successor, to);
    else
        end_session(c->successor);
    return true;
}
