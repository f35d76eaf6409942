#include "httpd.h"

#include <microhttpd.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proxy/core/admission.h"
#include "replication/base/bug.h"
#include "replication/base/list.h"
#include "replication/base/log.h"
#include "replication/base/loop.h"

/* libmicrohttpd has an epoll descriptor of its own, which our loop watches as one descriptor. It calls us back only from MHD_run, and
 * we end connections that take too long ourselves, because its own timeout begins anew with every byte. */

enum { SWEEP_MS = 5000, FINAL_RUNS = 3, HANDLES = 3 };
/* While a TLS handshake waits for its client, libmicrohttpd 0.9.75 always asks to run again at once.
 * libuv 1.44 would then run that timer and nothing else. So after some runs in a row there is a pause. */
enum { RUNS_IN_A_ROW_MAX = 16, PAUSE_MS = 2 };

struct httpd {
    struct MHD_Daemon *daemon;
    struct loop *loop;
    httpd_handler handler;
    void *arg;
    struct list links, waiting; /* connections; requests whose connection is suspended */
    uv_poll_t poll;
    uv_timer_t again, sweep;
    int open_handles;
    /* A connection was closed in the present MHD_run. */
    bool closed_one;
    /* The runs without a pause since the library last had nothing to do. */
    int runs_in_a_row;
    bool stopping;
};

/* One connection. */
struct link {
    struct list_node node;
    struct httpd *httpd;
    int fd;
    usec_t due; /* 0: takes as long as it takes */
};

enum request_state {
    REQUEST_COMING = 1,
    REQUEST_HANDLED,  /* within the handler */
    REQUEST_WAITING,  /* for its answer */
    REQUEST_ANSWERED, /* the answer is to be sent, or under way */
    REQUEST_STREAM,   /* there is more to come */
    REQUEST_LEFT,     /* nobody waits for the answer any more */
};

struct httpd_request {
    struct httpd *httpd;
    struct MHD_Connection *connection;
    struct link *link;
    enum request_state state;
    struct list_node node; /* in `waiting` */
    char *method, *path, *body;
    size_t n_body;
    int refused; /* status of a request that is too long; 0: none */
    struct MHD_Response *response;
    int status;
    /* of a stream */
    char *unsent;
    size_t n_unsent;
    bool broken;
    void (*closed)(void *arg);
    void *closed_arg;
};

static void on_again(uv_timer_t *t);

/* -- The loop --------------------------------------------------------------------------------------------------------- */

static void run(struct httpd *h)
{
    MHD_UNSIGNED_LONG_LONG ms = 0;
    h->closed_one = false;
    MHD_run(h->daemon);
    /* At its limit of connections or descriptors the library stops watching the listening socket.
     * It resumes only at the start of a run, and no event may be left to cause one. Data that it
     * has read already causes no event either. */
    if (!h->closed_one && MHD_get_timeout(h->daemon, &ms) != MHD_YES) {
        h->runs_in_a_row = 0;
        uv_timer_stop(&h->again);
        return;
    }
    if (ms == 0 && h->runs_in_a_row == RUNS_IN_A_ROW_MAX)
        ms = PAUSE_MS;
    else if (ms == 0)
        h->runs_in_a_row++;
    uv_timer_start(&h->again, on_again, ms, 0);
}

static void on_readable(uv_poll_t *p, int status, int events)
{
    (void)status;
    (void)events;
    run(p->data);
}

static void on_again(uv_timer_t *t)
{
    run(t->data);
}

static void on_sweep(uv_timer_t *t)
{
    const struct httpd *h = t->data;
    const usec_t now = clock_now(clock_real());
    LIST_FOR_EACH (n, &h->links) {
        struct link *l = LIST_ENTRY(n, struct link, node);
        if (l->due && l->due < now)
            shutdown(l->fd, SHUT_RDWR); /* the library finds out, and closes it */
    }
}

static void set_due(struct link *l)
{
    l->due = clock_now(clock_real()) + HTTPD_TIMEOUT_S * USEC_PER_SEC;
}

