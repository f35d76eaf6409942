/* HTTP requests on a uv loop: the one adapter of libcurl. Runs on its loop's thread. Host names are looked up in the background
 * (store_name.h); a request waits STORE_CONNECT_MS for the first addresses.
 *
 * A request is never repeated here, not even when a kept connection turns out to be dead: whoever asked must know whether somebody
 * may have got it. */
#ifndef TANIST_STORE_HTTP_H
#define TANIST_STORE_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

#include "replication/base/err.h"

struct store_http;
struct store_call;

struct store_http_files {
    const char *ca, *cert, *key; /* PEM; empty: none. Lent until the close. */
};

/* Returns owned, or NULL with e set. */
struct store_http *store_http_new(uv_loop_t *loop, const struct store_http_files *files,
                                  struct err *e);
/* Requests under way end without a word. */
void store_http_close(struct store_http *h, void (*done)(void *arg), void *arg);

struct store_http_end {
    bool whole;   /* an answer came to its end, whatever its status */
    bool sent;    /* somebody may have got the request */
    bool refused; /* nothing listens at the address */
    long status;  /* of HTTP, if whole */
    const char *text;
    size_t n;
    const char *why; /* if not whole: for people */
};

struct store_post {
    /* SCHEME://HOST:PORT/PATH, with one of at most STORE_HOSTS_MAX hosts. */
    const char *url;
    char *body;        /* takes (free); NULL: the request is a GET */
    const char *token; /* for Authorization; empty: none */
    int patience_ms; /* for all of it; 0: an endless answer, which ends after STORE_SILENCE_S without a byte */
    /* An endless answer is handed over by lines (lent for the call), else whole at the end. The call may be cancelled in both. */
    void (*on_line)(void *arg, const char *line, size_t n);
    void (*on_end)(void *arg, const struct store_http_end *end);
    void *arg;
};

enum {
    STORE_CONNECT_MS = 400,
    STORE_SILENCE_S = 10,
    STORE_ANSWER_MAX = 4 << 20,
    STORE_HOSTS_MAX = 9
};

/* POST of JSON. No callback before the return, and none after on_end or a cancel. */
struct store_call *store_http_post(struct store_http *h, const struct store_post *p);
void store_http_cancel(struct store_call *c);

#endif
