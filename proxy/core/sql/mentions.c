#include "mentions.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "catalog.h"
#include "sqllex.h"
#include "sqlwords.h"

struct scanner {
    struct lexer lexer;
    struct lex_token token, next;
    /* The key words of the token and the one before it. A word behind a dot is a name. */
    enum word_id word, previous;
    bool behind_dot;
    /* The next name, with its schema left out, is a target. */
    bool expects_target;
    /* The token's name, folded and padded with NUL to whole words. */
    uint64_t name_words[LEX_NAME_WORDS];
    struct slice name;
    enum mentions_language language;
    struct mentions_sink sink;
    unsigned facts;
};

/* A function's key differs from that of a relation with its name by these bits. */
static const uint64_t FUNCTION_BITS = UINT64_C(0x9e3779b97f4a7c15);

uint64_t mentions_key(struct slice name)
{
    const bool function = name.n > 0 && name.p[name.n - 1] == '(';
    uint64_t words[LEX_NAME_WORDS] = {0};
    size_t n = 0;
    for (size_t i = 0; i < name.n - function && n < LEX_NAME_MAX; i++)
        if ((uint8_t)name.p[i] <= 127)
            ((char *)words)[n++] = name.p[i];
    return catalog_hash(words, n) ^ (function ? FUNCTION_BITS : 0);
}

/* mentions_key() of the token's name, a word at a time. */
static uint64_t key_of_name(const struct scanner *s)
{
    uint64_t all = 0;
    for (size_t i = 0; i < (s->name.n + 7) / 8; i++)
        all |= s->name_words[i];
    if (UNLIKELY((all & UINT64_C(0x8080808080808080)) || s->name.n == 0 ||
                 s->name.p[s->name.n - 1] == '('))
        return mentions_key(s->name);
    return catalog_hash(s->name_words, s->name.n);
}

/* The key words that this file uses. Each fits one word of memory, which makes this quicker than word_find(). */
static enum word_id find_word(uint64_t name)
{
    static const struct {
        char text[8];
        enum word_id id;
    } words[] = {{"select", WORD_SELECT},   {"from", WORD_FROM},     {"insert", WORD_INSERT},
                 {"into", WORD_INTO},       {"update", WORD_UPDATE}, {"delete", WORD_DELETE},
                 {"merge", WORD_MERGE},     {"copy", WORD_COPY},     {"for", WORD_FOR},
                 {"key", WORD_KEY},         {"only", WORD_ONLY},     {"table", WORD_TABLE},
                 {"execute", WORD_EXECUTE}, {"create", WORD_CREATE}, {"refresh", WORD_REFRESH},
                 {"commit", WORD_COMMIT},   {"do", WORD_DO}};
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (memcmp(words[i].text, &name, sizeof(name)) == 0)
            return words[i].id;
    return WORD_NONE;
}

static bool is_name(const struct lex_token *t)
{
    return t->kind == LEX_IDENT || t->kind == LEX_QIDENT || t->kind == LEX_UIDENT;
}

static void advance(struct scanner *s)
{
    s->behind_dot = lex_is_punct(&s->token, '.');
    s->previous = s->word;
    s->word = WORD_NONE;
    s->name.n = 0;
    s->token = s->next;
    lex_next_to(&s->lexer, &s->next);
    if (!is_name(&s->token))
        return;
    if (!lex_name_words(&s->token, s->lexer.end, s->name_words, &s->name.n))
        s->facts |= MENTIONS_OPAQUE;
    else if (s->token.kind == LEX_IDENT && !s->behind_dot && s->name.n < 8)
        s->word = find_word(s->name_words[0]);
}

/* Is the token the last word in front of a target? */
static bool precedes_target(const struct scanner *s, bool first)
{
    switch ((unsigned)s->word) {
    case WORD_INTO:
        return s->previous == WORD_INSERT || s->previous == WORD_MERGE;
    case WORD_FROM:
        return s->previous == WORD_DELETE;
    case WORD_COPY:
        return first && is_name(&s->next);
    case WORD_UPDATE:
        /* Not FOR [NO KEY] UPDATE, nor the UPDATE SET of ON CONFLICT and MERGE. */
        return s->previous != WORD_FOR && s->previous != WORD_KEY && !lex_is(&s->next, "set");
    default:
        return false;
    }
}

/* REFRESH MATERIALIZED VIEW [CONCURRENTLY] */
static void skip_to_view(struct scanner *s)
{
    advance(s);
    advance(s);
    if (lex_is(&s->next, "concurrently"))
        advance(s);
    s->expects_target = true;
}

static void report_name(struct scanner *s, bool first)
{
    const uint64_t key = key_of_name(s);
    s->sink.on_name(s->sink.arg, key, MENTION_USE);
    if (s->expects_target) {
        s->expects_target = s->word == WORD_ONLY || lex_is_punct(&s->next, '.');
        if (!s->expects_target)
            s->sink.on_name(s->sink.arg, key, MENTION_TARGET);
        return;
    }
    if (lex_is_punct(&s->next, '('))
        s->sink.on_name(s->sink.arg, key ^ FUNCTION_BITS, MENTION_USE);
    s->expects_target = precedes_target(s, first);
    const bool select_into =
        s->word == WORD_INTO && !s->expects_target && s->language == MENTIONS_SQL;
    if (s->word == WORD_EXECUTE || s->word == WORD_CREATE || select_into)
        s->facts |= MENTIONS_OPAQUE;
    if (first && s->word == WORD_REFRESH)
        skip_to_view(s);
}

