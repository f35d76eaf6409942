#include "console_call.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"

struct console_call *console_call_new(struct console *c, const struct console_req *req)
{
    size_t sql = strlen(req->sql) + 1, user = strlen(req->user) + 1,
           database = strlen(req->database) + 1;
    struct console_call *call = calloc(1, sizeof *call + sql + user + database);
    if (!call)
        return NULL;
    char *text = (char *)(call + 1);
    call->console = c;
    call->proxy = c->proxy;
    call->req = *req;
    call->req.sql = memcpy(text, req->sql, sql);
    call->req.user = memcpy(text + sql, req->user, user);
    call->req.database = memcpy(text + sql + user, req->database, database);
    if (req->parsed) {
        call->parsed = *req->parsed;
        call->parsed.sql = call->req.sql;
    }
    c->calls++;
    return call;
}

void console_call_note_silent(struct console_call *call, const char *who)
{
    const size_t n = strlen(call->silent);
    snprintf(call->silent + n, sizeof(call->silent) - n, "%s%s", n && *who ? ", " : "", who);
}

/* The one place where a call ends. */
static void console_end(struct console_call *call)
{
    BUG_ON(call->console->calls == 0);
    call->console->calls--;
    free(call);
}

static void console_finish(struct console_call *call, uint8_t *bytes, size_t n)
{
    void (*done)(void *, uint8_t *, size_t) = call->req.done;
    void *arg = call->req.arg;
    console_end(call);
    done(arg, bytes, bytes ? n : 0);
}

/* False: the asker wants bytes. */
static bool console_hand_over(struct console_call *call, const struct errresp *err,
                              const struct table *t)
{
    if (!call->req.result)
        return false;
    /* The texts of err may belong to the call. */
    const char *silent = *call->silent ? call->silent : NULL;
    call->req.result(call->req.arg,
                     &(struct console_result){.err = err, .table = t, .silent = silent});
    console_end(call);
    return true;
}

void console_answer_rows(struct console_call *call, struct table *t, const char *tag)
{
    if (!t) {
        console_answer_error(call, ERRRESP_OUT_OF_MEMORY, "out of memory", NULL);
        return;
    }
    size_t n = 0;
    if (!console_hand_over(call, NULL, t)) {
        uint8_t *bytes = answer_partial_table(t, call->silent, tag, call->req.form, &n);
        console_finish(call, bytes, n);
    }
    table_free(t);
}

void console_answer_report(struct console_call *call, struct table *t)
{
    if (!t) {
        console_answer_error(call, ERRRESP_OUT_OF_MEMORY, "out of memory", NULL);
        return;
    }
    size_t n = 0;
    if (!console_hand_over(call, NULL, t)) {
        uint8_t *bytes = answer_report(t, call->command->words, call->req.form, &n);
        console_finish(call, bytes, n);
    }
    table_free(t);
}

void console_answer_tag(struct console_call *call, const char *tag)
{
    size_t n = 0;
    if (console_hand_over(call, NULL, NULL))
        return;
    uint8_t *bytes = answer_tag(tag, call->req.form, &n);
    console_finish(call, bytes, n);
}

void console_answer_errresp(struct console_call *call, struct errresp err)
{
    size_t n = 0;
    err.severity = ERRRESP_SEV_ERROR;
    if (console_hand_over(call, &err, NULL))
        return;
    uint8_t *bytes = answer_error(&err, call->req.form, &n);
    console_finish(call, bytes, n);
}

void console_answer_error(struct console_call *call, enum errresp_code code, const char *message,
                          const char *hint)
{
    console_answer_errresp(call, (struct errresp){.code = code, .message = message, .hint = hint});
}
