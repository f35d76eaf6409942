#include "actions_pg_private.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/core/conninfo.h"
#include "replication/core/sslmode.h"

/* The old primary of a switchover. With demote = sql it is asked, in SQL, to restart itself as a replica of the candidate. */

/* It has most likely never been a replica: how one logs in to the new primary is what the candidate knows. It follows nobody yet: if
 * the promotion is not seen and another node is promoted, both begin the same timeline, and a replica of the first would be taken
 * for one of the second. */
static enum actions_verdict learn(struct actions_run *r, const struct pgresult *prev)
{
    const struct conninfo_place to = {.host = ACTIONS_NOWHERE,
                                      .port = 1,
                                      .user = r->what.user,
                                      .application_name = r->what.application_name};
    const char *theirs = pgresult_rows(prev) == 1 ? pgresult_text(prev, 0, 0) : NULL;
    if (!theirs || !*theirs) {
        err_set(&r->err, ERR_SERVER, "primary_conninfo of %s cannot be read", r->what.to.name);
        return STEP_FAIL;
    }
    if (conninfo_repoint(theirs, &to, r->kept, sizeof(r->kept), &r->err) != 0)
        return STEP_FAIL;
    return STEP_MOVE;
}

static enum actions_verdict alter(struct actions_run *r, const char *setting, const char *value)
{
    struct strbuf b;
    strbuf_init(&b, r->sql, sizeof(r->sql));
    strbuf_addf(&b, "ALTER SYSTEM SET %s = ", setting);
    strbuf_add_sql_literal(&b, value);
    return b.truncated ? STEP_FAIL : STEP_SQL;
}

/* The node takes the candidate's login, but keeps its own TLS if that is stricter. */
static enum actions_verdict alter_login(struct actions_run *r, const struct pgresult *prev)
{
    char raised[sizeof(r->kept)];
    const char *own = pgresult_rows(prev) == 1 ? pgresult_text(prev, 0, 0) : NULL;
    const struct protection mine = sslmode_protection(own), theirs = sslmode_protection(r->kept);
    if (mine.mode < SSLMODE_REQUIRE || mine.mode < theirs.mode || !sslmode_is_weaker(theirs, mine))
        return alter(r, "primary_conninfo", r->kept);
    const enum actions_verdict v =
        conninfo_with_tls(r->kept, own, raised, sizeof(raised), &r->err) == 0
            ? alter(r, "primary_conninfo", raised)
            : STEP_FAIL;
    explicit_bzero(raised, sizeof(raised));
    return v;
}

static void assign(struct strbuf *b, const char *name, const char *value)
{
    strbuf_addf(b, "%s='", name);
    for (; *value; value++)
        if (*value == '\'')
            strbuf_adds(b, "'\\''");
        else
            strbuf_addc(b, *value);
    strbuf_adds(b, "'; ");
}

/* A standby would remove the WAL that the shutdown could not archive. The server needs no segment before that of its last
 * checkpoint, so these are moved, which takes neither time nor space. $0 has the programs, and $1 the data. */
static const char KEEP_UNARCHIVED[] =
    "\"$0/pg_ctl\" stop -s -w -t 3600 -m fast -D \"$1\"; (export LC_ALL=C; "
    "redo=$(\"$0/pg_controldata\" \"$1\" | sed -n \"s/.*REDO WAL file: *//p\"); "
    "cd \"$1/pg_wal/archive_status\" && for r in *.ready; do f=${r%.ready}; "
    "test -f \"../$f\" || continue; mkdir -p ../unarchived; how=cp; "
    "test ${#f} = 24 && test \"$f\" \\< \"$redo\" && how=mv; "
    "$how \"../$f\" ../unarchived/ && sync \"../unarchived/$f\" ../unarchived .. || exit; "
    "if test $how = mv; then rm \"$r\"; else mv \"$r\" \"$f.done\"; fi; "
    "echo \"tanist: $f is not archived, and is kept in pg_wal/unarchived\"; done) || exit; ";

/* Stops the server, and after $2 hundredths of a second ends its walsenders except for the pids in $3 (actions_consumers.c). Only
 * children of the stopping postmaster are signaled. */
static const char END_CONSUMERS[] =
    "now() { read -r t x </proc/uptime && t=${t%.*}${t#*.}; }; now && due=$((t + $2)) && "
    "read -r pm <\"$1/postmaster.pid\" && kill -INT $pm && while sleep 0.1; now && "
    "test -f \"$1/postmaster.pid\" && kill -0 $pm && test $t -lt $((due + 6000)); do "
    "test $t -lt $due || for p in $(grep -ls \"^PPid:.$pm\\$\" /proc/[0-9]*/status | cut -d/ -f3); "
    "do case \" $3 \" in *\" $p \"*) continue;; esac; "
    "grep -qsa \" walsender \" /proc/$p/cmdline && kill $p; done; done; ";