/* Closes the connection that has waited longest for its client, so that idle connections cannot
 * keep health checks out. Streams and requests that await their answer stay. */
static void make_room(const struct httpd *h)
{
    struct link *oldest = NULL;
    LIST_FOR_EACH (n, &h->links) {
        struct link *l = LIST_ENTRY(n, struct link, node);
        if (l->due && (!oldest || l->due < oldest->due))
            oldest = l;
    }
    if (!oldest)
        return;
    shutdown(oldest->fd, SHUT_RDWR);
    oldest->due = 0;
}

/* A few health checks may use the descriptors that are kept for failovers. */
static bool is_crowded(const struct httpd *h, int fd)
{
    enum { LINKS_IN_RESERVE = 8 };
    struct rlimit files;
    if (h->links.count + 1 >= HTTPD_CONNECTIONS_MAX)
        return true;
    return h->links.count >= LINKS_IN_RESERVE && getrlimit(RLIMIT_NOFILE, &files) == 0 &&
           files.rlim_cur != RLIM_INFINITY &&
           fd >= admission_descriptors((int64_t)files.rlim_cur, 0, DESCRIPTORS_OF_CLIENTS);
}

static void on_connection(void *arg, struct MHD_Connection *c, void **context,
                          enum MHD_ConnectionNotificationCode code)
{
    struct httpd *h = arg;
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        const unsigned timeout_ms = HTTPD_TIMEOUT_S * 1000;
        struct link *l = calloc(1, sizeof(*l));
        if (!l)
            return; /* its requests are refused */
        l->httpd = h;
        l->fd = MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        (void)setsockopt(l->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
        set_due(l);
        if (is_crowded(h, l->fd))
            make_room(h);
        list_push_back(&h->links, &l->node);
        *context = l;
        if (h->links.count == 1 && !h->stopping)
            uv_timer_start(&h->sweep, on_sweep, SWEEP_MS, SWEEP_MS);
    } else if (*context) {
        struct link *l = *context;
        list_remove(&h->links, &l->node);
        free(l);
        *context = NULL;
        h->closed_one = true;
        if (list_empty(&h->links) && !h->stopping)
            uv_timer_stop(&h->sweep);
    }
}

/* -- Requests ----------------------------------------------------------------------------------------------------------- */

static void request_free(struct httpd_request *r)
{
    if (r->response)
        MHD_destroy_response(r->response);
    free(r->method);
    free(r->path);
    free(r->body);
    free(r->unsent);
    free(r);
}

static struct httpd_request *request_new(struct httpd *h, struct MHD_Connection *c,
                                         const char *method, const char *path)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(c, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    struct httpd_request *r = calloc(1, sizeof(*r));
    if (!r)
        return NULL;
    r->httpd = h;
    r->connection = c;
    r->link = info->socket_context;
    r->state = REQUEST_COMING;
    r->method = strdup(method);
    r->path = strdup(path);
    r->body = calloc(1, 1);
    if (!r->link || !r->method || !r->path || !r->body) {
        request_free(r);
        return NULL;
    }
    const char *length = httpd_header(r, "Content-Length");
    if (length && strtoull(length, NULL, 10) > HTTPD_BODY_MAX)
        r->refused = MHD_HTTP_CONTENT_TOO_LARGE;
    return r;
}

static void request_body(struct httpd_request *r, const char *p, size_t n)
{
    char *body =
        r->refused || n > HTTPD_BODY_MAX - r->n_body ? NULL : realloc(r->body, r->n_body + n + 1);
    if (!body) {
        r->refused = MHD_HTTP_CONTENT_TOO_LARGE;
        return;
    }
    r->body = body;
    memcpy(body + r->n_body, p, n);
    r->n_body += n;
    body[r->n_body] = '\0';
}

static enum MHD_Result request_suspend(struct httpd_request *r)
{
    list_push_back(&r->httpd->waiting, &r->node);
    MHD_suspend_connection(r->connection);
    return MHD_YES;
}

static void request_resume(struct httpd_request *r)
{
    list_remove(&r->httpd->waiting, &r->node);
    MHD_resume_connection(r->connection);
    /* Not now: we may be within the library. */
    if (!r->httpd->stopping)
        uv_timer_start(&r->httpd->again, on_again, 0, 0);
}

