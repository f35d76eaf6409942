#include <stdlib.h>

#include "proxy/admin/table_json.h"
#include "http_private.h"

/* How answers are written: rows and errors as JSON. */

static void reply_with(struct httpd_request *r, struct httpd_answer a, struct outbuf *b)
{
    if (b->failed) {
        outbuf_fini(b);
        reply_error(r, &(struct reply_error){.status = 503, .error = "out of memory"});
        return;
    }
    /* The server takes the text. */
    a.body = b->p;
    a.n = b->n;
    httpd_answer(r, &a);
    *b = (struct outbuf){0};
}

void reply_text(struct httpd_request *r, int status, const char *type, struct outbuf *b)
{
    reply_with(r, (struct httpd_answer){.status = status, .type = type ? type : "application/json"},
               b);
}

void reply_partial(struct httpd_request *r, const char *silent, struct outbuf *b)
{
    reply_with(
        r,
        (struct httpd_answer){.status = 200,
                              .type = "application/json",
                              .headers = {{silent && *silent ? "Tanist-Silent" : NULL, silent}}},
        b);
}

void reply_error(struct httpd_request *r, const struct reply_error *e)
{
    struct outbuf b = {0};
    outbuf_adds(&b, "{\"error\": ");
    outbuf_add_json(&b, e->error);
    outbuf_adds(&b, ", \"hint\": ");
    outbuf_add_json(&b, e->hint);
    outbuf_adds(&b, ", \"sqlstate\": ");
    outbuf_add_json(&b, e->code ? errresp_sqlstate(e->code) : NULL);
    outbuf_adds(&b, "}\n");
    struct httpd_answer a = {
        .status = e->status, .type = "application/json", .body = b.p, .n = b.n};
    if (e->status == 401) {
        a.headers[0].name = "WWW-Authenticate";
        a.headers[0].value = "Bearer realm=\"tanist\"";
    }
    if (b.failed) {
        outbuf_fini(&b);
        a.body = "";
        a.n = 0;
        a.is_static = true;
    }
    httpd_answer(r, &a);
}

void reply_row(struct outbuf *b, const struct table *t, int row)
{
    char *object = table_json_row(t, row);
    b->failed |= !object;
    if (object)
        outbuf_adds(b, object);
    free(object);
}

void reply_rows(struct outbuf *b, const struct table *t)
{
    outbuf_adds(b, "[");
    for (int row = 0; t && row < table_n_rows(t); row++) {
        outbuf_adds(b, row ? ",\n" : "\n");
        reply_row(b, t, row);
    }
    outbuf_adds(b, "\n]\n");
}

static int reply_status(enum errresp_code code)
{
    switch ((int)code) {
    case ERRRESP_INVALID_PARAMETER_VALUE:
    case ERRRESP_SYNTAX_ERROR:
        return 400;
    case ERRRESP_INSUFFICIENT_PRIVILEGE:
        return 403;
    case ERRRESP_UNDEFINED_OBJECT:
        return 404;
    case ERRRESP_NOT_IN_PREREQUISITE_STATE:
    case ERRRESP_CONFIG_FILE_ERROR:
        return 409;
    case ERRRESP_OUT_OF_MEMORY:
    case ERRRESP_ADMIN_SHUTDOWN:
    case ERRRESP_CANNOT_CONNECT_NOW:
        return 503;
    case ERRRESP_QUERY_CANCELED:
        return 504;
    default:
        return 500;
    }
}

void reply_console(void *request, const struct console_result *result)
{
    const struct errresp *err = result->err;
    struct outbuf b = {0};
    if (err) {
        /* A detail is what was tried, which only the person who asked can judge. */
        reply_error(request, &(struct reply_error){.status = reply_status(err->code),
                                                   .error = err->message,
                                                   .hint = err->hint ? err->hint : err->detail,
                                                   .code = err->code});
        return;
    }
    reply_rows(&b, result->table);
    reply_partial(request, result->silent, &b);
}
