/* What the parts of the way from servers to clients share: server_answers.c, server_errors.c. Worker's thread. */
#ifndef TANIST_CLIENT_SERVER_ANSWERS_PRIVATE_H
#define TANIST_CLIENT_SERVER_ANSWERS_PRIVATE_H

#include <stddef.h>
#include <stdint.h>

#include "proxy/pool/server.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/transaction/transaction_replay.h"

struct frame;

enum { REPLY_WHOLE_MAX = WORKER_BUF / 2, REPLY_ERROR_HEAD = 2048 };

/* What one recv brought, borrowed from the worker's buffer. */
struct chunk {
    struct server *s;
    struct client *c;
    struct gather *g;
    const uint8_t *p;
    size_t n, at;
    bool ready;     /* the client's ReadyForQuery is in it */
    uint8_t status; /* with this status */
    bool settles;   /* the same, but the server is asked first what the session has */
    bool unsynced;  /* ready, but its commit was not waited for */
    bool dead;      /* the server is gone; nothing may be touched */
    /* It begins with the rest of a message. */
    bool continues;
    /* The statement that the session waits for has ended in it, and has these callbacks. */
    const struct answer_ops *awaited;
};

/* The batch runs again elsewhere. */
static inline bool reply_moves(const struct chunk *k)
{
    return k->c->batch->error == BATCH_MOVES;
}

static inline void reply_pass(struct chunk *k, const uint8_t *p, size_t n)
{
    if (k->c->batch->error >= BATCH_MUTED)
        return;
    if (UNLIKELY(k->c->tx.replay != NULL) && client_replay_hears(k->c, p, n))
        return;
    gather_ref(k->g, p, n);
}

/* A CommandComplete that waited for its commit. */
static inline void reply_release(struct chunk *k)
{
    if (LIKELY(k->c->batch->held_n == 0))
        return;
    struct writer w = gather_writer(k->g, k->c->batch->held_n);
    write_bytes(&w, k->c->batch->held, k->c->batch->held_n);
    gather_wrote(k->g, &w);
    k->c->batch->held_n = 0;
}

/* Sends the synthesized responses that are due before the server's next answer. */
void reply_synthesize_due(struct chunk *k);
static inline void reply_synthesize(struct chunk *k)
{
    if (UNLIKELY(pipeline_fake_due(&k->s->pl)))
        reply_synthesize_due(k);
}
/* The server has sent what it cannot have sent: it is gone, and so may be the client (k->dead). */
void reply_out_of_step(struct chunk *k, uint8_t type);

/* An ErrorResponse of which `have` bytes are there: all, or at least REPLY_ERROR_HEAD. Sets s->rest. */
void reply_error_on(struct chunk *k, const struct frame *f, const uint8_t *msg, size_t have);
/* Returns true if the notice warns of a server crash during a read that can run again. The server
 * connection is then closed, and the client may be too (k->dead). */
bool reply_crash_warning(struct chunk *k, const uint8_t *body, size_t n);
/* Nothing of a read's answer has been seen yet, and there is the primary to ask. */
bool reply_error_may_move(const struct chunk *k);

#endif
