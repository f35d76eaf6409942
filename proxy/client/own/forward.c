#include "forward.h"

#include <stdio.h>

#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"
#include "proxy/client/transaction/transaction_replay.h"

void client_send_synthesized(struct client *c, struct server *s)
{
    struct pl_entry e;
    while (pipeline_take_fake(&s->pl, &e)) {
        answer_end(s, &e);
        if (client_replay_runs(c))
            continue;
        if (c->batch->held_n > 0)
            stream_send(&c->st, c->batch->held, c->batch->held_n);
        c->batch->held_n = 0;
        client_say_empty(c, MSG_B_CLOSE_COMPLETE);
        c->batch->delivered = true;
    }
}

struct step forward_failure(struct client *c, const struct frame *f, const char *name)
{
    const bool simple = f->type != MSG_F_BIND;
    char sql[96];
    snprintf(sql, sizeof(sql), "DEALLOCATE \"%s\"", name);
    if (!answer_expect(c->session.server, simple ? PL_QUERY : PL_DESCRIBE, NULL,
                       simple ? &expect_unnamed : NULL))
        return forward_no_room(c);
    struct writer w = gather_writer(&c->w->gather, 128);
    if (simple)
        encode_query(&w, sql);
    else
        encode_describe(&w, 'S', name);
    gather_wrote(&c->w->gather, &w);
    const size_t n = f->total < c->input.view_n ? f->total : c->input.view_n;
    input_drop_rest(&c->input, f->total - (uint32_t)n);
    return step_used(n);
}

void forward_flush(struct client *c)
{
    client_aim(c);
    internal_add_flush(&c->w->gather);
}
