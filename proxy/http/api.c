#include <stdlib.h>
#include <string.h>

#include "proxy/context/proxy.h"
#include "command.h"
#include "http_private.h"
#include "stream.h"

/* /api/v1: the console's commands. GET shows what SHOW shows; POST runs the others, with their arguments as JSON. */

static void api_call(const struct exchange *x, const struct console_parsed *parsed, const char *sql)
{
    const struct console_req req = {.sql = sql,
                                    .parsed = parsed,
                                    .user = "http",
                                    .database = "tanist",
                                    .admin = x->right >= RIGHT_CHANGE,
                                    .stats = x->right >= RIGHT_READ,
                                    .arg = x->r,
                                    .result = reply_console};
    console_run(x->proxy->console, &req);
}

static void api_unknown(const struct exchange *x)
{
    reply_error(x->r, &(struct reply_error){.status = 404,
                                            .error = "there is no such path",
                                            .hint = "GET /api/v1 lists what there is."});
}

bool api_wants_all_members(const struct exchange *x)
{
    return slice_eq(slice_of(httpd_argument(x->r, "members")), "all");
}

void api_show(const struct exchange *x)
{
    const struct console_parsed parsed = {.id = command_find(x->rest, true),
                                          .all_members = api_wants_all_members(x)};
    if (parsed.id == CONSOLE_EMPTY)
        api_unknown(x);
    else if (parsed.all_members && console_command(parsed.id)->args != CONSOLE_ARGS_ALL)
        reply_error(x->r, &(struct reply_error){.status = 400,
                                                .error = "this table does not take members=all",
                                                .hint = "GET /api/v1/help lists those that do.",
                                                .code = ERRRESP_INVALID_PARAMETER_VALUE});
    else
        api_call(x, &parsed, "");
}

void api_run(const struct exchange *x)
{
    const enum console_id id = command_find(x->rest, false);
    struct console_parsed parsed;
    struct err e = {0};
    size_t n;
    if (id == CONSOLE_EMPTY) {
        api_unknown(x);
        return;
    }
    if (x->right < (console_command(id)->access == CONSOLE_CHANGE ? RIGHT_CHANGE : RIGHT_READ)) {
        routes_need_token(x);
        return;
    }
    const char *body = httpd_body(x->r, &n);
    char *sql = malloc(COMMAND_SQL_MAX);
    if (!sql)
        reply_error(x->r, &(struct reply_error){.status = 503, .error = "out of memory"});
    else if (command_read(id, body, n, &parsed, sql, &e) != 0)
        reply_error(x->r, &(struct reply_error){.status = 400,
                                                .error = e.text,
                                                .hint = "GET /api/v1 lists the arguments.",
                                                .code = ERRRESP_INVALID_PARAMETER_VALUE});
    else
        api_call(x, &parsed, sql);
    free(sql);
}

void api_stream(const struct exchange *x)
{
    if (strcmp(httpd_method(x->r), "HEAD") == 0)
        reply_text(x->r, 200, "text/event-stream", &(struct outbuf){0});
    else
        streams_open(x->streams, x);
}

static void api_list_arguments(struct outbuf *b, enum console_id id)
{
    bool required;
    const char *name;
    outbuf_adds(b, ", \"arguments\": [");
    for (int i = 0; (name = command_argument(id, i, &required)) != NULL; i++) {
        outbuf_addf(b, "%s{\"name\": ", i ? ", " : "");
        outbuf_add_json(b, name);
        outbuf_addf(b, ", \"required\": %s}", required ? "true" : "false");
    }
    outbuf_adds(b, "]");
}

void api_list(const struct exchange *x)
{
    struct outbuf b = {0};
    outbuf_adds(&b, "[\n");
    routes_list(&b);
    for (enum console_id id = CONSOLE_EMPTY + 1; id < CONSOLE_ID_NR; id++) {
        char path[COMMAND_PATH_MAX];
        const bool run = command_is_run(id);
        if (!run && !command_is_shown(id))
            continue;
        command_path(id, path);
        outbuf_addf(&b, ",\n{\"path\": \"/api/v1/%s\", \"method\": \"%s\", \"description\": ", path,
                    run ? "POST" : "GET");
        outbuf_add_json(&b, console_command(id)->doc);
        outbuf_addf(&b, ", \"changes\": %s",
                    console_command(id)->access == CONSOLE_CHANGE ? "true" : "false");
        api_list_arguments(&b, id);
        outbuf_adds(&b, "}");
    }
    outbuf_adds(&b, "\n]\n");
    reply_text(x->r, 200, NULL, &b);
}
