#include "etcd_http.h"

#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/list.h"
#include "etcd_name.h"

struct etcd_http {
    uv_loop_t *loop;
    uv_timer_t timer;
    /* For the first call that waits for addresses, and for the close after the last call. */
    uv_timer_t name_timer;
    bool retired;
    int n_names;
    struct etcd_name names[ETCD_HOSTS_MAX];
    CURLM *multi; /* NULL: closed */
    struct etcd_http_files files;
    struct list calls;
    int handles;
    void (*done)(void *arg);
    void *done_arg;
};

/* One of libcurl's sockets. */
struct socket_watch {
    uv_poll_t poll;
    struct etcd_http *http;
    curl_socket_t fd;
};

struct etcd_call {
    struct list_node node;
    struct etcd_http *http;
    struct etcd_post post;
    CURL *easy;
    struct curl_slist *headers, *addresses;
    /* NULL: the URL has a numeric address. */
    struct etcd_name *name;
    long port;
    /* Until when it waits for addresses, in ms of the loop; 0: libcurl has it. */
    uint64_t wait_until;
    size_t body_size, body_sent;
    char *in; /* what came, of which the first in_used bytes were handed over */
    size_t in_size, in_used, in_cap;
    bool too_long;
    char why[CURL_ERROR_SIZE];
};

/* ---- Ends and callbacks: never inside a call of libcurl, because they may make or cancel requests ----------------------- */

static void call_free(struct etcd_call *c)
{
    curl_easy_cleanup(c->easy);
    curl_slist_free_all(c->headers);
    curl_slist_free_all(c->addresses);
    free(c->post.body);
    free(c->in);
    free(c);
}

static void on_last_call_ended(uv_timer_t *t)
{
    struct etcd_http *h = t->data;
    etcd_http_close(h, h->done, h->done_arg);
}

static void close_if_retired(struct etcd_http *h)
{
    if (h->retired && list_empty(&h->calls))
        uv_timer_start(&h->name_timer, on_last_call_ended, 0, 0);
}

static void call_unlink(struct etcd_call *c)
{
    list_remove(&c->http->calls, &c->node);
    if (!c->wait_until)
        (void)curl_multi_remove_handle(c->http->multi, c->easy);
    close_if_retired(c->http);
}

void etcd_http_cancel(struct etcd_call *c)
{
    call_unlink(c);
    call_free(c);
}

/* A call with a whole line that nobody has seen yet. */
static struct etcd_call *next_line(struct etcd_http *h, const char **line, size_t *n)
{
    LIST_FOR_EACH (at, &h->calls) {
        struct etcd_call *c = LIST_ENTRY(at, struct etcd_call, node);
        const size_t left = c->in_size - c->in_used;
        const char *end = c->post.on_line && left ? memchr(c->in + c->in_used, '\n', left) : NULL;
        if (!end)
            continue;
        *line = c->in + c->in_used;
        *n = (size_t)(end - *line);
        c->in_used += *n + 1;
        return c;
    }
    return NULL;
}

static void call_end(struct etcd_call *c, CURLcode rc)
{
    long status = 0, os_errno = 0;
    (void)curl_easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &status);
    (void)curl_easy_getinfo(c->easy, CURLINFO_OS_ERRNO, &os_errno);
    const struct etcd_http_end end = {.whole = rc == CURLE_OK,
                                      .refused =
                                          rc == CURLE_COULDNT_CONNECT && os_errno == ECONNREFUSED,
                                      .status = status,
                                      .sent = c->body_sent > 0,
                                      .text = c->in ? c->in : "",
                                      .n = c->in_size,
                                      .why = c->too_long ? "the answer is too long"
                                             : c->why[0] ? c->why
                                                         : curl_easy_strerror(rc)};
    if (c->name && rc != CURLE_OK)
        c->name->suspect = true;
    call_unlink(c);
    c->post.on_end(c->post.arg, &end);
    call_free(c);
}

static void deliver(struct etcd_http *h)
{
    const char *line;
    size_t n;
    int left;
    struct etcd_call *c;
    while (h->multi && (c = next_line(h, &line, &n)) != NULL)
        c->post.on_line(c->post.arg, line, n);
    for (CURLMsg *m; h->multi && (m = curl_multi_info_read(h->multi, &left)) != NULL;) {
        if (m->msg != CURLMSG_DONE)
            continue;
        const CURLcode rc = m->data.result;
        char *private = NULL;
        BUG_ON(curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &private) != CURLE_OK);
        call_end((struct etcd_call *)(void *)private, rc);
    }
}

