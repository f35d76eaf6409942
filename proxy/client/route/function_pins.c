#include "function_pins.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/pin_cause.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/state/client.h"

#define REFUSED_NAME PSTMT_NAME_PREFIX "refuses: no room for a pin"

/* The server skips the rest of a refused batch. */
static void withdraw(struct session *ss)
{
    session_unnote(ss, ss->touches & ~(unsigned)TOUCH_FUNCTION);
}

static bool has_pin(const struct session *ss)
{
    const struct server *s = ss->parked ? ss->parked : ss->server;
    return s && s->has_pin;
}

void function_pins_note(struct client *c, size_t at, struct slice sql)
{
    struct batch *b = c->batch;
    BUG_ON(!(b->facts & BATCH_PINS));
    if (b->pin == BATCH_PIN_REFUSED)
        withdraw(&c->session);
    if (b->pins_at > 0)
        return;
    b->pins_at = b->used + at + 1;
    /* The search is for the call that takes the pin. */
    const bool is_first = !has_pin(&c->session) && c->group->conf.pool_mode != POOL_SESSION;
    b->pin_cause[0] = '\0';
    if (is_first && sql.n <= CLIENT_INSPECT_MAX)
        pin_cause_find(sql, params_syntax(c->session.reported),
                       c->group->catalog ? &c->group->catalog->cat : NULL, b->pin_cause);
}

bool function_pins_refuse(struct client *c, const struct frame *f, struct step *out)
{
    struct batch *b = c->batch;
    if (b->pin != BATCH_PIN_UNASKED || b->used + 1 < b->pins_at)
        return false;
    if (session_admit_function(&c->session, b->pin_cause)) {
        b->pin = BATCH_PIN_GRANTED;
        return false;
    }
    b->pin = BATCH_PIN_REFUSED;
    withdraw(&c->session);
    *out = forward_failure(c, f, REFUSED_NAME);
    return true;
}

bool function_pins_own_error(const struct client *c, struct slice error, struct pin_error *out)
{
    const char *cause = c->batch->pin_cause;
    if (c->batch->pin != BATCH_PIN_REFUSED ||
        !memmem(error.p, error.n, REFUSED_NAME, sizeof(REFUSED_NAME) - 1))
        return false;
    snprintf(out->message, sizeof(out->message),
             "%s would pin this session, but too many server connections are pinned already",
             *cause ? cause : "the statement");
    snprintf(out->hint, sizeof(out->hint),
             "If it keeps nothing for its session, add the line \"stateless_functions = %s\" to "
             "section [routing] of tanist, and reload. Otherwise end some sessions of SHOW PINS, "
             "or allow more server connections.",
             *cause ? cause : "FUNCTION");
    out->e = (struct errresp){.code = ERRRESP_CONFIGURATION_LIMIT,
                              .severity = ERRRESP_SEV_ERROR,
                              .message = out->message,
                              .hint = out->hint};
    return true;
}
