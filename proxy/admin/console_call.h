/* One running command of the console, for the files that implement commands. Each console_answer
 * function hands over the answer and frees the call, so exactly one of them runs. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_CONSOLE_CALL_H
#define TANIST_PROXY_ADMIN_CONSOLE_CALL_H

#include "replication/conf/repl_conf.h"
#include "averages.h"
#include "console.h"
#include "other_members.h"

struct console {
    struct proxy *proxy;
    const struct daemon_ops *daemon;
    const struct console_hooks *hooks;
    /* The number of calls without an answer. */
    uint32_t calls;
    struct averages averages;
    /* The ROLL that runs for each cluster, or NULL. */
    struct console_call *rolls[REPL_CLUSTERS_MAX];
};

struct console_call {
    struct console *console;
    struct proxy *proxy;
    /* Its texts belong to the call. */
    struct console_req req;
    struct console_parsed parsed;
    const struct console_command *command;
    /* The settings that RELOAD has left at their old value. */
    char needs_restart[256];
    /* While other members are asked: the rows so far, which are owned, and who has not answered. */
    struct table *rows;
    char silent[SILENT_TEXT_MAX];
    /* Why another member has not carried out an order. */
    struct err refusal;
};

/* Returns a call with copies of the request's texts, or NULL without memory. */
struct console_call *console_call_new(struct console *c, const struct console_req *req) MUST_CHECK;

/* Adds to call->silent, for a warning beside the rows. `who` may be empty. */
void console_call_note_silent(struct console_call *call, const char *who);

/* Answers with rows. Takes t; NULL gives the error "out of memory". */
void console_answer_rows(struct console_call *call, struct table *t, const char *tag);
/* Answers in the same way with a report (answer.h) and the command's tag. */
void console_answer_report(struct console_call *call, struct table *t);
/* Answers with a command tag and no rows. NULL answers an empty query. */
void console_answer_tag(struct console_call *call, const char *tag);
/* Answers with an error. The hint may be NULL. */
void console_answer_error(struct console_call *call, enum errresp_code code, const char *message,
                          const char *hint);
/* Answers with all fields of err, at severity ERROR. */
void console_answer_errresp(struct console_call *call, struct errresp err);

#endif
