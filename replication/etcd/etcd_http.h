/* HTTP requests on a uv loop: the one adapter of libcurl. Runs on its loop's thread. Host names are looked up in the background
 * (etcd_name.h); a request waits ETCD_CONNECT_MS for the first addresses.
 *
 * A request is never repeated here, not even when a kept connection turns out to be dead: whoever asked must know whether somebody
 * may have got it. */
#ifndef TANIST_ETCD_HTTP_H
#define TANIST_ETCD_HTTP_H

#include <stddef.h>
#include <uv.h>

#include "replication/base/err.h"

struct etcd_http;
struct etcd_call;

struct etcd_http_files {
    const char *ca, *cert, *key; /* PEM; empty: none. Lent until the close. */
};

/* Returns owned, or NULL with e set. */
struct etcd_http *etcd_http_new(uv_loop_t *loop, const struct etcd_http_files *files,
                                struct err *e);
/* Requests under way end without a word. */
void etcd_http_close(struct etcd_http *h, void (*done)(void *arg), void *arg);
/* Closes h when the requests under way have ended or were cancelled. No more may be posted, and the files are no longer borrowed. */
void etcd_http_retire(struct etcd_http *h, void (*done)(void *arg), void *arg);
/* Gives h the addresses that `old` has for the host of url, so that a failing name server does not stop its first requests. */
void etcd_http_keep_addresses(struct etcd_http *h, const struct etcd_http *old, const char *url);

struct etcd_http_end {
    bool whole;   /* an answer came to its end, whatever its status */
    bool sent;    /* somebody may have got the request */
    bool refused; /* nothing listens at the address */
    long status;  /* of HTTP, if whole */
    const char *text;
    size_t n;
    const char *why; /* if not whole: for people */
};

struct etcd_post {
    /* SCHEME://HOST:PORT/PATH, with one of at most ETCD_HOSTS_MAX hosts. */
    const char *url;
    char *body;        /* takes (free); NULL: the request is a GET */
    const char *token; /* for Authorization; empty: none */
    int timeout_ms; /* for all of it; 0: an endless answer, which ends after ETCD_SILENCE_S without a byte */
    int connect_ms; /* with the TLS handshake; 0: ETCD_CONNECT_MS */
    /* An endless answer is handed over by lines (lent for the call), else whole at the end. The call may be cancelled in both. */
    void (*on_line)(void *arg, const char *line, size_t n);
    void (*on_end)(void *arg, const struct etcd_http_end *end);
    void *arg;
};

enum { ETCD_CONNECT_MS = 400, ETCD_SILENCE_S = 10, ETCD_ANSWER_MAX = 4 << 20, ETCD_HOSTS_MAX = 9 };

/* POST of JSON. No callback before the return, and none after on_end or a cancel. */
struct etcd_call *etcd_http_post(struct etcd_http *h, const struct etcd_post *p);
void etcd_http_cancel(struct etcd_call *c);

#endif
