#include "forward.h"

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

void forward_flush(struct client *c)
{
    client_aim(c);
    internal_add_flush(&c->w->gather);
}