static enum MHD_Result request_queue(struct httpd_request *r)
{
    if (r->state != REQUEST_STREAM)
        set_due(r->link);
    return r->response ? MHD_queue_response(r->connection, (unsigned)r->status, r->response)
                       : MHD_NO;
}

static enum MHD_Result request_handle(struct httpd_request *r)
{
    r->state = REQUEST_HANDLED;
    r->link->due = 0;
    r->httpd->handler(r->httpd->arg, r);
    if (r->state != REQUEST_HANDLED)
        return request_queue(r);
    r->state = REQUEST_WAITING;
    return request_suspend(r);
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *c, const char *url,
                                  const char *method, const char *version, const char *data,
                                  size_t *n_data, void **context)
{
    struct httpd *h = arg;
    struct httpd_request *r = *context;
    (void)version;
    if (h->stopping)
        return MHD_NO;
    if (!r) {
        r = *context = request_new(h, c, method, url);
        if (!r || !r->refused)
            return r ? MHD_YES : MHD_NO;
    } else if (*n_data) {
        request_body(r, data, *n_data);
        *n_data = 0;
        return MHD_YES;
    }
    if (r->state != REQUEST_COMING)
        return request_queue(r);
    if (!r->refused)
        return request_handle(r);
    static const char text[] = "{\"error\": \"the body of the request is too long\"}\n";
    r->state = REQUEST_HANDLED;
    httpd_answer(r, &(struct httpd_answer){.status = r->refused,
                                           .type = "application/json",
                                           .body = text,
                                           .n = sizeof(text) - 1,
                                           .is_static = true});
    return request_queue(r);
}

static void on_completed(void *arg, struct MHD_Connection *c, void **context,
                         enum MHD_RequestTerminationCode code)
{
    struct httpd_request *r = *context;
    (void)arg;
    (void)c;
    (void)code;
    if (!r)
        return;
    *context = NULL;
    set_due(r->link);
    if (r->state == REQUEST_WAITING) { /* only at the end of the server */
        r->state = REQUEST_LEFT;
        return;
    }
    if (r->closed)
        r->closed(r->closed_arg);
    request_free(r);
}

const char *httpd_method(const struct httpd_request *r)
{
    return r->method;
}

const char *httpd_path(const struct httpd_request *r)
{
    return r->path;
}

const char *httpd_header(const struct httpd_request *r, const char *name)
{
    return MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, name);
}

const char *httpd_argument(const struct httpd_request *r, const char *name)
{
    return MHD_lookup_connection_value(r->connection, MHD_GET_ARGUMENT_KIND, name);
}

struct argument_test {
    bool (*test)(void *arg, const char *name, const char *value);
    void *arg;
    bool passed;
};

static enum MHD_Result on_argument(void *arg, enum MHD_ValueKind kind, const char *name,
                                   const char *value)
{
    struct argument_test *t = arg;
    (void)kind;
    t->passed = t->test(t->arg, name, value ? value : "");
    return t->passed ? MHD_YES : MHD_NO;
}

bool httpd_all_arguments(const struct httpd_request *r,
                         bool (*test)(void *arg, const char *name, const char *value), void *arg)
{
    struct argument_test t = {.test = test, .arg = arg, .passed = true};
    (void)MHD_get_connection_values(r->connection, MHD_GET_ARGUMENT_KIND, on_argument, &t);
    return t.passed;
}

const char *httpd_body(const struct httpd_request *r, size_t *n)
{
    *n = r->n_body;
    return r->body;
}

/* -- Answers ------------------------------------------------------------------------------------------------------------ */

