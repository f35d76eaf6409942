#include "signals.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/peers.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/errresp.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/client.h"
#include "cancel_request.h"
#include "members.h"

/* Another member gets the kind, the cluster and the role. */
enum { PAYLOAD_BYTES = 1 + 4 + 4 };

struct signal {
    struct loop_msg msg;
    struct loop_task task;
    enum signal_kind kind;
    /* The session must have this id and hash of its cluster's name. A search ignores the role. */
    uint32_t pid, cluster, role;
    /* Each session that a search finds answers with its role. */
    struct members_answers found;
    /* The sender is a session, or the connection of another member. */
    bool from_member;
    struct worker *from;
    uint32_t from_slot;
    uint64_t from_serial;
};

static uint32_t cluster_hash(const struct client *c)
{
    return fnv32(slice_of(c->w->conf->repl.clusters[c->group->cluster].name));
}

static struct worker *worker_of_target(const struct signal *s)
{
    const struct proxy *p = s->from->proxy;
    return p->workers[cancel_worker(s->pid, p->n_workers)];
}

static void post_signal(struct signal *s, struct loop *to,
                        void (*run)(struct loop_msg *m, struct loop *on))
{
    s->msg.run = run;
    loop_post(to, &s->msg);
}

static void on_returned(struct loop_msg *m, struct loop *on)
{
    struct signal *s = CONTAINER_OF(m, struct signal, msg);
    struct client *c = client_find(on->data, s->from_slot, s->from_serial);
    if (c && s->from_member) {
        uint8_t role[4];
        put_be32(role, s->found.last);
        if (s->found.count == 1)
            stream_send(&c->st, role, sizeof(role));
        client_close(c, "signal of another member");
    } else if (c && s->kind == SIGNAL_SEARCH) {
        c->requests.search = s->found.count == 1 ? SEARCH_FOUND : SEARCH_MISSING;
        c->requests.found_role = s->found.last;
        client_wake(c);
    }
    free(s);
}

static void return_to_sender(void *arg)
{
    struct signal *s = arg;
    post_signal(s, &s->from->loop, on_returned);
}

static void on_manager(struct loop_msg *m, struct loop *on)
{
    struct signal *s = CONTAINER_OF(m, struct signal, msg);
    const struct proxy *p = s->from->proxy;
    uint8_t payload[PAYLOAD_BYTES];
    struct writer w = writer_of(payload, sizeof(payload));
    (void)on;
    write_u8(&w, (uint8_t)s->kind);
    write_u32(&w, s->cluster);
    write_u32(&w, s->role);
    const struct members_cancel request = {.number = cancel_member(s->pid),
                                           .pid = s->pid,
                                           .key = payload,
                                           .key_len = sizeof(payload),
                                           .answers = &s->found};
    members_signal(p->members, p->manager, &request, return_to_sender, s);
}

/* Sets s->found, and returns the session if there is exactly one. */
static struct client *find_target(struct signal *s, const struct worker *w)
{
    struct client *target = NULL;
    s->found.count = 0;
    LIST_FOR_EACH (n, &w->clients.all) {
        struct client *c = LIST_ENTRY(n, struct client, links.all);
        if (c->id.key_pid != s->pid || (c->state != CLIENT_READY && c->state != CLIENT_RELAY) ||
            !c->group || cluster_hash(c) != s->cluster)
            continue;
        target = c;
        s->found.count++;
        s->found.last = c->admission.role;
    }
    return s->found.count == 1 ? target : NULL;
}

static void terminate_session(struct client *c)
{
    if (c->session.server && batch_opened(c->batch))
        cancel_batch(c);
    client_fatal(c, ERRRESP_ADMIN_SHUTDOWN, "terminating connection due to administrator command",
                 NULL);
}

static void deliver_signal(struct loop_task *task)
{
    struct signal *s = CONTAINER_OF(task, struct signal, task);
    struct worker *w = worker_of_target(s);
    struct client *c = find_target(s, w);
    if (c && s->kind != SIGNAL_SEARCH && c->admission.role == s->role) {
        /* A woken request neither waits nor runs yet, so the signal goes behind it. */
        if (client_woken(c)) {
            loop_schedule(&w->loop, task);
            return;
        }
        if (s->kind == SIGNAL_CANCEL)
            cancel_client(c);
        else if (s->kind == SIGNAL_TERMINATE)
            terminate_session(c);
    }
    if (s->from_member || !w->proxy->member)
        return_to_sender(s);
    else
        post_signal(s, &w->proxy->loop, on_manager);
}

static void on_target_worker(struct loop_msg *m, struct loop *on)
{
    (void)on;
    deliver_signal(&CONTAINER_OF(m, struct signal, msg)->task);
}

static bool start_signal(struct signal *s)
{
    if (!s)
        return false;
    post_signal(s, &worker_of_target(s)->loop, on_target_worker);
    return true;
}

static struct signal *signal_from(const struct client *c, uint32_t pid)
{
    struct signal *s = malloc(sizeof(*s));
    if (s)
        *s = (struct signal){.task.run = deliver_signal,
                             .pid = pid,
                             .from = c->w,
                             .from_slot = c->links.slot,
                             .from_serial = c->session.serial};
    return s;
}

struct signal *signals_new(const struct client *c, enum signal_kind kind)
{
    BUG_ON(c->requests.searched_pid < KEY_PID_VIRTUAL);
    struct signal *s = signal_from(c, c->requests.searched_pid);
    if (!s)
        return NULL;
    s->kind = kind;
    s->cluster = cluster_hash(c);
    s->role = c->requests.found_role;
    return s;
}

void signals_send(struct signal *s)
{
    BUG_ON(!s);
    (void)start_signal(s);
}

void signals_search(struct client *c, uint32_t pid)
{
    const struct proxy *p = c->w->proxy;
    BUG_ON(c->requests.search == SEARCH_RUNS);
    /* A peer that is no member may have given out the same id, and cannot be asked. */
    const bool unique = p->member || peers_count(p, c->group->cluster) == 0;
    c->requests.searched_pid = pid;
    c->requests.search =
        unique && start_signal(signals_new(c, SIGNAL_SEARCH)) ? SEARCH_RUNS : SEARCH_MISSING;
}

bool signals_receive(struct client *c, uint32_t pid, const struct cancel_key *key)
{
    const struct members_cancel request = {
        .pid = pid & ~KEY_PID_PASSED_ON, .key = key->bytes, .key_len = PAYLOAD_BYTES};
    if (key->len != PAYLOAD_BYTES + MEMBERS_SEAL_BYTES ||
        !members_accept(c->w->proxy->members, &request, key->bytes + PAYLOAD_BYTES))
        return false;
    struct signal *s = signal_from(c, request.pid);
    if (!s)
        return false;
    struct reader r = reader_of(key->bytes, PAYLOAD_BYTES);
    s->from_member = true;
    s->kind = (enum signal_kind)read_u8(&r);
    s->cluster = read_u32(&r);
    s->role = read_u32(&r);
    return start_signal(s);
}
