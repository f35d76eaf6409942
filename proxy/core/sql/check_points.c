#include "check_points.h"

#include "replication/base/attrs.h"
#include "sqllex.h"

/* Returns true if one of the next two tokens is this word. */
static bool is_near(struct lexer rest, const char *word)
{
    for (int i = 0; i < 2; i++) {
        const struct lex_token t = lex_next(&rest);
        if (lex_ends_statement(&t))
            return false;
        if (lex_is_word(&t, word))
            return true;
    }
    return false;
}

static enum check_role role_of(const struct lex_token *first, struct lexer rest)
{
    static const char *const ends[] = {"commit", "end", "abort", "rollback"};
    static const char *const blind[] = {"begin",  "start",  "savepoint", "release",   "set",
                                        "reset",  "show",   "lock",      "close",     "discard",
                                        "listen", "notify", "unlisten",  "deallocate"};
    if (lex_is_word(first, "rollback") && is_near(rest, "to"))
        return CHECK_RELEASES;
    if (lex_is_any(first, ends, ARRAY_LEN(ends)) ||
        (lex_is_word(first, "prepare") && is_near(rest, "transaction")))
        return CHECK_ENDS;
    return lex_ends_statement(first) || lex_is_any(first, blind, ARRAY_LEN(blind)) ? CHECK_BLIND
                                                                                   : CHECK_READS;
}

enum check_role check_points_role(struct slice sql, enum lex_syntax syntax)
{
    struct lexer lx;
    lex_init(&lx, sql, syntax);
    const struct lex_token first = lex_next(&lx);
    return role_of(&first, lx);
}

static uint32_t characters_of(const char *from, const char *to)
{
    uint32_t n = 0;
    for (; from < to; from++)
        n += ((uint8_t)*from & 0xc0) != 0x80;
    return n;
}

static void count_characters(struct check_points *points, struct slice sql)
{
    const char *from = sql.p, *const end = sql.p + sql.n;
    uint32_t characters = 0;
    for (struct check_point *p = points->at; p < points->at + points->n; p++) {
        characters += characters_of(from, sql.p + p->offset);
        from = sql.p + p->offset;
        p->characters = characters;
        if (from == end || *from != ';')
            p->end = characters + characters_of(from, end) + 1;
    }
}

struct check_points check_points_of(struct slice sql, enum lex_syntax syntax, bool beyond_end)
{
    struct check_points points = {0};
    struct lexer lx;
    struct lex_token t;
    uint32_t statements = 0;
    /* The last point moves on with each read, until a statement has released locks. */
    bool moves = false, ended = false;
    lex_init(&lx, sql, syntax);
    do {
        t = lex_next(&lx);
        const enum check_role role = role_of(&t, lx);
        const char *end = NULL;
        for (; !lex_ends_statement(&t); t = lex_next(&lx))
            end = t.text.p + t.text.n;
        statements += end != NULL;
        ended |= role == CHECK_ENDS;
        moves &= role != CHECK_RELEASES && role != CHECK_ENDS;
        if (role != CHECK_READS || (ended && !beyond_end) || !end)
            continue;
        points.overflowed |= !moves && points.n == CHECK_POINTS_MAX;
        if (!moves && points.n < CHECK_POINTS_MAX)
            points.n++;
        moves = true;
        /* A syntax error at the client's own semicolon keeps its position. */
        points.at[points.n - 1].offset = (uint32_t)((t.kind == LEX_SEMI ? t.text.p : end) - sql.p);
        points.at[points.n - 1].statements = statements;
    } while (t.kind == LEX_SEMI);
    if (t.kind == LEX_ERROR)
        return (struct check_points){0};
    points.keeps_locks = moves;
    count_characters(&points, sql);
    return points;
}

struct check_position check_points_position(const struct check_points *points, uint64_t position)
{
    for (const struct check_point *p = points->at; p < points->at + points->n; p++) {
        if (p->end > 0 && position == (uint64_t)p->characters + 1)
            return (struct check_position){.position = p->end, .is_end = true};
        if (position > (uint64_t)p->characters + p->inserted)
            position -= p->inserted;
    }
    return (struct check_position){.position = position};
}