/* Nothing here is to be shown within another site, nor guessed to be a script. */
static void add_headers(struct MHD_Response *response, const struct httpd_answer *a)
{
    bool cached = false, policy = false;
    for (int i = 0; i < HTTPD_HEADERS_MAX && a->headers[i].name; i++) {
        MHD_add_response_header(response, a->headers[i].name, a->headers[i].value);
        cached |= strcmp(a->headers[i].name, "Cache-Control") == 0;
        policy |= strcmp(a->headers[i].name, "Content-Security-Policy") == 0;
    }
    if (a->type)
        MHD_add_response_header(response, "Content-Type", a->type);
    if (!cached)
        MHD_add_response_header(response, "Cache-Control", "no-store");
    if (!policy)
        MHD_add_response_header(response, "Content-Security-Policy",
                                "default-src 'none'; frame-ancestors 'none'");
    MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    MHD_add_response_header(response, "Referrer-Policy", "no-referrer");
}

static void request_answered(struct httpd_request *r, enum request_state state)
{
    const bool waited = r->state == REQUEST_WAITING;
    BUG_ON(r->state != REQUEST_HANDLED && !waited);
    r->state = state;
    if (waited)
        request_resume(r);
}

void httpd_answer(struct httpd_request *r, const struct httpd_answer *a)
{
    if (r->state == REQUEST_LEFT) {
        if (!a->is_static)
            free((void *)(uintptr_t)a->body);
        request_free(r);
        return;
    }
    r->status = a->status;
    r->response = MHD_create_response_from_buffer(a->n, (void *)(uintptr_t)a->body,
                                                  a->is_static ? MHD_RESPMEM_PERSISTENT
                                                               : MHD_RESPMEM_MUST_FREE);
    if (r->response)
        add_headers(r->response, a);
    else if (!a->is_static)
        free((void *)(uintptr_t)a->body);
    request_answered(r, REQUEST_ANSWERED);
}

/* -- Streams ------------------------------------------------------------------------------------------------------------ */

static ssize_t on_more(void *arg, uint64_t pos, char *out, size_t cap)
{
    struct httpd_request *r = arg;
    (void)pos;
    if (r->broken || r->httpd->stopping)
        return MHD_CONTENT_READER_END_OF_STREAM;
    if (!r->n_unsent) {
        (void)request_suspend(r);
        return 0;
    }
    const size_t n = r->n_unsent < cap ? r->n_unsent : cap;
    memcpy(out, r->unsent, n);
    memmove(r->unsent, r->unsent + n, r->n_unsent - n);
    r->n_unsent -= n;
    return (ssize_t)n;
}

void httpd_stream(struct httpd_request *r, const char *type, void (*closed)(void *arg), void *arg)
{
    enum { BLOCK = 4096 };
    BUG_ON(r->state == REQUEST_LEFT); /* streams begin within the handler */
    r->status = MHD_HTTP_OK;
    r->closed = closed;
    r->closed_arg = arg;
    r->response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, BLOCK, on_more, r, NULL);
    if (r->response)
        add_headers(r->response, &(struct httpd_answer){.type = type});
    request_answered(r, REQUEST_STREAM);
}

void httpd_cut(struct httpd_request *r)
{
    r->broken = true;
    shutdown(r->link->fd, SHUT_RDWR);
    if (list_linked(&r->node))
        request_resume(r);
}

void httpd_send(struct httpd_request *r, const char *p, size_t n)
{
    char *unsent = r->broken || n > HTTPD_UNSENT_MAX - r->n_unsent
                       ? NULL
                       : realloc(r->unsent, r->n_unsent + n);
    if (!unsent) {
        httpd_cut(r);
        return;
    }
    r->unsent = unsent;
    memcpy(unsent + r->n_unsent, p, n);
    r->n_unsent += n;
    if (list_linked(&r->node))
        request_resume(r);
}

/* -- Life --------------------------------------------------------------------------------------------------------------- */

static void on_library_log(void *arg, const char *fmt, va_list ap) PRINTF_LIKE(2, 0);
static void on_library_log(void *arg, const char *fmt, va_list ap)
{
    char text[256];
    (void)arg;
    if (!log_enabled(LOG_DEBUG))
        return;
    vsnprintf(text, sizeof(text), fmt, ap);
    text[strcspn(text, "\n")] = '\0';
    log_debug("http.library", "%s", text);
}

