#include "crashed_read.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/context/worker.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "server_lost.h"

enum { ID_SIZE = 17, IDS_MAX = 16 };

static const char *node_name(const struct client *c, int node)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    BUG_ON(node < 0);
    return t && node < t->n_nodes ? t->nodes[node].name : "?";
}

/* Returns the text that a message runs or prepares; for any other message, an empty slice. */
static struct slice text_of(struct client *c, const struct frame *f, const uint8_t *body)
{
    struct slice sql;
    struct msg_parse parse;
    struct msg_bind bind;
    if (f->type == MSG_F_QUERY && decode_string(body, f->body_len, &sql) >= 0)
        return sql;
    if (f->type == MSG_F_PARSE && decode_parse(body, f->body_len, &parse) >= 0)
        return parse.sql;
    if (f->type != MSG_F_BIND || decode_bind(body, f->body_len, f->body_len, &bind) < 0)
        return (struct slice){0};
    const struct pstmt *p = session_statement(&c->session, bind.statement);
    return p ? (struct slice){p->sql, p->sql_len} : (struct slice){0};
}

static void add_id(char ids[IDS_MAX * ID_SIZE], uint64_t id)
{
    char text[ID_SIZE];
    const size_t n = strlen(ids);
    snprintf(text, sizeof(text), "%016llx", (unsigned long long)id);
    if (!strstr(ids, text) && n + ID_SIZE < (size_t)IDS_MAX * ID_SIZE)
        snprintf(ids + n, ID_SIZE + 1, "%s%s", n ? "," : "", text);
}

/* The server buffers the answers of a pipeline, so any of its statements may have caused the crash.
 * All of them are logged. */
void crashed_read_log(struct client *c)
{
    const struct inbuf *kept = &client_request(c)->retained;
    const struct statement *last = statements_get(&c->w->costs, c->batch->cost);
    char ids[IDS_MAX * ID_SIZE] = "";
    struct frame f = {0};
    for (size_t at = 0; at < kept->n; at += f.total) {
        if (frame_next(kept->p + at, kept->n - at, FRAME_FRONTEND, &f) != FRAME_OK ||
            f.total > kept->n - at)
            break;
        const struct slice sql = text_of(c, &f, kept->p + at + FRAME_HEADER);
        if (sql.n > 0)
            add_id(ids, statements_id(sql, params_syntax(c->session.reported)));
    }
    if (last)
        add_id(ids, last->id);
    LOG_AT(LOG_ERROR, "statement.crashed",
           LOG_KV({"client", c->id.peer}, {"user", c->id.user}, {"database", c->id.database},
                  {"id", ids}),
           "nodes %s and %s both crashed while they ran a read; it does not run again",
           node_name(c, c->failed.crashes.before.node - 1),
           node_name(c, c->failed.crashes.last.node - 1));
}

void crashed_read_say(struct client *c)
{
    client_say_error(c, ERRRESP_INTERNAL_ERROR, "two servers crashed while they ran this statement",
                     "Find the cause in the servers' logs before you repeat the statement: it may "
                     "crash the next server too.");
}

bool crashed_read_awaits(struct client *c)
{
    BUG_ON(c->session.server != NULL);
    if (LIKELY(!crashes_are_unproven(&c->failed.crashes)))
        return false;
    client_wait(c, WAIT_CRASH, QUEUE_OTHER);
    return true;
}

void crashed_read_check(struct client *c)
{
    struct wait *w = &c->session.lease.wait;
    BUG_ON(w->reason != WAIT_CRASH);
    crashes_observe(&c->failed.crashes, worker_topo(c->w, c->group->cluster));
    if (crashes_are_unproven(&c->failed.crashes) && worker_now() - w->since < CRASHES_AWAITED)
        return;
    wait_end(w);
    client_on_server_lost(c, false, "the connection was lost");
}
