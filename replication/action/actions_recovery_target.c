#include "actions_pg_private.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* Takes the recovery target out of a server's files (core/decide/recovery_target.h). */

static const struct {
    const char *name, *normal;
    /* The setting does nothing without one of the others. */
    bool harmless;
} SETTINGS[] = {
    {"recovery_target", "", false},
    {"recovery_target_lsn", "", false},
    {"recovery_target_name", "", false},
    {"recovery_target_time", "", false},
    {"recovery_target_xid", "", false},
    {"recovery_target_timeline", "latest", false},
    {"recovery_target_action", "pause", true},
    {"recovery_target_inclusive", "on", true},
};
enum { N_SETTINGS = ARRAY_LEN(SETTINGS) };
static_assert((int)N_SETTINGS < (int)ACTIONS_TARGET_PLAN_MAX, "a letter for each setting");

/* The server answers with a letter for each setting. RESET is preferred, because a value in postgresql.auto.conf would hide
 * what the next restore writes into postgresql.conf. */
enum { LEAVE = '-', RESET = 'r', OVERRIDE = 'o', ON_COMMAND_LINE = 'c' };

/* The files also show what waits for a restart. */
static const char BY_FILES[] =
    "(SELECT CASE WHEN coalesce((pg_catalog.array_agg(f.setting ORDER BY f.seqno DESC))[1],"
    " normal) = normal THEN '-' WHEN pg_catalog.bool_or(f.setting <> normal"
    " AND f.sourcefile !~ 'postgresql[.]auto[.]conf$') THEN 'o' ELSE 'r' END"
    " FROM pg_catalog.pg_file_settings f WHERE pg_catalog.lower(f.name) = s.name)";
static const char BY_VALUES[] = "CASE WHEN s.setting = normal THEN '-' ELSE 'o' END";

static void ask_plan(struct actions_run *r, const char *letter)
{
    struct strbuf b;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    strbuf_addf(&b,
                "SELECT pg_catalog.string_agg(CASE WHEN s.source = 'command line' AND s.setting <>"
                " normal THEN 'c' ELSE %s END, '' ORDER BY i) FROM (VALUES ",
                letter);
    for (int i = 0; i < N_SETTINGS; i++)
        strbuf_addf(&b, "%s(%d, '%s', '%s')", i ? ", " : "", i, SETTINGS[i].name,
                    SETTINGS[i].normal);
    strbuf_adds(&b, ") v(i, name, normal) JOIN pg_catalog.pg_settings s USING (name)");
    BUG_ON(b.truncated);
}

static bool take_plan(struct actions_run *r, const struct pgresult *res)
{
    const char *letters = pgresult_rows(res) == 1 ? pgresult_text(res, 0, 0) : NULL;
    if (!letters || strlen(letters) != N_SETTINGS) {
        err_set(&r->err, ERR_SERVER, "the recovery_target settings cannot be read");
        return false;
    }
    for (int i = 0; i < N_SETTINGS; i++) {
        if (letters[i] == ON_COMMAND_LINE && !SETTINGS[i].harmless) {
            err_set(&r->err, ERR_SERVER, "%s is on the server's command line: start %s without it",
                    SETTINGS[i].name, r->what.node.name);
            return false;
        }
    }
    return str_copy(r->target_plan, sizeof(r->target_plan), letters);
}

static enum actions_verdict next_change(struct actions_run *r)
{
    for (int i = 0; i < N_SETTINGS; i++) {
        const char letter = r->target_plan[i];
        r->target_plan[i] = LEAVE;
        if (letter == RESET)
            snprintf(r->sql, sizeof(r->sql), "ALTER SYSTEM RESET %s", SETTINGS[i].name);
        else if (letter == OVERRIDE && !SETTINGS[i].harmless)
            snprintf(r->sql, sizeof(r->sql), "ALTER SYSTEM SET %s = '%s'", SETTINGS[i].name,
                     SETTINGS[i].normal);
        else
            continue;
        return SETTINGS[i].harmless ? STEP_OPTIONAL : STEP_SQL;
    }
    return STEP_DONE;
}

enum actions_verdict actions_clear_target(struct actions_run *r, const struct pgresult *prev)
{
    if (r->target_plan[0])
        return next_change(r);
    if (r->target_queries++ == 0) {
        ask_plan(r, BY_FILES);
        return STEP_OPTIONAL;
    }
    /* The role may not read the files. */
    if (!prev) {
        ask_plan(r, BY_VALUES);
        return STEP_SQL;
    }
    return take_plan(r, prev) ? next_change(r) : STEP_FAIL;
}

/* The reload makes the server report that a restart is pending. */
enum actions_verdict actions_clear_target_step(struct actions_run *r, const struct pgresult *prev)
{
    if (r->at > 0)
        return STEP_DONE;
    const enum actions_verdict v = actions_clear_target(r, prev);
    if (v != STEP_DONE)
        return v;
    r->at++;
    str_copy(r->sql, sizeof(r->sql), "SELECT pg_catalog.pg_reload_conf()");
    return STEP_SQL;
}
