#include "admit.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/core/admission.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/descriptors.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"

static const usec_t LOG_EVERY = 10 * USEC_PER_SEC;

static struct admission admission_now(const struct worker *w)
{
    const struct proxy *p = w->proxy;
    const int64_t sessions = atomic_load_explicit(&p->n_sessions, memory_order_relaxed);
    return (struct admission){
        .max_client_conn = w->conf->tanist.max_client_conn,
        .workers = p->n_workers,
        .sessions = sessions,
        .logins = atomic_load_explicit(&p->n_clients, memory_order_relaxed) - sessions,
        .descriptors = descriptors_end(w, DESCRIPTORS_OF_CLIENTS),
        .memory_bytes = atomic_load_explicit(&p->room.memory_bytes, memory_order_relaxed),
        .sessions_measured = atomic_load_explicit(&p->room.sessions, memory_order_relaxed)};
}

static void drop_silent_logins(struct worker *w)
{
    while (!list_empty(&w->logins.all)) {
        const struct admission a = admission_now(w);
        if (!admission_drops_login(&a, (int64_t)w->logins.all.count))
            return;
        w->logins.dropped++;
        client_fatal(LIST_ENTRY(list_first(&w->logins.all), struct client, admission.in_logins),
                     ERRRESP_TOO_MANY_CONNECTIONS, "too many unfinished logins", "Connect again.");
    }
}

void admit_connection(struct client *c, bool exempt)
{
    if (exempt) {
        atomic_fetch_add_explicit(&c->w->proxy->n_sessions, 1, memory_order_relaxed);
        return;
    }
    list_push_back(&c->w->logins.all, &c->admission.in_logins);
    drop_silent_logins(c->w);
    BUG_ON(c->state == CLIENT_CLOSED);
}

void admit_progress(struct client *c)
{
    if (!list_linked(&c->admission.in_logins))
        return;
    list_remove(&c->w->logins.all, &c->admission.in_logins);
    list_push_back(&c->w->logins.all, &c->admission.in_logins);
}

static bool refuses_session(struct client *c, const struct admission *a)
{
    const enum admission_verdict verdict = admission_of_session(a);
    if (verdict == ADMISSION_FULL)
        client_fatal(c, ERRRESP_TOO_MANY_CONNECTIONS,
                     "no more connections allowed (max_client_conn)",
                     "Raise max_client_conn, or close connections that are not needed.");
    else if (verdict == ADMISSION_NO_MEMORY)
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for another client",
                     "Raise the memory limit of tanist, or close connections that are not needed.");
    return verdict != ADMISSION_OK;
}

bool admit_check(struct client *c)
{
    BUG_ON(c->state == CLIENT_CLOSED);
    const struct admission a = admission_now(c->w);
    return !list_linked(&c->admission.in_logins) || !refuses_session(c, &a);
}

bool admit_session(struct client *c)
{
    BUG_ON(c->state == CLIENT_CLOSED);
    if (!list_linked(&c->admission.in_logins))
        return true;
    struct admission a = admission_now(c->w);
    list_remove(&c->w->logins.all, &c->admission.in_logins);
    /* The count rises before the check, so that two workers cannot take the last place. client_close lowers it again. */
    a.sessions = atomic_fetch_add_explicit(&c->w->proxy->n_sessions, 1, memory_order_relaxed);
    return !refuses_session(c, &a);
}

void admit_tick(struct worker *w)
{
    drop_silent_logins(w);
    if (w->logins.dropped == 0 || worker_now() < w->logins.log_at)
        return;
    log_warning("client.login.dropped",
                "%llu unfinished logins were closed to make room for new connections; find their "
                "addresses with SHOW CLIENTS, or raise max_client_conn and the limits of open "
                "files and memory",
                (unsigned long long)w->logins.dropped);
    w->logins.dropped = 0;
    w->logins.log_at = worker_now() + LOG_EVERY;
}
