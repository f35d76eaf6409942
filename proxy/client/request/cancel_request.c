#include "cancel_request.h"

#include <stdlib.h>

#include "proxy/core/peer_addresses.h"
#include "proxy/metadata/metadata.h"
#include "proxy/metadata/peer_query.h"
#include "proxy/pool/cancel.h"
#include "proxy/pool/server.h"
#include "proxy/context/console_ops.h"
#include "proxy/context/worker.h"
#include "proxy/client/recovery/await_setup.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/client/transaction/commit_xid.h"
#include "members.h"
#include "wait_reasons.h"
#include "proxy/client/state/shared_queue.h"

struct forward {
    struct loop_msg msg;
    struct loop_task task;
    uint32_t pid;
    bool passed_on; /* by another tanist */
    struct cancel_key key;
    int worker;          /* where it is going */
    struct worker *from; /* where the canceller waits for its connection to end */
    uint32_t from_slot;
    uint64_t from_serial;
};

/* In the same time whatever differs. */
static bool same_key(const struct client *c, const struct cancel_key *k)
{
    uint8_t diff = 0;
    if (k->len != c->id.key_len)
        return false;
    for (uint32_t i = 0; i < k->len; i++)
        diff |= (uint8_t)(k->bytes[i] ^ c->id.key[i]);
    return diff == 0;
}

static struct client *find(const struct worker *w, uint32_t pid, const struct cancel_key *k)
{
    if (pid >= KEY_PID_VIRTUAL) {
        const uint32_t slot = (pid ^ w->clients.pid_mask) & ((1U << KEY_SLOT_BITS) - 1);
        struct client *c = slot < w->clients.n_slots ? w->clients.slots[slot] : NULL;
        if (c && c->id.key_pid == pid && same_key(c, k))
            return c; /* else one that got its key from the process before this one */
    }
    LIST_FOR_EACH (n, &w->clients.all) {
        struct client *c = LIST_ENTRY(n, struct client, links.all);
        if (c->id.key_pid == pid && same_key(c, k))
            return c;
    }
    return NULL;
}

static void cancel_running(struct client *c, enum cancel_target if_it_may_commit)
{
    struct server *s = c->session.server;
    if (pipeline_empty(&s->pl) || client_xid_commits(c))
        return;
    /* The cancel may come late and hit a read behind this one. */
    if (c->shared)
        shared_release_all(c->shared);
    c->batch->cancel_sent = true;
    cancel_server(s, client_may_commit(c) ? if_it_may_commit : CANCEL_NO_COMMIT);
}

void cancel_batch(struct client *c)
{
    cancel_running(c, CANCEL_MAY_COMMIT);
}

void cancel_client(struct client *c)
{
    if (c->state == CLIENT_RELAY)
        cancel_server(c->relay, CANCEL_NO_COMMIT);
    if (c->state == CLIENT_CONSOLE)
        c->w->proxy->console_ops->cancel(c);
    if (c->state != CLIENT_READY || wait_reasons_cancel(c))
        return;
    /* Only a query that runs: a server that is idle within a transaction would keep the signal for the next statement. */
    if (c->session.server && (batch_opened(c->batch) || await_setup_waits(c)))
        cancel_running(c, CANCEL_MAY_COMMIT_FOR_CLIENT);
}

/* Back on the worker that took the request: only now may the canceller believe that it was delivered. */
static void on_forwarded(struct loop_msg *m, struct loop *on)
{
    struct forward *f = CONTAINER_OF(m, struct forward, msg);
    struct client *c = client_find(on->data, f->from_slot, f->from_serial);
    if (c)
        client_close(c, "cancel request");
    free(f);
}

static void go_back(void *arg)
{
    struct forward *f = arg;
    f->msg.run = on_forwarded;
    loop_post(&f->from->loop, &f->msg);
}

/* On the manager's thread, which knows the other tanists. */
static void on_elsewhere(struct loop_msg *m, struct loop *on)
{
    struct forward *f = CONTAINER_OF(m, struct forward, msg);
    const struct proxy *p = f->from->proxy;
    struct peer_addresses peers;
    (void)on;
    peer_query_addresses(p->metadata->peer_sessions, &peers);
    members_cancel(p->members,
                   &(struct members_cancel){.passed_on = f->passed_on,
                                            .number = cancel_member(f->pid),
                                            .peers = p->member ? NULL : &peers,
                                            .pid = f->pid,
                                            .key = f->key.bytes,
                                            .key_len = f->key.len},
                   go_back, f);
}

static void deliver(struct loop_task *task)
{
    struct forward *f = CONTAINER_OF(task, struct forward, task);
    struct proxy *p = f->from->proxy;
    struct worker *w = p->workers[f->worker];
    struct client *c = f->pid ? find(w, f->pid, &f->key) : NULL;
    struct loop *next = &p->loop;
    /* A woken request neither waits nor runs yet, so the cancel goes behind it. */
    if (c && client_woken(c)) {
        loop_schedule(&w->loop, task);
        return;
    }
    if (c)
        cancel_client(c);
    if (f->pid < KEY_PID_VIRTUAL && !c && f->worker + 1 < p->n_workers)
        next = &p->workers[++f->worker]->loop;
    else if (!c && (!f->passed_on || p->takeover))
        f->msg.run = on_elsewhere;
    else
        next = NULL;
    if (!next)
        go_back(f);
    else
        loop_post(next, &f->msg);
}

static void on_forward(struct loop_msg *m, struct loop *on)
{
    (void)on;
    deliver(&CONTAINER_OF(m, struct forward, msg)->task);
}

bool cancel_request(struct client *canceller, uint32_t pid, const struct cancel_key *key)
{
    struct worker *w = canceller->w;
    const int worker = cancel_worker(pid & ~KEY_PID_PASSED_ON, w->proxy->n_workers);
    struct forward *f = calloc(1, sizeof(*f));
    if (!f)
        return true;
    *f = (struct forward){.pid = pid & ~KEY_PID_PASSED_ON,
                          .passed_on = (pid & KEY_PID_PASSED_ON) != 0,
                          .key = *key,
                          .worker = worker, /* It is 0 for a dedicated backend, so all are asked. */
                          .from = w,
                          .from_slot = canceller->links.slot,
                          .from_serial = canceller->session.serial};
    f->msg.run = on_forward;
    f->task.run = deliver;
    loop_post(&w->proxy->workers[worker]->loop, &f->msg);
    return false;
}
