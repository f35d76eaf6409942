#include "other_members.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/map.h"
#include "replication/base/table.h"
#include "replication/service/status.h"
#include "proxy/client/request/members.h"
#include "proxy/context/proxy.h"
#include "console_call.h"

static bool is_here(const struct table *members, int row)
{
    return strcmp(table_text(members, row, "here"), "t") == 0;
}

void other_members_own_name(const struct proxy *p, char *out, size_t cap)
{
    struct table *members = status_members(p->manager);
    out[0] = '\0';
    for (int row = 0; members && row < table_n_rows(members); row++)
        if (is_here(members, row))
            (void)str_copy(out, cap, table_text(members, row, "member"));
    table_free(members);
}

bool other_members_know(const struct proxy *p, const char *name)
{
    struct table *members = status_members(p->manager);
    bool found = false;
    for (int row = 0; members && row < table_n_rows(members); row++)
        found |= strcmp(table_text(members, row, "member"), name) == 0;
    table_free(members);
    return found;
}

/* ---- Asking ---- */

struct asking {
    struct other_members_question q;
    /* The rows of SHOW MEMBERS when the question was sent; may be NULL. */
    struct table *members;
    /* The names of those that have replied, or that are listed as silent. */
    struct map *settled;
};

/* Returns false if the name was settled before. */
static bool settle(struct asking *a, const char *name)
{
    return map_get(a->settled, name, strlen(name)) == MAP_ABSENT &&
           map_put(&a->settled, name, strlen(name), 0);
}

static void on_reply(void *arg, const char *member, const struct table *rows)
{
    struct asking *a = arg;
    (void)settle(a, member);
    a->q.on_rows(a->q.arg, member, rows);
}

static void on_replies_done(void *arg)
{
    struct asking *a = arg;
    char silent[SILENT_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, silent, sizeof(silent));
    for (int row = 0; a->members && row < table_n_rows(a->members); row++) {
        const char *name = table_text(a->members, row, "member");
        const bool expected = a->q.member
                                  ? strcmp(a->q.member, name) == 0
                                  : strcmp(table_text(a->members, row, "state"), "left") != 0;
        if (expected && !is_here(a->members, row) && settle(a, name))
            strbuf_addf(&b, "%smember %s", b.n ? ", " : "", name);
    }
    a->q.done(a->q.arg, silent);
    table_free(a->members);
    map_free(&a->settled);
    free(a);
}

void other_members_ask(struct proxy *p, const struct other_members_question *q)
{
    struct asking *a = malloc(sizeof(*a));
    BUG_ON(!a);
    *a = (struct asking){.q = *q, .members = status_members(p->manager)};
    members_ask(p->members, p->manager,
                &(struct members_question){.text = q->text,
                                           .member = q->member,
                                           .on_reply = on_reply,
                                           .done = on_replies_done,
                                           .arg = a});
}

/* ---- Answering ---- */

struct answering {
    void (*done)(void *arg, const struct table *reply);
    void *arg;
};

static void on_result(void *arg, const struct console_result *r)
{
    static const char *const columns[] = {"refused", "error"};
    struct answering *a = arg;
    struct table *outcome = r->table ? NULL : table_new(columns, (int)ARRAY_LEN(columns));
    if (outcome && r->err) {
        table_cell_bool(outcome, true);
        table_cell(outcome, r->err->message);
    }
    a->done(a->arg, r->table ? r->table : outcome);
    table_free(outcome);
    free(a);
}

void other_members_answer(struct proxy *p, const char *question,
                          void (*done)(void *arg, const struct table *reply), void *arg)
{
    if (p->stopping) {
        done(arg, NULL);
        return;
    }
    if (strcmp(question, OTHER_MEMBERS_HISTORY) == 0) {
        struct table *history = p->console->hooks->history_rows(p);
        done(arg, history);
        table_free(history);
        return;
    }
    struct answering *a = malloc(sizeof(*a));
    BUG_ON(!a);
    *a = (struct answering){.done = done, .arg = arg};
    console_run(p->console, &(struct console_req){.sql = question,
                                                  .user = "another member",
                                                  .database = "tanist",
                                                  .for_member = true,
                                                  .arg = a,
                                                  .result = on_result});
}
