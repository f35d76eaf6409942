/* A session and the server connection that is linked to it. */
#include "session.h"

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "expect.h"

void session_link(struct session *ss, struct server *s)
{
    BUG_ON(ss->server != NULL);
    ss->server = s;
    ss->matched = false;
}

static struct server *unlink_server(struct session *ss)
{
    struct server *s = ss->server;
    BUG_ON(!s);
    ss->server = NULL;
    ss->then = NULL;
    return s;
}

void session_give_back(struct session *ss, struct server_left left, usec_t now)
{
    struct server *s = unlink_server(ss);
    /* The answers that are still to come must not change the session's statements. */
    s->lease = NULL;
    left.discard |= expect_forget(s);
    /* A rollback does not undo nextval(). */
    if (left.dirty || left.discard)
        s->written_by = ss->serial;
    if (left.discard)
        session_leaves_all(s, ss);
    server_give_back(s, &left, now);
}

void session_give_up(struct session *ss, const char *why)
{
    expect_drop(ss->server);
    server_give_up(unlink_server(ss), why);
}

void session_await(struct session *ss, session_then *then)
{
    BUG_ON(!ss->server || !then);
    ss->then = then;
}

bool session_answered(struct session *ss, const struct err *refused)
{
    session_then *then = ss->then;
    ss->then = NULL;
    if (then)
        then(ss, refused);
    return then != NULL;
}

void session_reports_told(struct session *ss)
{
    params_become(&ss->told, ss->server->reports);
}
