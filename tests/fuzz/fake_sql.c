#include "fake_sql.h"

#include <stdio.h>
#include <strings.h>

#include "replication/base/attrs.h"
#include "proxy/core/session/look.h"
#include "proxy/core/session/txlimits.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "fake_answers.h"

enum { OUT_MAX = 512, STATEMENTS_MAX = 32, LARGE_ROWS = 8, LARGE_ROW = 80 * 1024 };

/* Eight bytes, so that it also serves as a binary transaction id. */
#define VALUE "12345678"

static struct fake_fault fault;

/* ---- Texts and names ---- */

static bool contains(struct slice s, const char *text)
{
    return memmem(s.p, s.n, text, strlen(text)) != NULL;
}

static struct slice next_word(struct slice *s)
{
    static const char separators[] = " \n='\"(";
    while (s->n > 0 && strchr(separators, *s->p))
        *s = (struct slice){s->p + 1, s->n - 1};
    struct slice word = {s->p, 0};
    while (word.n < s->n && !strchr(separators, s->p[word.n]))
        word.n++;
    *s = (struct slice){s->p + word.n, s->n - word.n};
    return word;
}

static int names_find(const struct fake_names *t, struct slice name)
{
    for (int i = 0; i < t->n; i++)
        if (slice_ieq(name, t->all[i].name))
            return i;
    return -1;
}

static void names_set(struct fake_names *t, struct slice name, struct slice text)
{
    int i = names_find(t, name);
    if (i < 0 && t->n == FAKE_NAMES_MAX)
        return;
    i = i < 0 ? t->n++ : i;
    snprintf(t->all[i].name, FAKE_NAME_MAX, "%.*s", (int)name.n, name.p);
    snprintf(t->all[i].text, FAKE_TEXT_MAX, "%.*s", (int)text.n, text.p);
}

static void names_remove(struct fake_names *t, struct slice name)
{
    const int i = names_find(t, name);
    if (i >= 0 && i < --t->n)
        t->all[i] = t->all[t->n];
}

/* ---- Messages ---- */

static void say(struct fake_backend *b, uint8_t type, const char *body, size_t n)
{
    peer_add_message(&b->peer, type, (struct slice){body, n});
}

static void say_report(struct fake_backend *b, uint8_t type, const char *severity,
                       const char *sqlstate)
{
    char body[OUT_MAX];
    const int n = snprintf(body, sizeof(body), "S%s%cV%s%cC%s%cMas planned%cR%s%c", severity, 0,
                           severity, 0, sqlstate, 0, 0, type == 'N' ? "SyncRepWaitForLSN" : "f", 0);
    say(b, type, body, (size_t)n + 1);
}

void fake_sql_fatal(struct fake_backend *b, const char *sqlstate)
{
    say_report(b, 'E', "FATAL", sqlstate);
    b->mode = FAKE_ENDING;
}

static void say_error(struct fake_backend *b, const char *sqlstate)
{
    say_report(b, 'E', "ERROR", sqlstate);
    b->tx = b->tx == 'I' ? 'I' : 'E';
    b->mode = FAKE_SKIPPING;
}

static void say_ready(struct fake_backend *b)
{
    if (b->mode != FAKE_READY && b->mode != FAKE_SKIPPING)
        return;
    b->mode = FAKE_READY;
    if (b->tx == 'I')
        b->portals.n = 0;
    say(b, 'Z', (const char *)&b->tx, 1);
}

/* `second` is NULL in a row of one column. */
static void say_row(struct fake_backend *b, const char *first, const char *second)
{
    uint8_t out[OUT_MAX];
    struct writer w = writer_of(out, sizeof(out));
    encode_data_row(&w, (struct slice[]){slice_of(first), slice_of(second)}, second ? 2 : 1);
    peer_add_written(&b->peer, &w);
}

void fake_sql_plan(const struct fake_fault *f)
{
    fault = *f;
}

static bool strikes(enum fake_fault_kind kind, struct slice sql)
{
    if (fault.kind != kind || !contains(sql, fault.text))
        return false;
    fault.kind = FAULT_NONE;
    return true;
}

/* ---- Statements ---- */

static bool returns_rows(struct slice sql)
{
    const struct slice word = next_word(&sql);
    return slice_ieq(word, "select") || slice_ieq(word, "with") || slice_ieq(word, "show") ||
           slice_ieq(word, "fetch") || slice_eq(word, "IDENTIFY_SYSTEM");
}

