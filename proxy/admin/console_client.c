#include "console_client.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/note.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/request/member_reply.h"
#include "proxy/client/request/members.h"
#include "proxy/context/worker.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "console.h"
#include "commands.h"
#include "control.h"
#include "extended.h"
#include "other_members.h"

enum { COMMAND_MAX = 64 * 1024 };

/* The message to the manager, which returns with the answer. The client may be gone by then. */
struct command {
    struct loop_msg msg;
    struct worker *w;
    uint32_t slot;
    uint64_t serial;
    bool admin, stats;
    enum answer_form form;
    char user[64], database[64];
    uint8_t *bytes;
    size_t n;
    char sql[];
};

static void on_answer(struct loop_msg *m, struct loop *on)
{
    struct command *k = CONTAINER_OF(m, struct command, msg);
    struct client *c = client_find(on->data, k->slot, k->serial);
    if (c) {
        c->console.busy = false;
        if (k->bytes) {
            stream_send(&c->st, k->bytes, k->n);
            if (k->form != ANSWER_SIMPLE)
                extended_answered(c->console.extended, k->bytes, k->n);
            client_wake(c);
        } else {
            client_close(c, "no memory for the answer");
        }
    }
    free(k->bytes);
    free(k);
}

static void post_answer(void *arg, uint8_t *bytes, size_t n)
{
    struct command *k = arg;
    k->bytes = bytes;
    k->n = n;
    k->msg.run = on_answer;
    loop_post(&k->w->loop, &k->msg);
}

static void on_command(struct loop_msg *m, struct loop *on)
{
    (void)on;
    struct command *k = CONTAINER_OF(m, struct command, msg);
    const struct console_req req = {.sql = k->sql,
                                    .user = k->user,
                                    .database = k->database,
                                    .client = k->serial,
                                    .admin = k->admin,
                                    .stats = k->stats,
                                    .form = k->form,
                                    .arg = k,
                                    .done = post_answer};
    console_run(k->w->proxy->console, &req);
}

static void post_command(struct client *c, const char *sql, enum answer_form form)
{
    BUG_ON(c->console.busy);
    const size_t n = strlen(sql) + 1;
    struct command *k = calloc(1, sizeof(*k) + n);
    if (!k) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the command", NULL);
        return;
    }
    k->w = c->w;
    k->slot = c->links.slot;
    k->serial = c->session.serial;
    k->admin = c->id.rights == RIGHTS_ADMIN;
    k->stats = c->id.rights >= RIGHTS_STATS;
    k->form = form;
    str_copy(k->user, sizeof(k->user), c->id.user);
    str_copy(k->database, sizeof(k->database), c->id.database);
    memcpy(k->sql, sql, n);
    k->msg.run = on_command;
    c->console.busy = true;
    loop_post(&c->w->proxy->loop, &k->msg);
}

struct withdrawal {
    uint64_t serial;
    bool cancels;
};

static void on_withdrawal(void *owner, const void *copy)
{
    const struct withdrawal *k = copy;
    const struct proxy *p = owner;
    control_give_up(p->control, k->serial, k->cancels);
    if (k->cancels)
        commands_cancel(p->console, k->serial);
}

/* Ends the wait of its command, if one is running. A cancel also undoes a PAUSE. */
static void withdraw_command(const struct client *c, bool cancels)
{
    const struct withdrawal k = {.serial = c->session.serial, .cancels = cancels};
    if (c->console.busy)
        note_send(&c->w->proxy->loop, on_withdrawal, &k, sizeof(k));
}

static int on_extended(struct client *c, const struct frame *f, const uint8_t *body)
{
    if (!c->console.extended)
        c->console.extended = extended_new();
    if (!c->console.extended)
        return ERR_NOMEM;
    struct extended_step step;
    const int rc = extended_message(c->console.extended, f->type, body, f->body_len, &step);
    if (step.n_reply)
        stream_send(&c->st, step.reply, step.n_reply);
    if (rc == 0 && step.run)
        post_command(c, step.run, step.form);
    return rc;
}

