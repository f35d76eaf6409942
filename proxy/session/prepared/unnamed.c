#include "unnamed.h"

#include "proxy/pool/server.h"
#include "expect.h"
#include "proxy/session/state/session_state.h"
#include "names.h"

bool unnamed_is_on_server(const struct session *ss)
{
    return ss->unnamed && ss->server->unnamed == ss->unnamed->id;
}

void unnamed_sent(struct session *ss, struct pstmt *p)
{
    pstmt_assign(&ss->unnamed, p);
    ss->server->unnamed = p ? p->id : 0;
}

static void on_ended(struct server *s, const struct pl_entry *e)
{
    struct pstmt *p = e->ref;
    struct session *ss = session_at(s);
    if (e->fate != PL_SKIPPED) {
        /* A Parse that failed has dropped the earlier statement all the same. */
        struct pstmt *now = e->fate == PL_DONE ? p : NULL;
        s->unnamed_done = now ? now->id : 0;
        if (ss && e->ops != &expect_unnamed_ours)
            pstmt_assign(&ss->unnamed_done, now);
    }
    pstmt_unref(p);
}

const struct answer_ops expect_unnamed = {.ended = on_ended};
const struct answer_ops expect_unnamed_ours = {.ended = on_ended};
const struct answer_ops expect_converted = {.ended = on_ended, .passes_notices = true};

void session_set_unnamed(struct session *ss, struct pstmt *p)
{
    pstmt_assign(&ss->unnamed, p);
    pstmt_assign(&ss->unnamed_done, p);
}

void session_query_sent(struct session *ss)
{
    unnamed_sent(ss, NULL);
}

void session_settle_unnamed(struct session *ss)
{
    ss->awaiting = false;
    pstmt_assign(&ss->unnamed, ss->unnamed_done);
    if (ss->server)
        ss->server->unnamed = ss->server->unnamed_done;
}