static void say_columns(struct fake_backend *b, struct slice sql)
{
    uint8_t out[OUT_MAX];
    struct writer w = writer_of(out, sizeof(out));
    encode_row_description(&w, (const char *[]){strikes(FAULT_SHAPE, sql) ? "d" : "c"}, 1);
    peer_add_written(&b->peer, &w);
}

static void say_state(struct fake_backend *b, struct slice sql)
{
    for (int i = 0; i < b->state.n; i++) {
        const char *name = b->state.all[i].name;
        const bool statement = slice_starts(slice_of(name), LOOK_STATEMENT);
        if (contains(sql, statement ? LOOK_STATEMENT : name) ||
            (name[0] != '?' && contains(sql, "pg_settings")))
            say_row(b, name, b->state.all[i].text);
    }
}

static void say_rows(struct fake_backend *b, struct slice sql)
{
    static const char *const levels[] = {"read committed", "repeatable read", "serializable"};
    static uint8_t large[LARGE_ROW] = {0, 1};
    put_be32(large + 2, LARGE_ROW - 6);
    if (strikes(FAULT_LARGE, sql))
        for (int i = 0; i < LARGE_ROWS; i++)
            say(b, 'D', (const char *)large, sizeof(large));
    else if (contains(sql, "pg_postmaster_start_time"))
        say_row(b, FAKE_SERVER, NULL);
    else if (contains(sql, TXLIMITS_SQL))
        say_row(b, "default_transaction_isolation",
                levels[fake_answers.role_version % ARRAY_LEN(levels)]);
    else if (contains(sql, "IDENTIFY_SYSTEM"))
        say_row(b, FAKE_SYSTEM, "1");
    else if (contains(sql, "pg_logical_emit_message"))
        say_row(b, "committed", NULL);
    else if (contains(sql, "current_setting(n") || contains(sql, "SELECT '?"))
        say_state(b, sql);
    else
        say_row(b, VALUE, NULL);
}

static void run_set(struct fake_backend *b, struct slice rest)
{
    char report[2 * FAKE_NAME_MAX];
    const struct slice name = next_word(&rest);
    struct slice value = next_word(&rest);
    if (slice_ieq(name, "local") || slice_ieq(name, "transaction"))
        return;
    value = slice_ieq(value, "to") ? next_word(&rest) : value;
    names_set(&b->state, name, value);
    if (!slice_ieq(name, "timezone") && !slice_ieq(name, "application_name") &&
        !slice_ieq(name, "standard_conforming_strings") && !slice_ieq(name, "client_encoding"))
        return;
    const int n = snprintf(report, sizeof(report), "%.*s%c%.*s", (int)name.n, name.p, 0,
                           (int)(value.n < FAKE_NAME_MAX ? value.n : 0), value.p);
    say(b, 'S', report, (size_t)n + 1);
}

static void change_state(struct fake_backend *b, struct slice sql)
{
    static const struct {
        const char *text, *row;
    } objects[] = {{"temp ", "?temp"}, {"advisory_lock", "?locks"}, {"with hold", "?cursor"}};
    char statement[FAKE_NAME_MAX];
    struct slice rest = sql;
    const struct slice word = next_word(&rest);
    if (slice_ieq(word, "set")) {
        run_set(b, rest);
        return;
    }
    const struct slice name = next_word(&rest);
    snprintf(statement, sizeof(statement), LOOK_STATEMENT "%.*s", (int)name.n, name.p);
    if (name.n == 0)
        return;
    if (slice_ieq(word, "reset"))
        names_remove(&b->state, name);
    else if (slice_ieq(word, "listen"))
        names_set(&b->state, slice_of("?listen"), name);
    else if (slice_ieq(word, "unlisten"))
        names_remove(&b->state, slice_of("?listen"));
    else if (slice_ieq(word, "prepare"))
        names_set(&b->state, slice_of(statement), sql);
    else if (slice_ieq(word, "deallocate"))
        names_remove(&b->state, slice_of(statement));
    else if (slice_ieq(word, "discard"))
        b->state.n = b->statements.n = 0;
    for (size_t i = 0; i < ARRAY_LEN(objects); i++)
        if (contains(sql, objects[i].text))
            names_set(&b->state, slice_of(objects[i].row), slice_of(""));
}

