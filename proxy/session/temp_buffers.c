#include "temp_buffers.h"

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "session_private.h"

EMBED_SQL(temp_buffers_sql, SQL_FILE("temp_buffers"));

static const char *own_temp_buffers(const struct session *ss)
{
    return params_get(params_said(ss->params), "temp_buffers");
}

/* Keys of sessions are even, and those of sizes odd. */
static uint64_t session_key(const struct session *ss)
{
    return 2 * ss->serial;
}

/* The session's own value counts too, because the setup of a connection sets it. */
static uint64_t size_key(const struct session *ss)
{
    const char *value = own_temp_buffers(ss);
    return (3 * ss->temp_buffers.size + (value ? slice_hash(slice_of(value)) : 0)) | 1;
}

/* Returns true if the mark is new. A replica has no temporary tables. */
static bool mark_if_used(struct session *ss, struct server *s)
{
    if (!((ss->touches | ss->pinned) & TOUCH_TEMP) || s->temp_buffers != 0 || s->close_after ||
        s->fresh_at != USEC_NEVER)
        return false;
    s->temp_buffers = session_key(ss);
    ss->temp_buffers.marked = ss->temp_buffers.size_due = true;
    return true;
}

void temp_buffers_note(struct session *ss)
{
    struct server *s = ss->server;
    BUG_ON(!s);
    /* Most code uses no temporary table. This test needs neither a round trip nor PL/pgSQL. */
    if (s->tx == TX_IDLE && mark_if_used(ss, s) && (ss->touches & TOUCH_ANY) == TOUCH_ANY &&
        !server_test_temp_buffers(s))
        s->close_after = true;
}

static void on_size_row(struct server *s, const uint8_t *body, size_t n)
{
    struct session *ss = session_of(s->lease);
    struct msg_row row;
    struct slice size;
    if (decode_data_row(body, n, &row) < 0 || !decode_value_next(&row.values, &size) || !size.p)
        return;
    if (size.n > 0)
        ss->temp_buffers.size = slice_hash(size);
    s->temp_buffers = size.n > 0 ? size_key(ss) : 0;
}

/* After a refusal, as without the right to PL/pgSQL, the connection stays marked for the session. */
static void on_size_read(struct server *s, const struct err *refused)
{
    (void)refused;
    session_finish(session_of(s->lease));
}

bool temp_buffers_query_size(struct session *ss)
{
    static const struct internal query = {.at_once = true,
                                          .answer = {.row = on_size_row, .then = on_size_read}};
    struct server *s = ss->server;
    BUG_ON(!s);
    if (!ss->temp_buffers.size_due || (ss->pinned & TOUCH_TEMP) || s->tx != TX_IDLE)
        return false;
    ss->temp_buffers.size_due = false;
    return s->temp_buffers == session_key(ss) && internal_send(s, &query, temp_buffers_sql);
}

void temp_buffers_leave(struct session *ss, struct server *s)
{
    BUG_ON(!s);
    (void)mark_if_used(ss, s);
    /* A session takes its dedicated backend without asking whether it suits. */
    if (ss->temp_buffers.marked && s->temp_buffers != 0 && s->home_of && s->home_of != &ss->lease)
        s->close_after = true;
    ss->temp_buffers.marked = ss->temp_buffers.size_due = false;
}

bool temp_buffers_suit(const struct session *ss, const struct server *s)
{
    BUG_ON(s->temp_buffers == 0);
    /* A pool that cannot log in has no better connection to offer. */
    if ((ss->temp_buffers.size != 0 && s->temp_buffers == size_key(ss)) ||
        ss->group->role.key == ROLE_KEY_REFUSED)
        return true;
    return !own_temp_buffers(ss) &&
           (s->temp_buffers == session_key(ss) || !session_may_change_backend(ss));
}
