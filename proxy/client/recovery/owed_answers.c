#include "owed_answers.h"

#include "replication/base/bug.h"
#include "proxy/pool/server.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"

/* A kind without a row is OWES_MORE. */
static const struct {
    enum loss_owes owes;
    /* The type of its answer, or 0. */
    uint8_t answer;
} kinds[PL_NR] = {
    [PL_HIDDEN_QUERY] = {OWES_READY, 0},
    [PL_PARSE_HIDDEN] = {OWES_READY, 0},
    [PL_BIND_HIDDEN] = {OWES_READY, 0},
    [PL_EXECUTE_HIDDEN] = {OWES_READY, 0},
    [PL_CLOSE_HIDDEN] = {OWES_READY, 0},
    [PL_SYNC_HIDDEN] = {OWES_READY, 0},
    [PL_SETUP] = {OWES_READY, 0},
    [PL_SYNC] = {OWES_READY, 0},
    [PL_QUERY] = {OWES_QUERY, MSG_B_COMMAND_COMPLETE},
    [PL_PARSE] = {OWES_COMMAND, MSG_B_PARSE_COMPLETE},
    [PL_BIND] = {OWES_COMMAND, MSG_B_BIND_COMPLETE},
    [PL_DESCRIBE] = {OWES_COMMAND, MSG_B_NO_DATA},
    [PL_EXECUTE] = {OWES_COMMAND, MSG_B_COMMAND_COMPLETE},
    [PL_CLOSE_FAKE] = {OWES_COMMAND, MSG_B_CLOSE_COMPLETE},
};

void owed_answers_note(struct client *c, const struct server *s)
{
    if (!batch_opened(c->batch))
        return;
    struct doubt_owed *o = &client_request(c)->owed;
    *o = (struct doubt_owed){.more = s->pl.n > sizeof(o->kinds)};
    for (; o->n < s->pl.n && o->n < sizeof(o->kinds); o->n++)
        o->kinds[o->n] = pipeline_at(&s->pl, o->n)->kind;
}

enum loss_owes owed_answers_of(const struct doubt_owed *o)
{
    enum loss_owes most = o->more ? OWES_MORE : OWES_READY;
    for (int i = 0; i < o->n; i++) {
        const enum loss_owes owes = kinds[o->kinds[i]].owes ? kinds[o->kinds[i]].owes : OWES_MORE;
        most = owes > most ? owes : most;
    }
    return most;
}

void owed_answers_send(struct client *c, const struct doubt_owed *o, const char *tag)
{
    uint8_t out[sizeof(o->kinds) * 16];
    struct writer w = writer_of(out, sizeof(out));
    BUG_ON(owed_answers_of(o) == OWES_MORE);
    for (int i = 0; i < o->n; i++) {
        const uint8_t type = kinds[o->kinds[i]].answer;
        if (type == MSG_B_COMMAND_COMPLETE && tag)
            encode_command_complete(&w, tag);
        else if (type != MSG_B_COMMAND_COMPLETE && type)
            encode_empty(&w, type);
    }
    BUG_ON(w.bad);
    if (w.n)
        stream_send(&c->st, out, w.n);
}
