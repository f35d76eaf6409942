#include "actions_pg_private.h"

#include "replication/base/str.h"

/* FX_STATEMENT: one statement of the caller's, repeated until it gives a row. */
enum actions_verdict actions_statement_step(struct actions_run *r, const struct pgresult *prev)
{
    if (!prev)
        return str_copy(r->sql, sizeof(r->sql), r->what.statement) ? STEP_SQL : STEP_FAIL;
    if (pgresult_rows(prev) == 0)
        return STEP_WAIT;
    const char *text = pgresult_text(prev, 0, 0);
    (void)str_copy(r->what.answer, ACTION_ANSWER_MAX, text ? text : "");
    return STEP_DONE;
}