/* ---- libcurl on the loop ------------------------------------------------------------------------------------------- */

static void on_handle_closed(void *http)
{
    struct etcd_http *h = http;
    if (--h->handles > 0)
        return;
    void (*done)(void *) = h->done;
    void *arg = h->done_arg;
    free(h);
    done(arg);
}

static void on_watch_closed(uv_handle_t *handle)
{
    struct socket_watch *w = handle->data;
    struct etcd_http *h = w->http;
    free(w);
    on_handle_closed(h);
}

static void on_timer_closed(uv_handle_t *handle)
{
    on_handle_closed(handle->data);
}

static void act(struct etcd_http *h, curl_socket_t fd, int events)
{
    int running;
    (void)curl_multi_socket_action(h->multi, fd, events, &running);
    deliver(h);
}

static void on_timer(uv_timer_t *t)
{
    act(t->data, CURL_SOCKET_TIMEOUT, 0);
}

static void on_socket(uv_poll_t *poll, int status, int events)
{
    const struct socket_watch *w = poll->data;
    act(w->http, w->fd,
        status < 0 ? CURL_CSELECT_ERR
                   : (events & UV_READABLE ? CURL_CSELECT_IN : 0) |
                         (events & UV_WRITABLE ? CURL_CSELECT_OUT : 0));
}

static int want_timer(CURLM *multi, long ms, void *arg)
{
    (void)multi;
    struct etcd_http *h = arg;
    if (ms < 0)
        uv_timer_stop(&h->timer);
    else
        uv_timer_start(&h->timer, on_timer, (uint64_t)ms, 0);
    return 0;
}

static struct socket_watch *watch_new(struct etcd_http *h, curl_socket_t fd)
{
    struct socket_watch *w = calloc(1, sizeof(*w));
    BUG_ON(!w);
    w->http = h;
    w->fd = fd;
    w->poll.data = w;
    BUG_ON(uv_poll_init_socket(h->loop, &w->poll, fd) != 0);
    h->handles++;
    (void)curl_multi_assign(h->multi, fd, w);
    return w;
}

static int want_socket(CURL *easy, curl_socket_t fd, int what, void *arg, void *known)
{
    (void)easy;
    struct etcd_http *h = arg;
    struct socket_watch *w = known;
    if (what == CURL_POLL_REMOVE) {
        if (w) {
            (void)uv_poll_stop(&w->poll);
            uv_close((uv_handle_t *)&w->poll, on_watch_closed);
            (void)curl_multi_assign(h->multi, fd, NULL);
        }
        return 0;
    }
    if (!w)
        w = watch_new(h, fd);
    BUG_ON(uv_poll_start(&w->poll,
                         (what & CURL_POLL_IN ? UV_READABLE : 0) |
                             (what & CURL_POLL_OUT ? UV_WRITABLE : 0),
                         on_socket) != 0);
    return 0;
}

/* ---- Requests ------------------------------------------------------------------------------------------------------ */

/* libcurl repeats a request by itself when a kept connection ends without an answer, although the server may have got it. It cannot with
 * a body that comes from a function and cannot be rewound. */
static size_t on_body(char *to, size_t size, size_t n, void *arg)
{
    struct etcd_call *c = arg;
    const size_t left = c->body_size - c->body_sent, room = size * n;
    const size_t take = left < room ? left : room;
    memcpy(to, c->post.body + c->body_sent, take);
    c->body_sent += take;
    return take;
}

/* Returning less than what came ends the request. */
static size_t on_answer(char *from, size_t size, size_t n, void *arg)
{
    struct etcd_call *c = arg;
    const size_t came = size * n;
    if (c->in_used) {
        memmove(c->in, c->in + c->in_used, c->in_size - c->in_used);
        c->in_size -= c->in_used;
        c->in_used = 0;
    }
    if (c->in_size + came > ETCD_ANSWER_MAX) {
        c->too_long = true;
        return 0;
    }
    if (c->in_size + came > c->in_cap) {
        c->in_cap = (c->in_size + came) * 2;
        char *larger = realloc(c->in, c->in_cap);
        BUG_ON(!larger);
        c->in = larger;
    }
    memcpy(c->in + c->in_size, from, came);
    c->in_size += came;
    return came;
}

static void add_header(struct etcd_call *c, const char *line)
{
    struct curl_slist *longer = curl_slist_append(c->headers, line);
    BUG_ON(!longer);
    c->headers = longer;
}

#define SET(option, value) BUG_ON(curl_easy_setopt(c->easy, option, value) != CURLE_OK)

