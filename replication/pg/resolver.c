#include "resolver.h"

#include <netdb.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* Shared by the loop and one thread. The side that finishes last frees it. */
struct resolver_job {
    char host[NI_MAXHOST];
    struct resolver_answer answer;
    /* Protects the fields below. */
    pthread_mutex_t lock;
    /* NULL: the loop has abandoned the job. */
    uv_async_t *wake;
    bool done;
};

static void job_free(struct resolver_job *job)
{
    pthread_mutex_destroy(&job->lock);
    free(job);
}

static void answer_add(struct resolver_answer *answer, const struct sockaddr *addr)
{
    char *text = answer->addrs[answer->n];
    if (uv_ip_name(addr, text, RESOLVER_ADDR_LEN) != 0)
        return;
    for (int i = 0; i < answer->n; i++)
        if (strcmp(answer->addrs[i], text) == 0)
            return;
    answer->n++;
}

static void job_finish(struct resolver_job *job)
{
    pthread_mutex_lock(&job->lock);
    const bool abandoned = !job->wake;
    job->done = true;
    if (!abandoned)
        uv_async_send(job->wake);
    pthread_mutex_unlock(&job->lock);
    if (abandoned)
        job_free(job);
}

void resolver_lookup(const char *host, struct resolver_answer *out)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_family = AF_UNSPEC};
    struct addrinfo *list = NULL;
    const int rc = getaddrinfo(host, NULL, &hints, &list);
    out->n = 0;
    if (rc == 0) {
        for (const struct addrinfo *a = list; a && out->n < RESOLVER_ADDRS_MAX; a = a->ai_next)
            answer_add(out, a->ai_addr);
        freeaddrinfo(list);
    }
    out->error = out->n > 0 ? NULL : gai_strerror(rc != 0 ? rc : EAI_NONAME);
}

static void *job_run(void *arg)
{
    struct resolver_job *job = arg;
    resolver_lookup(job->host, &job->answer);
    job_finish(job);
    return NULL;
}

static void on_wake(uv_async_t *wake)
{
    struct resolver *r = wake->data;
    struct resolver_job *job = r->job;
    if (!job)
        return;
    pthread_mutex_lock(&job->lock);
    const bool done = job->done;
    pthread_mutex_unlock(&job->lock);
    /* The wake-up may be that of a cancelled job. */
    if (!done)
        return;
    r->job = NULL;
    r->on_answer(r->arg, &job->answer);
    job_free(job);
}

void resolver_init(struct resolver *r, uv_loop_t *loop, resolver_cb on_answer, void *arg)
{
    *r = (struct resolver){.on_answer = on_answer, .arg = arg};
    BUG_ON(uv_async_init(loop, &r->wake, on_wake) != 0);
    r->wake.data = r;
}

void resolver_start(struct resolver *r, const char *host)
{
    BUG_ON(r->job || r->on_closed);
    struct resolver_job *job = calloc(1, sizeof(*job));
    BUG_ON(!job || pthread_mutex_init(&job->lock, NULL) != 0);
    str_copy(job->host, sizeof(job->host), host);
    job->wake = &r->wake;
    r->job = job;
    pthread_t thread;
    if (pthread_create(&thread, NULL, job_run, job) == 0) {
        pthread_detach(thread);
        return;
    }
    job->answer.error = "cannot start a thread for the lookup";
    job->done = true;
    uv_async_send(&r->wake);
}

bool resolver_busy(const struct resolver *r)
{
    return r->job != NULL;
}

void resolver_cancel(struct resolver *r)
{
    struct resolver_job *job = r->job;
    if (!job)
        return;
    r->job = NULL;
    pthread_mutex_lock(&job->lock);
    const bool done = job->done;
    job->wake = NULL;
    pthread_mutex_unlock(&job->lock);
    if (done)
        job_free(job);
}

static void on_wake_closed(uv_handle_t *handle)
{
    const struct resolver *r = handle->data;
    r->on_closed(r->arg);
}

void resolver_close(struct resolver *r, void (*on_closed)(void *arg))
{
    BUG_ON(r->on_closed);
    resolver_cancel(r);
    r->on_closed = on_closed;
    uv_close((uv_handle_t *)&r->wake, on_wake_closed);
}
