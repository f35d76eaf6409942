/* An HTTP server on a loop of ours: the one adapter of libmicrohttpd. Runs on its loop's thread and has no thread of its own.
 *
 * A request comes whole, with its body, and is answered at once or later, exactly once. After that, or when the answer is a stream that
 * has ended, the request is gone. While no client is connected no timer runs. */
#ifndef TANIST_PROXY_HTTP_HTTPD_H
#define TANIST_PROXY_HTTP_HTTPD_H

#include <stddef.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"

struct httpd;
struct httpd_request;
struct loop;

enum {
    HTTPD_CONNECTIONS_MAX = 200,
    HTTPD_HEAD_MAX = 32 * 1024,    /* of a connection: head of the request, and of the answer */
    HTTPD_BODY_MAX = 256 * 1024,   /* of a request */
    HTTPD_UNSENT_MAX = 512 * 1024, /* of a stream whose client does not read */
    HTTPD_HEADERS_MAX = 6,
    HTTPD_TIMEOUT_S =
        30, /* for a request to come, for an answer to be taken, between two requests */
};

/* The handler must answer r, now or later. */
typedef void (*httpd_handler)(void *arg, struct httpd_request *r);

/* A certificate with its chain, and its key, as PEM text. Both are NULL for plain HTTP. */
struct httpd_tls {
    char *certificate, *key;
};

struct httpd_options {
    /* It listens. */
    int fd;
    /* Lent until httpd_stop. */
    struct httpd_tls tls;
    httpd_handler handler;
    void *arg;
};

/* Returns true if a server can start with this certificate and key. */
bool httpd_can_use(const struct httpd_tls *tls);
/* Takes the socket, even if it fails. */
int httpd_start(struct loop *loop, const struct httpd_options *o, struct httpd **out, struct err *e)
    MUST_CHECK;
/* Sends what is answered as far as it goes at once, closes all connections, and frees itself. Requests under way may still be answered:
 * nobody receives it. Not from within the handler. */
void httpd_stop(struct httpd *h);

/* Borrowed until the answer. */
const char *httpd_method(const struct httpd_request *r);
const char *httpd_path(const struct httpd_request *r);                     /* decoded */
const char *httpd_header(const struct httpd_request *r, const char *name); /* or NULL */
const char *httpd_argument(const struct httpd_request *r,
                           const char *name);                     /* of the URL; or NULL */
const char *httpd_body(const struct httpd_request *r, size_t *n); /* NUL-terminated */
/* Returns true if every argument of the URL passes the test. A missing value is "". */
bool httpd_all_arguments(const struct httpd_request *r,
                         bool (*test)(void *arg, const char *name, const char *value), void *arg);

struct httpd_answer {
    int status;
    const char *type;
    const char *body;
    size_t n;
    bool is_static; /* the body stays for good; else it is from malloc and taken */
    /* Besides those that every answer has; name NULL ends the list. Values are copied. */
    struct {
        const char *name, *value;
    } headers[HTTPD_HEADERS_MAX];
};

void httpd_answer(struct httpd_request *r, const struct httpd_answer *a);

/* Answers with a stream. `closed` comes once, when the client has gone or the server stops; r is gone then. It never comes from within
 * httpd_stream or httpd_send. */
void httpd_stream(struct httpd_request *r, const char *type, void (*closed)(void *arg), void *arg);
/* Copied. A client that does not read its stream is disconnected. */
void httpd_send(struct httpd_request *r, const char *p, size_t n);
/* Disconnects the client of a stream, which gets nothing more. `closed` comes later. */
void httpd_cut(struct httpd_request *r);

#endif