/* Returns the command tag, or NULL if the statement does not control the transaction. */
static const char *run_transaction(struct fake_backend *b, struct slice sql)
{
    const struct slice word = next_word(&sql), second = next_word(&sql);
    const bool commits = slice_ieq(word, "commit") || slice_ieq(word, "end");
    const char *tag = commits && b->tx != 'E' ? "COMMIT" : "ROLLBACK";
    if (commits || slice_ieq(word, "rollback") || slice_ieq(word, "abort")) {
        b->tx = b->tx != 'I' && (slice_ieq(second, "to") || slice_ieq(second, "and")) ? 'T' : 'I';
        return tag;
    }
    if (b->tx == 'E' || !(slice_ieq(word, "begin") || slice_ieq(word, "start")))
        return NULL;
    b->tx = 'T';
    return "BEGIN";
}

static const char *tag_of(struct slice sql)
{
    static const char *const tags[] = {"INSERT 0 1", "UPDATE 1",    "DELETE 1",  "SET",
                                       "RESET",      "DISCARD ALL", "SAVEPOINT", "RELEASE",
                                       "PREPARE",    "DEALLOCATE",  "LISTEN",    "COPY 1"};
    const struct slice word = next_word(&sql);
    if (slice_ieq(word, "deallocate") && slice_ieq(next_word(&sql), "all"))
        return "DEALLOCATE ALL";
    for (size_t i = 0; i < ARRAY_LEN(tags); i++)
        if (word.n == strcspn(tags[i], " ") && strncasecmp(word.p, tags[i], word.n) == 0)
            return tags[i];
    return "SELECT 1";
}

static bool fails(struct fake_backend *b, struct slice sql)
{
    if (strikes(FAULT_ERROR, sql))
        say_error(b, fault.sqlstate);
    else if (strikes(FAULT_FATAL, sql))
        fake_sql_fatal(b, fault.sqlstate);
    else if (strikes(FAULT_LOSS, sql))
        b->mode = FAKE_ENDING;
    else if (strikes(FAULT_UNSYNCED, sql))
        say_report(b, 'N', "WARNING", "01000");
    return b->mode != FAKE_READY;
}

/* `execute` is NULL for a statement of a Query. */
static void run_statement(struct fake_backend *b, struct slice sql,
                          const struct msg_execute *execute)
{
    struct slice rest = sql;
    const struct slice word = next_word(&rest);
    if (fails(b, sql))
        return;
    const char *tag = run_transaction(b, sql);
    if (!tag && b->tx == 'E') {
        say_error(b, "25P02");
        return;
    }
    if (slice_ieq(word, "copy") && contains(sql, "from")) {
        say(b, 'G', "\0\0", 3);
        b->mode = execute ? FAKE_COPY_EXTENDED : FAKE_COPY_SIMPLE;
        return;
    }
    if (slice_ieq(word, "copy")) {
        say(b, 'H', "\0\0", 3);
        say(b, 'd', "1\n", 2);
        say(b, 'c', "", 0);
    }
    change_state(b, sql);
    const bool rows = returns_rows(sql);
    if (rows && !execute)
        say_columns(b, sql);
    if (rows)
        say_rows(b, sql);
    tag = tag ? tag : tag_of(sql);
    if (word.n == 0)
        say(b, 'I', "", 0);
    else if (rows && execute && execute->max_rows == 1)
        say(b, 's', "", 0);
    else
        say(b, 'C', tag, strlen(tag) + 1);
}

/* ---- The protocol ---- */

static void on_query(struct fake_backend *b, struct slice sql)
{
    names_remove(&b->statements, slice_of(""));
    for (int i = 0; i < STATEMENTS_MAX && b->mode == FAKE_READY; i++) {
        const char *end = memchr(sql.p, ';', sql.n);
        const size_t n = end ? (size_t)(end - sql.p) : sql.n;
        if (n > 0 || i == 0)
            run_statement(b, (struct slice){sql.p, n}, NULL);
        if (!end)
            break;
        sql = (struct slice){end + 1, sql.n - n - 1};
    }
    say_ready(b);
}

