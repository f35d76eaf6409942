/* The console: what database `tanist` answers. Runs on the manager's thread; owner: the proxy.
 *
 * A command is parsed (console_parse.h), its rights are checked, and it runs as a call: a heap object that lives until its
 * answer was handed over. Many calls answer at once; those that gather from workers or command the manager answer later. */
#ifndef TANIST_PROXY_ADMIN_CONSOLE_H
#define TANIST_PROXY_ADMIN_CONSOLE_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "proxy/wire/errresp.h"
#include "answer.h"
#include "console_parse.h"
#include "daemon_ops.h"

struct console;
struct proxy;
struct strbuf;
struct table;

/* An answer as it is, for whoever does not speak PostgreSQL's protocol. Lent during the call. */
struct console_result {
    const struct errresp *err; /* NULL: it succeeded */
    const struct table *table; /* NULL: there are no rows */
    /* The members and nodes whose part the rows lack, as in other_members.h; may be NULL. */
    const char *silent;
};

/* Texts are copied by console_run. */
struct console_req {
    const char *sql;
    /* Instead of text: the id and arguments of a command. Its own sql is not used: a statement to explain is in sql above. */
    const struct console_parsed *parsed;
    const char *user;
    const char *database;
    uint64_t client; /* its serial */
    bool admin;      /* may change things */
    bool stats;      /* may look */
    /* Another member asks for this one's part of an answer, and may ask for nothing else. */
    bool for_member;
    enum answer_form form;
    void *arg;
    /* Once, on the manager's thread, perhaps before console_run returns. Takes the bytes (free). bytes is NULL without memory: then the connection must be closed. */
    void (*done)(void *arg, uint8_t *bytes, size_t n);
    /* Instead of done, and just like it: form has no meaning then. */
    void (*result)(void *arg, const struct console_result *r);
};

/* Lends p and daemon until console_free. NULL without memory. */
struct console *console_new(struct proxy *p, const struct daemon_ops *daemon) MUST_CHECK;
void console_free(struct console *c); /* no call may be under way */

/* What the console needs of HTTP. */
struct console_hooks {
    /* Appends the link to the dashboard, and advice on its use, which may be empty. */
    int (*link)(struct proxy *p, struct strbuf *link, struct strbuf *advice, struct err *e);
    /* Returns this member's part of the charts (owned), or NULL without memory. */
    struct table *(*history_rows)(struct proxy *p);
};
/* Borrows the hooks for good. HTTP calls this once, before any command runs. */
void console_set_hooks(struct console *c, const struct console_hooks *hooks);

void console_run(struct console *c, const struct console_req *req);

#endif
