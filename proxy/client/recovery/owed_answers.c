#include "owed_answers.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "proxy/pool/server.h"
#include "proxy/session/prepared/expect.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"

/* What the client is owed for each kind of unanswered message. A kind without a row counts as
 * OWES_MORE. */
static const struct {
    enum loss_owes owes;
    /* The message type of the answer, or 0. */
    uint8_t answer;
} kinds[PL_NR] = {
    [PL_HIDDEN_QUERY] = {OWES_READY, 0},
    [PL_PARSE_HIDDEN] = {OWES_READY, 0},
    [PL_PARSE_QUIET] = {OWES_READY, 0},
    [PL_BIND_HIDDEN] = {OWES_READY, 0},
    [PL_DESCRIBE_HIDDEN] = {OWES_READY, 0},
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

/* Records the statement of an unanswered Parse in o. Returns false if o has one already, or if the
 * statement cannot be stored. */
static bool note_parse(const struct client *c, const struct pl_entry *e, struct doubt_owed *o)
{
    const struct pstmt *p = c->batch->parsed;
    const struct named *n = e->ops == &expect_parsed || e->ops == &expect_probed ? e->ref : NULL;
    if ((!n && e->ops != &expect_unnamed) || o->sql[0] || !p || p->n_types > 0 || p->sql_len == 0)
        return false;
    /* A COMMIT or ROLLBACK that is too long to store, because of comments, is stored as the bare
     * keyword. */
    if (p->sql_len < sizeof(o->sql))
        str_copy(o->sql, sizeof(o->sql), p->sql);
    else if ((p->cls.bits == CLASS_TX_COMMIT || p->cls.bits == CLASS_TX_ROLLBACK) &&
             !p->cls.tx.chain)
        str_copy(o->sql, sizeof(o->sql), p->cls.bits == CLASS_TX_COMMIT ? "COMMIT" : "ROLLBACK");
    else
        return false;
    str_copy(o->name, sizeof(o->name), n ? n->name : "");
    return true;
}

void owed_answers_note(struct client *c, const struct server *s)
{
    if (!batch_opened(c->batch))
        return;
    struct doubt_owed *o = &client_request(c)->owed;
    *o = (struct doubt_owed){.more = s->pl.n > sizeof(o->kinds)};
    for (; o->n < s->pl.n && o->n < sizeof(o->kinds); o->n++) {
        const struct pl_entry *e = pipeline_at(&s->pl, o->n);
        o->kinds[o->n] = e->kind;
        o->more |= e->kind == PL_PARSE && !note_parse(c, e, o);
    }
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
    const struct msg_parse parse = {.name = slice_of(o->name), .sql = slice_of(o->sql)};
    /* If memory is short, the statement is not stored, and its next use gets an error. */
    const bool kept = !o->sql[0] || session_parse_locally(&c->session, &parse);
    (void)kept;
    if (w.n)
        stream_send(&c->st, out, w.n);
}