static void set_headers(struct etcd_call *c, const struct etcd_post *p)
{
    add_header(c, "Content-Type: application/json");
    add_header(c, "Expect:");
    /* A member that lost the others would keep a watch open in silence. */
    if (p->on_line)
        add_header(c, "Grpc-Metadata-hasleader: true");
    if (p->token[0]) {
        /* A JSON Web Token is as long as its key. */
        char *line = NULL;
        BUG_ON(asprintf(&line, "Authorization: %s", p->token) < 0);
        add_header(c, line);
        explicit_bzero(line, strlen(line));
        free(line);
    }
    SET(CURLOPT_HTTPHEADER, c->headers);
}

static void set_transport(struct etcd_call *c, const struct etcd_post *p)
{
    const struct etcd_http_files *files = &c->http->files;
    SET(CURLOPT_NOSIGNAL, 1L);
    SET(CURLOPT_PROXY, ""); /* whatever the environment says */
    SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(CURLOPT_CONNECTTIMEOUT_MS, (long)(p->connect_ms ? p->connect_ms : ETCD_CONNECT_MS));
    if (p->timeout_ms) {
        SET(CURLOPT_TIMEOUT_MS, (long)p->timeout_ms);
    } else {
        SET(CURLOPT_LOW_SPEED_LIMIT, 1L);
        SET(CURLOPT_LOW_SPEED_TIME, (long)ETCD_SILENCE_S);
    }
    if (files->ca[0]) {
        SET(CURLOPT_CAINFO, files->ca);
        /* The system's folder would count beside the file. A libcurl that has none refuses this. */
        (void)curl_easy_setopt(c->easy, CURLOPT_CAPATH, (const char *)NULL);
    }
    if (files->cert[0])
        SET(CURLOPT_SSLCERT, files->cert);
    if (files->key[0])
        SET(CURLOPT_SSLKEY, files->key);
}

/* ---- Host names ---------------------------------------------------------------------------------------------------- */

static void call_begin(struct etcd_call *c)
{
    if (c->name) {
        char *entry = NULL;
        BUG_ON(asprintf(&entry, "%s:%ld:%s", c->name->host, c->port, c->name->addresses) < 0);
        c->addresses = curl_slist_append(NULL, entry);
        BUG_ON(!c->addresses);
        free(entry);
        SET(CURLOPT_RESOLVE, c->addresses);
    }
    c->wait_until = 0;
    BUG_ON(curl_multi_add_handle(c->http->multi, c->easy) != CURLM_OK);
}

static void on_name_known(void *arg)
{
    struct etcd_http *h = arg;
    LIST_FOR_EACH (at, &h->calls) {
        struct etcd_call *c = LIST_ENTRY(at, struct etcd_call, node);
        if (c->wait_until && c->name->addresses[0])
            call_begin(c);
    }
}

static struct etcd_call *first_waiting(struct etcd_http *h)
{
    LIST_FOR_EACH (at, &h->calls) {
        struct etcd_call *c = LIST_ENTRY(at, struct etcd_call, node);
        if (c->wait_until)
            return c;
    }
    return NULL;
}

/* Ends one call at a time, because its callback may start or cancel others. */
static void on_name_timer(uv_timer_t *t)
{
    struct etcd_http *h = t->data;
    struct etcd_call *c = first_waiting(h);
    const uint64_t now = uv_now(h->loop);
    if (!c)
        return;
    uv_timer_start(t, on_name_timer, c->wait_until > now ? c->wait_until - now : 0, 0);
    if (c->wait_until > now)
        return;
    snprintf(c->why, sizeof(c->why), "cannot resolve the host name: %s", c->name->error);
    call_end(c, CURLE_COULDNT_RESOLVE_HOST);
}

static struct etcd_name *find_name(struct etcd_http *h, const char *host)
{
    for (int i = 0; i < h->n_names; i++)
        if (strcmp(h->names[i].host, host) == 0)
            return &h->names[i];
    BUG_ON(h->n_names == ETCD_HOSTS_MAX);
    struct etcd_name *n = &h->names[h->n_names++];
    etcd_name_init(n, h->loop, host, on_name_known, h);
    h->handles++;
    return n;
}

/* Returns the port, unless the host is an IPv6 address. */
static long split_url(const char *url, char host[ETCD_HOST_MAX])
{
    const char *start = strstr(url, "://");
    BUG_ON(!start);
    start += strlen("://");
    const size_t n = strcspn(start, ":");
    BUG_ON(n >= ETCD_HOST_MAX || !start[n]);
    snprintf(host, ETCD_HOST_MAX, "%.*s", (int)n, start);
    return strtol(start + n + 1, NULL, 10);
}