/* pg_ctl must outlive the server that starts it, so it leaves the server's process group, to which signals go. What it and
 * the next postmaster have to say goes where the server's messages went. standby.signal comes first: whoever starts the
 * server from then on starts a replica. Source: signal_child in postmaster.c. */
int actions_demote_sql(const struct actions_restart *how, char *out, size_t cap)
{
    static const char script[] =
        "cat >/dev/null; command -v setsid >/dev/null && test -x \"$bin/pg_ctl\" && "
        ": >\"$data/standby.signal\" && "
        "{ setsid sh -c \"$consumers$first\"'exec \"$0/pg_ctl\" restart -s -w -t 3600 -m fast -D "
        "\"$1\"' "
        "\"$bin\" \"$data\" \"$hundredths\" \"$physical\" </dev/null >&2 & }";
    char program[SQL_MAX], hundredths[24];
    struct strbuf b;
    strbuf_init(&b, program, sizeof(program));
    snprintf(hundredths, sizeof(hundredths), "%lld",
             (long long)(how->consumer_wait / (10 * USEC_PER_MS)));
    assign(&b, "bin", how->bindir);
    assign(&b, "data", how->datadir);
    assign(&b, "first", how->archives ? KEEP_UNARCHIVED : "");
    assign(&b, "consumers", how->consumer_wait ? END_CONSUMERS : "");
    assign(&b, "hundredths", hundredths);
    assign(&b, "physical", how->consumer_wait ? how->physical : "");
    strbuf_adds(&b, script);
    if (b.truncated)
        return ERR_LIMIT;
    strbuf_init(&b, out, cap);
    strbuf_adds(&b, "COPY (SELECT 1) TO PROGRAM ");
    strbuf_add_sql_literal(&b, program);
    return b.truncated ? ERR_LIMIT : 0;
}

static enum actions_verdict restart(struct actions_run *r, const struct pgresult *prev)
{
    const char *bin = pgresult_rows(prev) == 1 ? pgresult_text(prev, 0, 0) : NULL;
    const char *data = bin ? pgresult_text(prev, 0, 1) : NULL;
    const char *mode = data ? pgresult_text(prev, 0, 2) : NULL;
    const struct actions_restart how = {.bindir = bin,
                                        .datadir = data,
                                        .archives = mode && strcmp(mode, "on") == 0,
                                        .consumer_wait = r->consumers.wait,
                                        .physical = r->consumers.physical};
    if (!mode || actions_demote_sql(&how, r->sql, sizeof(r->sql)) != 0) {
        err_set(&r->err, ERR_SERVER, "where %s has its programs and its data cannot be read",
                r->what.node.name);
        return STEP_FAIL;
    }
    return STEP_LAST;
}

enum actions_verdict actions_demote_step(struct actions_run *r, const struct pgresult *prev)
{
    /* With the target of an earlier restore, the restarted server would promote itself or stop replaying. */
    if (r->at == 2) {
        const enum actions_verdict v = actions_clear_target(r, prev);
        if (v != STEP_DONE)
            return v;
    }
    /* The wait for consumers must come before the fence is removed from the configuration files. */
    if (r->at == 3) {
        const enum actions_verdict v = actions_await_consumers(r, prev);
        if (v != STEP_DONE)
            return v;
    }
    switch (r->at++) {
    case 0: /* at the candidate */
        str_copy(r->sql, sizeof(r->sql), ACTIONS_READ_CONNINFO);
        return STEP_SQL;
    case 1:
        return learn(r, prev);
    case 2: /* at the old primary */
        return actions_step_quiet(r);
    case 3:
        str_copy(r->sql, sizeof(r->sql), ACTIONS_READ_CONNINFO);
        return STEP_SQL;
    case 4:
        return alter_login(r, prev);
    case 5: /* its slot is made when it is pointed at the new primary for good */
        return alter(r, "primary_slot_name", "");
    case 6:
        str_copy(r->sql, sizeof(r->sql), "ALTER SYSTEM RESET default_transaction_read_only");
        return STEP_SQL;
    case 7:
        str_copy(r->sql, sizeof(r->sql),
                 "SELECT setting, pg_catalog.current_setting('data_directory'), "
                 "pg_catalog.current_setting('archive_mode') "
                 "FROM pg_catalog.pg_config WHERE name = 'BINDIR'");
        return STEP_SQL;
    case 8:
        return restart(r, prev);
    default:
        return STEP_DONE;
    }
}
