/* A program that keeps the result of pg_backend_pid() takes it for a name of its session. Pure. */
#ifndef TANIST_CORE_PID_CALL_H
#define TANIST_CORE_PID_CALL_H

#include "replication/base/str.h"

#define PID_CALL_NAME "pg_backend_pid"

/* Returns whether a call of that function is only compared with a column "pid", as in
 * `WHERE a.pid <> pg_backend_pid()`. name is the function's name within the text, which need not be
 * whole SQL. An unusual spelling gives false. */
bool pid_call_is_compared(struct slice text, struct slice name);

#endif