/* The token is the first of an SQL statement. Commands that are not listed are opaque. */
static unsigned facts_of_command(const struct scanner *s)
{
    static const char *const blind[] = {
        "select", "set",      "reset", "show",      "discard", "begin", "start",    "commit",
        "end",    "rollback", "abort", "savepoint", "release", "close", "unlisten", "deallocate"};
    static const char *const plain[] = {
        "with", "values",  "table", "insert", "update", "delete", "merge", "copy",    "explain",
        "call", "declare", "fetch", "move",   "listen", "notify", "lock",  "prepare", "refresh"};
    static const char *const maintenance[] = {"vacuum",  "analyze", "analyse",
                                              "reindex", "cluster", "checkpoint"};
    static const char *const grants[] = {"grant", "revoke", "reassign", "do"};
    static const char *const shared[] = {"role", "user", "group", "database", "tablespace"};
    const struct lex_token *t = &s->token, *what = &s->next;
    const unsigned opaque = MENTIONS_OPAQUE | MENTIONS_SEES_DATA;
    if (s->word == WORD_COMMIT && lex_is(what, "prepared"))
        return opaque;
    if (lex_is_any(t, blind, ARRAY_LEN(blind)))
        return 0;
    if (lex_is_any(t, plain, ARRAY_LEN(plain)) || lex_is_punct(t, '('))
        return MENTIONS_SEES_DATA;
    if (lex_is_any(t, maintenance, ARRAY_LEN(maintenance)) ||
        (s->word == WORD_CREATE && (lex_is(what, "index") || lex_is(what, "unique"))))
        return MENTIONS_MAINTENANCE | MENTIONS_SEES_DATA;
    if (lex_is_any(t, grants, ARRAY_LEN(grants)) || lex_is_any(what, shared, ARRAY_LEN(shared)))
        return opaque | MENTIONS_SHARED;
    return opaque;
}

/* The token is part of a SELECT. Drivers and pools send `SELECT 1` and set_config() at each checkout. */
static bool may_see_data(const struct scanner *s)
{
    static const char *const local[] = {
        "select",         "set_config", "current_setting",       "version",
        "pg_backend_pid", "now",        "pg_advisory_unlock_all"};
    if (s->token.kind == LEX_OP)
        return !slice_eq(s->token.text, "::");
    if (s->word == WORD_FROM || s->word == WORD_TABLE || slice_starts(s->name, "reg"))
        return true;
    return is_name(&s->token) && lex_is_punct(&s->next, '(') &&
           !lex_is_any(&s->token, local, ARRAY_LEN(local));
}

static bool at_end(const struct scanner *s)
{
    return s->token.kind == LEX_END || s->token.kind == LEX_ERROR;
}

static void scan_statement(struct scanner *s)
{
    const unsigned facts = facts_of_command(s);
    const bool selects = s->word == WORD_SELECT, names = selects || facts == MENTIONS_SEES_DATA;
    s->facts |= facts;
    s->expects_target = false;
    for (bool first = true; !at_end(s) && s->token.kind != LEX_SEMI; first = false, advance(s)) {
        if (selects && !(s->facts & MENTIONS_SEES_DATA) && may_see_data(s))
            s->facts |= MENTIONS_SEES_DATA;
        if (names && is_name(&s->token))
            report_name(s, first);
    }
}

/* A statement of PL/pgSQL can begin with any name, so here the opaque commands are listed. */
static void scan_body(struct scanner *s)
{
    static const char *const opaque[] = {"alter",   "drop",   "truncate", "grant",   "revoke",
                                         "comment", "import", "reassign", "security"};
    static const char *const openers[] = {"begin", "then", "else", "loop"};
    for (bool first = true; !at_end(s); advance(s)) {
        if (first && is_name(&s->next) && lex_is_any(&s->token, opaque, ARRAY_LEN(opaque)))
            s->facts |= MENTIONS_OPAQUE;
        if (first && s->word == WORD_DO)
            s->facts |= MENTIONS_OPAQUE;
        if (is_name(&s->token))
            report_name(s, first);
        first = s->token.kind == LEX_SEMI || lex_is_any(&s->token, openers, ARRAY_LEN(openers));
    }
}

unsigned mentions_scan(struct slice text, enum mentions_language language, bool backslash,
                       struct mentions_sink sink)
{
    BUG_ON(!sink.on_name);
    struct scanner s = {.language = language, .sink = sink};
    s.name.p = (const char *)s.name_words;
    lex_init(&s.lexer, text, backslash);
    s.next = lex_next(&s.lexer);
    advance(&s);
    if (language == MENTIONS_PLPGSQL)
        scan_body(&s);
    while (!at_end(&s)) {
        if (s.token.kind == LEX_SEMI)
            advance(&s);
        else
            scan_statement(&s);
    }
    if (s.token.kind == LEX_ERROR)
        s.facts |= MENTIONS_OPAQUE;
    return s.facts & MENTIONS_OPAQUE ? s.facts | MENTIONS_SEES_DATA : s.facts;
}
