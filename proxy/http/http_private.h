/* Between the files of this folder: one request with its rights, and how it is answered. Manager's thread. */
#ifndef TANIST_PROXY_HTTP_PRIVATE_H
#define TANIST_PROXY_HTTP_PRIVATE_H

#include "replication/base/clock.h"
#include "proxy/admin/console.h"
#include "httpd.h"
#include "outbuf.h"
#include "token.h"

struct history;
struct page;
struct proxy;
struct streams;

/* What a request may do. Each right includes those above it. */
enum right {
    RIGHT_CHECK = 0, /* get the status of health checks */
    RIGHT_MONITOR,   /* get their bodies and metrics, which name no statement, table or client */
    RIGHT_READ,
    RIGHT_CHANGE,
};

/* Lent during the handler; only r stays until the answer. */
struct exchange {
    struct proxy *proxy;
    const struct tokens *tokens;
    struct streams *streams;
    const struct history *traffic;
    struct pulse *pulse;
    struct httpd_request *r;
    const char *rest; /* of the path, behind that of the route */
    enum token_verdict token;
    enum right right;
};

/* Whether the workers have answered. */
struct pulse {
    int open;     /* unanswered pings */
    usec_t since; /* the first of them, or the last answer */
};
enum { PULSE_MAX_US = 5000000 };

/* Sets the rights and the rest of the path in x, then runs its route or refuses it. */
void routes_run(struct exchange *x);
/* JSON objects, as api_list has them. */
void routes_list(struct outbuf *b);
/* Answers that the request lacks the token, or has one that can only read. */
void routes_need_token(const struct exchange *x);

/* ---- reply.c ---- */

struct reply_error {
    int status;
    const char *error, *hint;
    enum errresp_code code; /* ERRRESP_NONE: there is no SQLSTATE */
};

/* Takes the text of b. Type NULL: JSON. */
void reply_text(struct httpd_request *r, int status, const char *type, struct outbuf *b);
void reply_error(struct httpd_request *r, const struct reply_error *e);
/* An array with an object for each row. */
void reply_rows(struct outbuf *b, const struct table *t);
void reply_row(struct outbuf *b, const struct table *t, int row);
/* For console_req.result, with the request as arg. */
void reply_console(void *request, const struct console_result *result);

/* ---- Handlers ---- */

void api_list(const struct exchange *x);
void api_show(const struct exchange *x);
void api_run(const struct exchange *x);
void api_stream(const struct exchange *x);
void health_live(const struct exchange *x);
void health_ready(const struct exchange *x);
void health_check(const struct exchange *x);
void health_node(const struct exchange *x);
void health_cluster(const struct exchange *x);
void metrics_show(const struct exchange *x);
/* Returns true if the URL has members=all. */
bool api_wants_all_members(const struct exchange *x);
/* Sends b as JSON, and names those that have not answered in a header. `silent` may be NULL. */
void reply_partial(struct httpd_request *r, const char *silent, struct outbuf *b);
void history_show(const struct exchange *x);
void page_or_check(const struct exchange *x);
void page_show(const struct exchange *x, const struct page *p);

#endif
