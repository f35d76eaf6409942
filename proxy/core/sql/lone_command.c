#include "lone_command.h"

#include "replication/base/bug.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"

struct messages {
    const uint8_t *p;
    size_t n;
    /* Of the message that was taken last. */
    const uint8_t *body;
    size_t body_len;
};

/* Takes the next message if it is complete and has this type. */
static bool take(struct messages *m, uint8_t type)
{
    struct frame f = {0};
    if (frame_next(m->p, m->n, FRAME_FRONTEND, &f) != FRAME_OK || f.type != type || f.total > m->n)
        return false;
    m->body = m->p + FRAME_HEADER;
    m->body_len = f.body_len;
    m->p += f.total;
    m->n -= f.total;
    return true;
}

static bool take_bind(struct messages *m, struct lone_command *out)
{
    struct msg_bind bind;
    if (!take(m, MSG_F_BIND) || decode_bind(m->body, m->body_len, m->body_len, &bind) < 0 ||
        decode_bind_rest(m->body + bind.rest_off, bind.rest_len, &out->values) < 0)
        return false;
    out->name = bind.statement;
    return bind.portal.n == 0;
}

/* Takes the messages up to the Execute. */
static bool take_statement(struct messages *m, struct lone_command *out)
{
    struct msg_target target;
    struct msg_execute execute;

    const bool parses = take(m, MSG_F_PARSE);
    if (parses && (decode_parse(m->body, m->body_len, &out->parse) < 0 || out->parse.name.n > 0))
        return false;
    if (!take_bind(m, out) || parses != (out->name.n == 0))
        return false;
    out->describes = take(m, MSG_F_DESCRIBE);
    if (out->describes && (decode_target(m->body, m->body_len, &target) < 0 || target.kind != 'P' ||
                           target.name.n > 0))
        return false;
    if (!take(m, MSG_F_EXECUTE) || decode_execute(m->body, m->body_len, &execute) < 0 ||
        execute.portal.n > 0)
        return false;
    out->limits_rows = execute.max_rows != 0;
    return true;
}

bool lone_statement_read(const uint8_t *p, size_t n, struct lone_command *out)
{
    BUG_ON(!out);
    struct messages m = {.p = p, .n = n};
    return take_statement(&m, out) && take(&m, MSG_F_SYNC) && m.body_len == 0 && m.n == 0;
}

size_t lone_command_leads(const uint8_t *p, size_t n, struct lone_command *out)
{
    BUG_ON(!out);
    struct messages m = {.p = p, .n = n};
    const bool leads = take_statement(&m, out) && out->values.n_params == 0 &&
                       out->values.n_formats <= 1 && (out->name.n > 0 || out->parse.n_types == 0);
    return leads ? n - m.n : 0;
}

bool lone_command_read(const uint8_t *p, size_t n, struct lone_command *out)
{
    return lone_statement_read(p, n, out) && out->values.n_params == 0 &&
           out->values.n_formats <= 1;
}
