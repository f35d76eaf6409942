/* Commands of the console by HTTP: their paths and the arguments that they take as JSON, from the console's own table. Arguments are
 * values and never become text of a command. Not pure (jansson allocates); one thread at a time. */
#ifndef TANIST_PROXY_HTTP_COMMAND_H
#define TANIST_PROXY_HTTP_COMMAND_H

#include <stddef.h>

#include "replication/base/err.h"
#include "proxy/admin/console_parse.h"

enum { COMMAND_PATH_MAX = 64, COMMAND_SQL_MAX = 64 * 1024 };

/* SHOW commands are read with GET, all others run with POST. Anything else of the console is not for HTTP. */
bool command_is_shown(enum console_id id);
bool command_is_run(enum console_id id);

/* "SHOW STATS_TOTALS" -> "stats_totals", "EXPLAIN ROUTE" -> "explain-route". */
void command_path(enum console_id id, char out[COMMAND_PATH_MAX]);
/* CONSOLE_EMPTY: there is none of that name. */
enum console_id command_find(const char *path, bool shown);

/* The i-th argument that a command takes, NULL behind the last. */
const char *command_argument(enum console_id id, int i, bool *required);

/* body: a JSON object with the arguments, or nothing. The statement of explain-route goes to sql. ERR_INVALID says what is wrong. */
int command_read(enum console_id id, const char *body, size_t n, struct console_parsed *out,
                 char sql[COMMAND_SQL_MAX], struct err *e) MUST_CHECK;

#endif