static int on_message(struct client *c, const struct frame *f, const uint8_t *body)
{
    struct slice sql;
    if (f->type != MSG_F_QUERY)
        return on_extended(c, f, body);
    if (decode_string(body, f->body_len, &sql) < 0)
        return ERR_PROTO;
    post_command(c, sql.p, ANSWER_SIMPLE);
    return 0;
}

static void on_process(struct client *c)
{
    BUG_ON(c->state != CLIENT_CONSOLE);
    size_t used = 0;
    while (c->state == CLIENT_CONSOLE && !c->console.busy && used < c->in.n) {
        struct frame f = {0};
        const enum frame_result r = frame_next(c->in.p + used, c->in.n - used, FRAME_FRONTEND, &f);
        if (r == FRAME_MORE ||
            (r == FRAME_OK && f.total > c->in.n - used && f.total <= COMMAND_MAX))
            break;
        if (r == FRAME_BAD || f.total > COMMAND_MAX) {
            client_fatal(c, ERRRESP_PROTOCOL_VIOLATION,
                         "invalid or too long message for the console", NULL);
            return;
        }
        if (f.type == MSG_F_TERMINATE) {
            client_close(c, "client sent Terminate");
            return;
        }
        if (on_message(c, &f, c->in.p + used + FRAME_HEADER) < 0) {
            client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, "invalid message for the console", NULL);
            return;
        }
        used += f.total;
    }
    if (c->state != CLIENT_CONSOLE)
        return;
    if (!inbuf_keep(&c->in, c->in.p ? c->in.p + used : NULL, c->in.n - used))
        client_close(c, "no memory");
    else if (c->console.busy && c->in.n > COMMAND_MAX)
        stream_pause(&c->st);
    else
        stream_resume(&c->st);
}

static void on_cancel(const struct client *c)
{
    withdraw_command(c, true);
}

static void on_close(struct client *c)
{
    withdraw_command(c, false);
    extended_free(c->console.extended);
    c->console.extended = NULL;
}

/* Another member's question goes to the manager, and returns with the reply. */
struct question {
    struct loop_msg msg;
    struct worker *w;
    uint32_t slot;
    uint64_t serial;
    char text[MEMBERS_QUESTION_MAX];
    struct crypto_key reply_key;
    uint8_t *reply;
    size_t n;
};

/* The other member closes the connection when it has the whole reply. */
static void on_reply(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    struct client *c = client_find(on->data, q->slot, q->serial);
    if (c && q->reply)
        stream_send(&c->st, q->reply, q->n);
    else if (c)
        client_close(c, "no reply for another member");
    free(q->reply);
    free(q);
}

static void post_reply(void *arg, const struct table *reply)
{
    struct question *q = arg;
    q->reply = reply ? member_reply_write(&q->reply_key, reply, &q->n) : NULL;
    crypto_wipe(&q->reply_key, sizeof(q->reply_key));
    q->msg.run = on_reply;
    loop_post(&q->w->loop, &q->msg);
}

static void on_question_at_manager(struct loop_msg *m, struct loop *on)
{
    struct question *q = CONTAINER_OF(m, struct question, msg);
    other_members_answer(on->data, q->text, post_reply, q);
}

static void on_question(struct client *c, const char *text, const struct crypto_key *reply_key)
{
    struct question *q = malloc(sizeof(*q));
    if (!q) {
        client_close(c, "no memory for the question of another member");
        return;
    }
    *q = (struct question){.msg.run = on_question_at_manager,
                           .w = c->w,
                           .slot = c->links.slot,
                           .serial = c->session.serial,
                           .reply_key = *reply_key};
    (void)str_copy(q->text, sizeof(q->text), text);
    loop_post(&c->w->proxy->loop, &q->msg);
}

const struct console_ops console_client_ops = {
    .process = on_process, .cancel = on_cancel, .close = on_close, .question = on_question};