/* Without a socket (-1) the daemon only shows that it can start. */
static struct MHD_Daemon *daemon_start(struct httpd *h, int fd, const struct httpd_tls *tls)
{
    /* The library's default also allows TLS 1.0 and 1.1. */
    static char versions[] = "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2";
    const struct MHD_OptionItem secure[] = {{MHD_OPTION_HTTPS_MEM_CERT, 0, tls->certificate},
                                            {MHD_OPTION_HTTPS_MEM_KEY, 0, tls->key},
                                            {MHD_OPTION_HTTPS_PRIORITIES, 0, versions},
                                            {MHD_OPTION_END, 0, NULL}};
    const struct MHD_OptionItem plain[] = {{MHD_OPTION_END, 0, NULL}};
    const unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ERROR_LOG |
                           (tls->key ? MHD_USE_TLS : 0) | (fd < 0 ? MHD_USE_NO_LISTEN_SOCKET : 0);
    const struct MHD_OptionItem listening[] = {
        {fd < 0 ? MHD_OPTION_END : MHD_OPTION_LISTEN_SOCKET, fd, NULL}, {MHD_OPTION_END, 0, NULL}};
    return MHD_start_daemon(flags, 0, NULL, NULL, on_request, h, MHD_OPTION_EXTERNAL_LOGGER,
                            on_library_log, NULL, MHD_OPTION_ARRAY, listening, MHD_OPTION_ARRAY,
                            tls->key ? secure : plain, MHD_OPTION_CONNECTION_LIMIT,
                            (unsigned)HTTPD_CONNECTIONS_MAX, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
                            (size_t)HTTPD_HEAD_MAX, MHD_OPTION_NOTIFY_CONNECTION, on_connection, h,
                            MHD_OPTION_NOTIFY_COMPLETED, on_completed, h, MHD_OPTION_END);
}

bool httpd_can_use(const struct httpd_tls *tls)
{
    struct MHD_Daemon *trial = daemon_start(NULL, -1, tls);
    if (!trial)
        return false;
    MHD_stop_daemon(trial);
    return true;
}

int httpd_start(struct loop *loop, const struct httpd_options *o, struct httpd **out, struct err *e)
{
    const int fd = o->fd;
    loop_assert_owner(loop);
    struct httpd *h = calloc(1, sizeof(*h));
    if (!h) {
        close(fd);
        return err_set(e, ERR_NOMEM, "no memory for the HTTP server");
    }
    *h =
        (struct httpd){.loop = loop, .handler = o->handler, .arg = o->arg, .open_handles = HANDLES};
    list_init(&h->links);
    list_init(&h->waiting);
    h->daemon = daemon_start(h, fd, &o->tls);
    if (!h->daemon) {
        close(fd);
        free(h);
        return err_set(e, ERR_IO, "libmicrohttpd does not start");
    }
    const union MHD_DaemonInfo *info = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    BUG_ON(!info || info->epoll_fd < 0);
    BUG_ON(uv_poll_init(&loop->uv, &h->poll, info->epoll_fd) != 0);
    uv_timer_init(&loop->uv, &h->again);
    uv_timer_init(&loop->uv, &h->sweep);
    h->poll.data = h->again.data = h->sweep.data = h;
    uv_poll_start(&h->poll, UV_READABLE, on_readable);
    *out = h;
    return 0;
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct httpd *h = handle->data;
    if (--h->open_handles == 0)
        free(h);
}

void httpd_stop(struct httpd *h)
{
    loop_assert_owner(h->loop);
    for (int i = 0; i < FINAL_RUNS; i++)
        MHD_run(h->daemon);
    h->stopping = true;
    /* The library must not be stopped while connections are suspended. */
    while (!list_empty(&h->waiting))
        request_resume(LIST_ENTRY(list_first(&h->waiting), struct httpd_request, node));
    /* Its descriptor is closed with it. */
    uv_poll_stop(&h->poll);
    uv_close((uv_handle_t *)&h->poll, on_handle_closed);
    uv_close((uv_handle_t *)&h->again, on_handle_closed);
    uv_close((uv_handle_t *)&h->sweep, on_handle_closed);
    MHD_stop_daemon(h->daemon);
}
