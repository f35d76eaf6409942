/* Host name lookups for a uv loop. Loop thread only.
 *
 * Each lookup runs getaddrinfo() in a detached thread. In libuv's thread pool, a silent name server would delay the lookups of other
 * names and the exit of the process. */
#ifndef TANIST_RESOLVER_H
#define TANIST_RESOLVER_H

#include <uv.h>

enum { RESOLVER_ADDRS_MAX = 128, RESOLVER_ADDR_LEN = 64 };

struct resolver_answer {
    /* The reason of a failure, a static text; NULL if there is at least one address. */
    const char *error;
    /* Numeric addresses without duplicates, in the order of getaddrinfo(). */
    int n;
    char addrs[RESOLVER_ADDRS_MAX][RESOLVER_ADDR_LEN];
};

struct resolver_job;

/* The answer is lent for the call. */
typedef void (*resolver_cb)(void *arg, const struct resolver_answer *answer);

struct resolver {
    uv_async_t wake;
    /* The lookup in progress, or NULL. */
    struct resolver_job *job;
    resolver_cb on_answer;
    void (*on_closed)(void *arg);
    void *arg;
};

/* Looks a name up and waits for the answer. Any thread that runs no loop. */
void resolver_lookup(const char *host, struct resolver_answer *out);

void resolver_init(struct resolver *r, uv_loop_t *loop, resolver_cb on_answer, void *arg);
/* Starts a lookup; none may be in progress. on_answer is called once, never from within this call. */
void resolver_start(struct resolver *r, const char *host);
bool resolver_busy(const struct resolver *r);
/* Abandons the lookup in progress, if any: its answer is not delivered. */
void resolver_cancel(struct resolver *r);
/* Calls on_closed in a later loop iteration, without waiting for a lookup. */
void resolver_close(struct resolver *r, void (*on_closed)(void *arg));

#endif