void etcd_http_keep_addresses(struct etcd_http *h, const struct etcd_http *old, const char *url)
{
    char host[ETCD_HOST_MAX];
    (void)split_url(url, host);
    for (const struct etcd_name *n = old->names; n < old->names + old->n_names; n++)
        if (strcmp(n->host, host) == 0)
            memcpy(find_name(h, host)->addresses, n->addresses, sizeof(n->addresses));
}

static void set_name(struct etcd_call *c, const char *url)
{
    char host[ETCD_HOST_MAX];
    unsigned char ipv4[4];
    c->port = split_url(url, host);
    if (host[0] == '[' || uv_inet_pton(AF_INET, host, ipv4) == 0)
        return;
    c->name = find_name(c->http, host);
    etcd_name_refresh(c->name);
}

struct etcd_call *etcd_http_post(struct etcd_http *h, const struct etcd_post *p)
{
    struct etcd_call *c = calloc(1, sizeof(*c));
    BUG_ON(!c);
    BUG_ON(h->retired);
    c->http = h;
    c->post = *p;
    c->post.url = c->post.token = NULL; /* libcurl has copies */
    c->body_size = p->body ? strlen(p->body) : 0;
    c->easy = curl_easy_init();
    BUG_ON(!c->easy);
    SET(CURLOPT_URL, p->url);
    SET(CURLOPT_PRIVATE, c);
    SET(CURLOPT_ERRORBUFFER, c->why);
    SET(CURLOPT_POST, 1L);
    SET(CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)c->body_size);
    SET(CURLOPT_HTTPGET, p->body ? 0L : 1L);
    SET(CURLOPT_READFUNCTION, on_body);
    SET(CURLOPT_READDATA, c);
    SET(CURLOPT_WRITEFUNCTION, on_answer);
    SET(CURLOPT_WRITEDATA, c);
    set_headers(c, p);
    set_transport(c, p);
    list_push_back(&h->calls, &c->node);
    set_name(c, p->url);
    if (!c->name || c->name->addresses[0]) {
        call_begin(c);
    } else {
        c->wait_until = uv_now(h->loop) + ETCD_CONNECT_MS;
        uv_timer_start(&h->name_timer, on_name_timer, 0, 0);
    }
    return c;
}

/* ---- Life ---------------------------------------------------------------------------------------------------------- */

struct etcd_http *etcd_http_new(uv_loop_t *loop, const struct etcd_http_files *files, struct err *e)
{
    struct etcd_http *h = calloc(1, sizeof(*h));
    if (!h || curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK ||
        !(h->multi = curl_multi_init())) {
        free(h);
        err_set(e, ERR_NOMEM, "libcurl does not start");
        return NULL;
    }
    h->loop = loop;
    h->files = *files;
    list_init(&h->calls);
    BUG_ON(uv_timer_init(loop, &h->timer) != 0);
    BUG_ON(uv_timer_init(loop, &h->name_timer) != 0);
    h->timer.data = h->name_timer.data = h;
    h->handles = 2;
    (void)curl_multi_setopt(h->multi, CURLMOPT_SOCKETFUNCTION, want_socket);
    (void)curl_multi_setopt(h->multi, CURLMOPT_SOCKETDATA, h);
    (void)curl_multi_setopt(h->multi, CURLMOPT_TIMERFUNCTION, want_timer);
    (void)curl_multi_setopt(h->multi, CURLMOPT_TIMERDATA, h);
    return h;
}

void etcd_http_retire(struct etcd_http *h, void (*done)(void *arg), void *arg)
{
    h->retired = true;
    h->done = done;
    h->done_arg = arg;
    close_if_retired(h);
}

void etcd_http_close(struct etcd_http *h, void (*done)(void *arg), void *arg)
{
    LIST_FOR_EACH (at, &h->calls) {
        etcd_http_cancel(LIST_ENTRY(at, struct etcd_call, node));
    }
    (void)curl_multi_cleanup(h->multi);
    h->multi = NULL;
    curl_global_cleanup();
    h->done = done;
    h->done_arg = arg;
    uv_close((uv_handle_t *)&h->timer, on_timer_closed);
    uv_close((uv_handle_t *)&h->name_timer, on_timer_closed);
    for (int i = 0; i < h->n_names; i++)
        etcd_name_close(&h->names[i], on_handle_closed);
}
