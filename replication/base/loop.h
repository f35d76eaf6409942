/* A thread with its libuv loop: messages in, one-slot mailboxes, deferred frees, a heartbeat. The only base file that
 * may include <uv.h>.
 *
 * Every object belongs to one loop; its entry points call loop_assert_owner. Between loops go only messages
 * (order kept for each sender) and mailbox items (latest wins). uv_async_send coalesces: the wake handler
 * drains everything. */
#ifndef TANIST_BASE_LOOP_H
#define TANIST_BASE_LOOP_H

#include <stdatomic.h>
#include <stdint.h>
#include <uv.h>

#include "attrs.h"
#include "clock.h"
#include "err.h"
#include "list.h"

struct loop;

/* Intrusive message; the sender allocates it, `run` (on the receiving loop) takes it and frees or returns it. */
struct loop_msg {
    struct loop_msg *next;
    void (*run)(struct loop_msg *m, struct loop *on);
};

enum { LOOP_SLOTS = 32 };

/* Called on the owning loop with an item taken from mailbox slot `slot`. Takes the item. */
typedef void (*loop_mail_cb)(struct loop *l, int slot, void *item);

/* Freed just before the loop waits for events again, when no callback of this turn can still touch it. */
struct loop_free {
    struct loop_free *next;
    void (*free)(struct loop_free *f);
};

/* Work that runs when the current callback has returned, before the loop next waits for events.
 * Embedded in its owner. A zeroed task is not queued. */
struct loop_task {
    struct list_node node;
    void (*run)(struct loop_task *t);
};

/* Tasks that run in one go. The others follow after the loop has polled its sockets. */
enum { LOOP_TASKS_AT_ONCE = 4096 };

struct loop {
    uv_loop_t uv;
    const char *name;
    int id;
    void *data; /* the owner's object (struct worker, struct manager) */

    /* Private. */
    uv_thread_t thread;
    uv_thread_t
        owner; /* the thread that may touch the loop; before start and after join, who did that */
    uv_sem_t started;
    bool joinable;
    void (*on_start)(struct loop *l);
    uv_async_t wake;
    uv_prepare_t before; /* unreferenced: it runs tasks and frees */
    uv_check_t after;    /* unreferenced: it runs tasks after the wait */
    uv_mutex_t mutex;
    struct loop_msg *head, *tail; /* under mutex */
    struct loop_free *frees;
    struct list tasks;
    loop_mail_cb on_mail;
    bool (*awaits_mail)(const struct loop *l);
    /* Sequentially consistent. A sender sets has_lazy_mail and reads is_lazy; the owner clears
     * is_lazy and reads has_lazy_mail. So one of the two wakes the loop. */
    _Atomic bool has_lazy_mail, is_lazy;
    _Atomic(void *) slots[LOOP_SLOTS]; /* exchange acq_rel, both sides */
};

int loop_init(struct loop *l, const char *name, int id, struct err *e) MUST_CHECK;
/* All handles of the owner must be closed (uv_close called; callbacks not yet run are run here). The calling thread becomes
 * the owner. Messages and mail must have been run or taken (loop_take_*): BUG otherwise. */
void loop_fini(struct loop *l);

/* Starts the thread: on_start (may be NULL) runs on it first, then the loop until loop_stop. Returns when the new thread
 * owns the loop, without waiting for on_start. */
int loop_start(struct loop *l, void (*on_start)(struct loop *l), struct err *e) MUST_CHECK;
/* Runs the loop on the calling thread, which becomes the owner. */
void loop_run_here(struct loop *l);
/* From the owner thread only: the loop returns after this turn. */
void loop_stop(struct loop *l);
/* Joins a started thread; the caller becomes the owner. No-op if none was started. */
void loop_join(struct loop *l);

/* Any thread, from loop_init until loop_join. All mail that a thread sent before a message is delivered before that message runs.
 * The queue is never full, so each sender bounds its own messages, as by its clients or connections. */
void loop_post(struct loop *l, struct loop_msg *m);

/* Any thread. Puts an item into a slot and wakes the loop; returns the unread item that it replaced, or NULL. */
void *loop_mail(struct loop *l, int slot, void *item) MUST_CHECK;
/* Owner. Mail stays in its slots until a callback is set. */
void loop_on_mail(struct loop *l, loop_mail_cb cb);

/* Any thread. Works like loop_mail, but does not wake a loop that awaits no mail. */
void *loop_mail_lazily(struct loop *l, int slot, void *item) MUST_CHECK;
/* Owner. Sets the function that says, before each wait for events, whether the loop awaits mail.
 * Without one it always does. The owner must call loop_read_mail before it relies on lazy mail. */
void loop_allow_lazy_mail(struct loop *l, bool (*awaits_mail)(const struct loop *l));
/* Owner, at the start of an event. If lazy mail has come, delivers all mail and returns true. */
bool loop_read_mail(struct loop *l);

/* Owner, for the end: what was sent too late to be run. The chain of messages (by next), the item of a slot; or NULL. */
struct loop_msg *loop_take_msgs(struct loop *l) MUST_CHECK;
void *loop_take_mail(struct loop *l, int slot) MUST_CHECK;

/* Owner. Appends t to the run queue, unless it is there. Tasks that are queued by the events of one
 * poll run in order, after all of those events. A task may queue tasks, itself included. */
void loop_schedule(struct loop *l, struct loop_task *t);
/* Owner. Takes t out of the run queue, if it is there. Required before its memory is freed. */
void loop_unschedule(struct loop *l, struct loop_task *t);
static inline bool loop_scheduled(const struct loop_task *t)
{
    return list_linked(&t->node);
}

/* Owner thread only. */
void loop_defer_free(struct loop *l, struct loop_free *f);
bool loop_is_owner(const struct loop *l);
void loop_assert_owner(const struct loop *l);

#endif
