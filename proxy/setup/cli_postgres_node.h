/* One node for `tanist postgres`: a superuser's session, which also runs programs there. The session
 * stays open from the plan to the end, so a change that refuses new logins can be undone. Main thread. */
#ifndef TANIST_PROXY_CLI_POSTGRES_NODE_H
#define TANIST_PROXY_CLI_POSTGRES_NODE_H

#include "replication/base/err.h"
#include "replication/conf/repl_conf.h"

struct strbuf;
struct table;

struct cli_postgres_node {
    const struct repl_conf *repl;
    struct node_conf conf;
    int timeout_s;
    /* Both are owned. The facts are the row of postgres_facts.sql. */
    struct cli_conn *conn;
    struct table *facts;
};

/* Logs in. ERR_REFUSED: the role is no superuser. Close the node after an error too. */
int cli_postgres_node_open(struct cli_postgres_node *n, struct err *e) MUST_CHECK;
void cli_postgres_node_close(struct cli_postgres_node *n);

/* The others need an open node. This one returns borrowed, and "" for NULL. */
const char *cli_postgres_node_fact(const struct cli_postgres_node *n, const char *column);
/* Returns true if that fact is true. */
bool cli_postgres_node_is(const struct cli_postgres_node *n, const char *column);
/* As cli_conn_query_with(). Without `out`, the rows are dropped. */
int cli_postgres_node_query(const struct cli_postgres_node *n, const char *sql, const char *param,
                            struct table **out, struct err *e) MUST_CHECK;
/* Runs a query that returns no row, or the text of an ERR_REFUSED. */
int cli_postgres_node_check(const struct cli_postgres_node *n, const char *sql, struct err *e)
    MUST_CHECK;
/* Calls a function of postgres_node.sh; NULL ends the words. What it prints is appended to `out`, which
 * may be NULL, or is the text of an ERR_REFUSED. */
int cli_postgres_node_run(const struct cli_postgres_node *n, const char *const *words,
                          struct strbuf *out, struct err *e) MUST_CHECK;
/* Reloads the server. Each later login meets the new configuration. */
int cli_postgres_node_reload(const struct cli_postgres_node *n, struct err *e) MUST_CHECK;
/* Logs in anew as tanist does. */
int cli_postgres_node_try_login(const struct cli_postgres_node *n, bool replication, struct err *e)
    MUST_CHECK;
/* Lets the replica n log in to another node, as it would to stream from there. */
int cli_postgres_node_try_stream(const struct cli_postgres_node *n, const struct node_conf *source,
                                 struct err *e) MUST_CHECK;

#endif