static void on_parse(struct fake_backend *b, const struct msg_parse *m)
{
    if (strikes(FAULT_PARSE_ERROR, m->sql)) {
        say_error(b, fault.sqlstate);
    } else if (m->name.n > 0 && names_find(&b->statements, m->name) >= 0) {
        say_error(b, "42P05");
    } else {
        names_set(&b->statements, m->name, m->sql);
        say(b, '1', "", 0);
    }
}

/* Returns the SQL of a statement ('S') or a portal. After an error, its p is NULL. */
static struct slice sql_of(struct fake_backend *b, uint8_t kind, struct slice name)
{
    const struct fake_names *t = kind == 'S' ? &b->statements : &b->portals;
    const int i = names_find(t, name);
    if (i >= 0)
        return slice_of(t->all[i].text);
    say_error(b, kind == 'S' ? "26000" : "34000");
    return (struct slice){0};
}

static void on_bind(struct fake_backend *b, const struct msg_bind *m)
{
    const struct slice sql = sql_of(b, 'S', m->statement);
    if (!sql.p)
        return;
    names_set(&b->portals, m->portal, sql);
    say(b, '2', "", 0);
}

static void on_describe(struct fake_backend *b, const struct msg_target *m)
{
    const struct slice sql = sql_of(b, m->kind, m->name);
    if (!sql.p)
        return;
    if (m->kind == 'S' && contains(sql, "$1"))
        say(b, 't', "\0\1\0\0\0\27", 6);
    else if (m->kind == 'S')
        say(b, 't', "\0", 2);
    if (returns_rows(sql))
        say_columns(b, sql);
    else
        say(b, 'n', "", 0);
}

static void on_extended(struct fake_backend *b, const struct message *m)
{
    struct msg_parse parse;
    struct msg_bind bind;
    struct msg_target target;
    struct msg_execute execute;
    if (m->type == 'P' && decode_parse(m->body, m->n, &parse) == 0) {
        on_parse(b, &parse);
    } else if (m->type == 'B' && decode_bind(m->body, m->n, m->n, &bind) == 0) {
        on_bind(b, &bind);
    } else if (m->type == 'D' && decode_target(m->body, m->n, &target) == 0) {
        on_describe(b, &target);
    } else if (m->type == 'C' && decode_target(m->body, m->n, &target) == 0) {
        names_remove(target.kind == 'S' ? &b->statements : &b->portals, target.name);
        say(b, '3', "", 0);
    } else if (m->type == 'E' && decode_execute(m->body, m->n, &execute) == 0) {
        const struct slice sql = sql_of(b, 'P', execute.portal);
        if (sql.p)
            run_statement(b, sql, &execute);
    } else {
        say_error(b, "08P01");
    }
}

/* PostgreSQL ignores Flush and Sync here, and ends the session at any other message. */
static void on_copy_in(struct fake_backend *b, const struct message *m)
{
    const bool simple = b->mode == FAKE_COPY_SIMPLE;
    if (m->type == 'd' || m->type == 'H' || m->type == 'S')
        return;
    b->mode = FAKE_READY;
    if (m->type == 'c')
        say(b, 'C', "COPY 1", sizeof("COPY 1"));
    else if (m->type == 'f')
        say_error(b, "57014");
    else
        fake_sql_fatal(b, "08P01");
    if (simple)
        say_ready(b);
}

void fake_sql_answer(struct fake_backend *b, const struct message *m)
{
    struct slice sql;
    if (m->type == 'X') {
        b->mode = FAKE_ENDING;
    } else if (b->mode == FAKE_COPY_SIMPLE || b->mode == FAKE_COPY_EXTENDED) {
        on_copy_in(b, m);
    } else if (m->type == 'S') {
        say_ready(b);
    } else if (b->mode != FAKE_READY || strchr("Hdcf", m->type)) {
        return;
    } else if (m->type == 'Q' && decode_string(m->body, m->n, &sql) == 0) {
        on_query(b, sql);
    } else if (m->type == 'F' && b->tx != 'E') {
        say(b, 'V', "\0\0\0\10" VALUE, 4 + sizeof(VALUE) - 1);
        say_ready(b);
    } else if (m->type == 'Q' || m->type == 'F') {
        say_error(b, m->type == 'Q' ? "08P01" : "25P02");
        say_ready(b);
    } else {
        on_extended(b, m);
    }
}
