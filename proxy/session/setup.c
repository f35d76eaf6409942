#include "setup.h"

#include "replication/base/bug.h"
#include "proxy/core/session/setup_retry.h"
#include "proxy/pool/server.h"
#include "session.h"

void setup_on_ended(struct server *s, const struct pl_entry *e)
{
    if (e->fate != PL_DONE)
        return;
    struct session *ss = session_of(s->lease);
    BUG_ON(s->setups == 0);
    if (--s->setups == 0)
        ss->ops->set_up(ss);
}

const struct internal setup_pipelined = {
    .form = INTERNAL_PIPELINED,
    .answer = {.ended = setup_on_ended, .error = ANSWER_ERROR_FAILS_SETUP}};
const struct internal setup_committed = {
    .form = INTERNAL_COMMITTED,
    .answer = {.ended = setup_on_ended, .error = ANSWER_ERROR_FAILS_SETUP}};
const struct internal setup_messages = {
    .form = INTERNAL_MESSAGES,
    .answer = {.ended = setup_on_ended, .error = ANSWER_ERROR_FAILS_SETUP}};

bool setup_may_retry(const struct session *ss, struct slice sqlstate, bool pipelined)
{
    const struct server *s = ss->server;
    BUG_ON(!s);
    return setup_retries(
        &(struct setup_failure){.sqlstate = sqlstate,
                                .earlier = ss->setup_failures,
                                .pipelined = pipelined,
                                .shared = s->links > 1 && s->used_by != ss->serial});
}

void setup_count_failure(struct session *ss)
{
    ss->setup_failures++;
}

void setup_give_up(struct session *ss)
{
    ss->setup_failures = 0;
}

void setup_on_failed(struct session *ss)
{
    session_set_status(ss, ss->server->tx);
    ss->matched = false;
    if (ss->tx == TX_IDLE)
        ss->replayed = REPLAYED_NOT;
}
