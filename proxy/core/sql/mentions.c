#include "mentions.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "catalog.h"
#include "sqlwords.h"

/* Further WITH queries of a statement are taken for relations. */
enum { WITH_QUERIES_MAX = 32 };

/* EXPECT_VIEW: the words MATERIALIZED VIEW [CONCURRENTLY] come before a target. */
enum expected { EXPECT_NOTHING = 0, EXPECT_TARGET, EXPECT_SOURCE, EXPECT_VIEW };

struct scanner {
    struct mention m;
    struct lex_token before;
    /* The key words of the token and the one before it. A word behind a dot is a name. */
    enum word_id word, previous;
    /* This is what the next name stands for, with its schema left out. */
    enum expected expected;
    /* Each open parenthesis has a bit, the innermost the lowest. It says that no SELECT has begun,
     * a FROM clause is open, or a WITH clause is open at that depth. */
    uint64_t in_value, in_from, in_with;
    bool in_merge;
    unsigned n_with_queries;
    uint64_t with_queries[WITH_QUERIES_MAX];
    /* The token's name, folded and padded with NUL to whole words. */
    uint64_t name_words[LEX_NAME_WORDS];
    enum mentions_language language;
    struct mentions_sink sink;
    unsigned facts;
};

uint64_t mentions_key(struct slice name)
{
    uint64_t words[LEX_NAME_WORDS] = {0};
    size_t n = 0;
    for (size_t i = 0; i < name.n && n < LEX_NAME_MAX; i++)
        if ((uint8_t)name.p[i] <= 127)
            ((char *)words)[n++] = name.p[i];
    return catalog_hash(words, n);
}

/* Returns how many bytes at the beginning of s are whole characters of UTF-8. */
static size_t utf8_prefix(struct slice s)
{
    size_t at = 0, n = 1;
    for (; at < s.n && n > 0; at += n)
        n = str_utf8_len(s.p + at, s.n - at);
    return at;
}

/* The server makes one quote of two, and cuts a long name at the end of a character. */
static void decode_odd_name(struct scanner *s)
{
    const struct slice text = s->m.token.text;
    const bool quoted = s->m.token.kind == LEX_QIDENT;
    char *name = memset(s->name_words, 0, sizeof(s->name_words));
    size_t n = 0;
    for (size_t i = quoted; i < text.n - quoted && n < LEX_NAME_MAX; i++) {
        const char c = text.p[i];
        name[n++] = quoted ? c : str_lower(c);
        /* The second byte of a pair is left out, because the key would take it for ASCII. */
        i += c == '"' || lex_syntax_step(s->m.lexer.syntax, text.p + i, text.p + text.n) > 1;
    }
    s->m.name.n = utf8_prefix((struct slice){name, n});
    s->m.key = mentions_key((struct slice){name, n});
    s->facts |= MENTIONS_ODD_NAME;
    /* A body is matched by whole names, and it is not known where this encoding's characters end. */
    if (s->language != MENTIONS_STATEMENTS && utf8_prefix(text) < text.n)
        s->facts |= MENTIONS_UNREADABLE;
}

/* Computes mentions_key() of the token's name, a word at a time. */
static void hash_name(struct scanner *s)
{
    uint64_t all = 0;
    for (size_t i = 0; i < (s->m.name.n + 7) / 8; i++)
        all |= s->name_words[i];
    if (LIKELY(!(all & UINT64_C(0x8080808080808080)))) {
        s->m.key = catalog_hash(s->name_words, s->m.name.n);
        return;
    }
    s->m.key = mentions_key(s->m.name);
    s->facts |= utf8_prefix(s->m.name) < s->m.name.n ? MENTIONS_ODD_NAME : 0U;
}

/* The key words of this file fit one word of memory, which makes this quicker than word_find().
 * WORD_OTHER ends a FROM clause. */
static enum word_id find_word(uint64_t name)
{
    static const struct {
        char text[8];
        enum word_id id;
    } words[] = {{"select", WORD_SELECT},   {"from", WORD_FROM},       {"where", WORD_OTHER},
                 {"insert", WORD_INSERT},   {"into", WORD_INTO},       {"update", WORD_UPDATE},
                 {"delete", WORD_DELETE},   {"merge", WORD_MERGE},     {"copy", WORD_COPY},
                 {"for", WORD_FOR},         {"key", WORD_KEY},         {"only", WORD_ONLY},
                 {"table", WORD_TABLE},     {"execute", WORD_EXECUTE}, {"create", WORD_CREATE},
                 {"refresh", WORD_REFRESH}, {"commit", WORD_COMMIT},   {"do", WORD_DO},
                 {"join", WORD_JOIN},       {"lateral", WORD_LATERAL}, {"with", WORD_WITH},
                 {"values", WORD_VALUES},   {"group", WORD_OTHER},     {"order", WORD_OTHER},
                 {"window", WORD_OTHER}};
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
    struct mention *m = &s->m;
    s->before = m->token;
    s->previous = s->word;
    s->word = WORD_NONE;
    m->name.n = 0;
    m->roles = 0;
    m->token = m->next;
    lex_next_to(&m->lexer, &m->next);
    if (!is_name(&m->token))
        return;
    if (lex_is_punct(&s->before, '.'))
        m->roles = MENTION_QUALIFIED;
    else
        m->begin = m->token.text.p;
    if (UNLIKELY(m->token.kind == LEX_UIDENT)) {
        s->facts |= MENTIONS_UNREADABLE;
    } else if ((UNLIKELY(m->lexer.syntax & LEX_PAIRS) && !slice_is_ascii(m->token.text)) ||
               UNLIKELY(!lex_name_words(&m->token, m->lexer.end, s->name_words, &m->name.n))) {
        decode_odd_name(s);
    } else {
        hash_name(s);
        if (m->token.kind == LEX_IDENT && !m->roles && m->name.n < 8)
            s->word = find_word(s->name_words[0]);
    }
}

/* Is the token the last word in front of a target? */
static bool precedes_target(const struct scanner *s)
{
    switch ((unsigned)s->word) {
    case WORD_INTO:
        return s->previous == WORD_INSERT || s->previous == WORD_MERGE;
    case WORD_FROM:
        return s->previous == WORD_DELETE;
    case WORD_COPY:
        return (s->m.roles & MENTION_COMMAND) && is_name(&s->m.next);
    case WORD_UPDATE:
        /* Not FOR [NO KEY] UPDATE, the UPDATE SET of ON CONFLICT and MERGE, or a column. */
        return s->previous != WORD_FOR && s->previous != WORD_KEY && s->previous != WORD_DO &&
               !(s->in_merge && lex_is_word(&s->before, "then") &&
                 lex_is_word(&s->m.next, "set")) &&
               is_name(&s->m.next) && !lex_is_word(&s->m.next, "from");
    default:
        return false;
    }
}

static void end_clause(struct scanner *s)
{
    s->in_from &= ~UINT64_C(1);
    s->in_with &= ~UINT64_C(1);
    s->expected = EXPECT_NOTHING;
}

/* The token is a key word, and no relation. */
static void follow_word(struct scanner *s)
{
    const struct lex_token *next = &s->m.next;
    if (precedes_target(s)) {
        end_clause(s);
        /* The FROM of a COPY names a file. */
        s->in_value |= s->word == WORD_COPY;
        s->in_merge |= s->previous == WORD_MERGE;
        s->expected = EXPECT_TARGET;
        return;
    }
    switch ((unsigned)s->word) {
    case WORD_FROM: /* Not that of extract() or IS DISTINCT FROM. */
    case WORD_JOIN:
    case WORD_TABLE:
        if (s->word != WORD_FROM || (!(s->in_value & 1) && !lex_is_word(&s->before, "distinct"))) {
            s->in_from |= 1;
            s->expected = EXPECT_SOURCE;
        }
        break;
    case WORD_WITH:
        if (!lex_is_word(next, "ordinality") && !lex_is_word(next, "time")) {
            end_clause(s);
            s->in_with |= 1;
        }
        break;
    case WORD_SELECT:
    case WORD_INTO:
    case WORD_VALUES:
    case WORD_FOR:
    case WORD_DO:
    case WORD_OTHER:
        end_clause(s);
        if (s->word == WORD_SELECT)
            s->in_value &= ~UINT64_C(1);
        if (s->word == WORD_INTO && s->language != MENTIONS_PLPGSQL)
            s->facts |= MENTIONS_SELECT_INTO;
        break;
    case WORD_EXECUTE: /* Not a column or variable of that name. */
        if (next->kind != LEX_OP && next->kind != LEX_SEMI && !lex_is_word(next, "from") &&
            (next->kind != LEX_PUNCT || lex_is_punct(next, '(')))
            s->facts |= MENTIONS_EXECUTES;
        break;
    case WORD_CREATE:
        s->facts |= MENTIONS_OPAQUE;
        break;
    case WORD_REFRESH:
        s->expected = lex_is_word(next, "materialized") ? EXPECT_VIEW : EXPECT_NOTHING;
        break;
    default:
        break;
    }
}

static unsigned source_roles(const struct scanner *s)
{
    const bool begins_query =
        s->word == WORD_SELECT || s->word == WORD_WITH || s->word == WORD_TABLE;
    if (begins_query || (s->m.roles & MENTION_CALL) || lex_is_word(&s->m.next, "from"))
        return 0;
    for (unsigned i = 0; i < s->n_with_queries && !(s->m.roles & MENTION_QUALIFIED); i++)
        if (s->with_queries[i] == s->m.key)
            return MENTION_SOURCE | MENTION_WITH_QUERY;
    return MENTION_SOURCE;
}

static void report_name(struct scanner *s)
{
    struct mention *m = &s->m;
    m->roles |= lex_is_punct(&m->next, '(') ? MENTION_CALL : 0U;
    if (UNLIKELY(s->expected == EXPECT_VIEW)) {
        if (!lex_is_word(&m->token, "materialized") && !lex_is_word(&m->next, "concurrently"))
            s->expected = EXPECT_TARGET;
    } else if (s->expected && s->word != WORD_ONLY && s->word != WORD_LATERAL &&
               !lex_is_punct(&m->next, '.')) {
        m->roles = s->expected == EXPECT_TARGET ? MENTION_TARGET : m->roles | source_roles(s);
        s->expected = EXPECT_NOTHING;
    }
    if (UNLIKELY(s->in_with & 1) && s->n_with_queries < WITH_QUERIES_MAX &&
        (s->previous == WORD_WITH || lex_is_punct(&s->before, ',') ||
         lex_is_word(&s->before, "recursive")))
        s->with_queries[s->n_with_queries++] = m->key;
    s->sink.on_mention(s->sink.arg, m);
    if ((m->roles & (MENTION_TARGET | MENTION_SOURCE)) || lex_is_punct(&m->next, '.'))
        s->word = WORD_NONE;
    if (s->word != WORD_NONE)
        follow_word(s);
}

static void follow_punctuation(struct scanner *s)
{
    const char c = s->m.token.text.p[0];
    if (c == '(' || c == '[') {
        s->in_value = s->in_value << 1 | 1;
        s->in_from <<= 1;
        s->in_with <<= 1;
    } else if (c == ')' || c == ']') {
        s->in_value >>= 1;
        s->in_from >>= 1;
        s->in_with >>= 1;
    } else if (c == ',') {
        s->expected = s->in_from & 1 ? EXPECT_SOURCE : EXPECT_NOTHING;
    }
}

static void report_token(struct scanner *s)
{
    if (s->m.name.n > 0) {
        report_name(s);
        return;
    }
    if (s->m.token.kind == LEX_PUNCT)
        follow_punctuation(s);
    else
        s->expected = EXPECT_NOTHING;
    if (s->language != MENTIONS_STATEMENTS)
        s->sink.on_mention(s->sink.arg, &s->m);
}

static void begin_statement(struct scanner *s)
{
    s->expected = EXPECT_NOTHING;
    s->in_value = s->in_from = s->in_with = 0;
    s->in_merge = false;
    s->n_with_queries = 0;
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
    static const char *const maintenance[] = {"vacuum",  "analyze", "analyse",   "reindex",
                                              "cluster", "repack",  "checkpoint"};
    static const char *const grants[] = {"grant", "revoke", "reassign", "do"};
    static const char *const shared[] = {"role", "user", "group", "database", "tablespace"};
    const struct lex_token *t = &s->m.token, *what = &s->m.next;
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
    /* Any other type may be a domain, to which a migration can add a check. */
    static const char *const types[] = {"text", "varchar", "name",   "int",  "integer", "int2",
                                        "int4", "int8",    "bigint", "bool", "boolean", "uuid"};
    if (s->m.token.kind == LEX_OP)
        return !slice_eq(s->m.token.text, "::") || !lex_is_any(&s->m.next, types, ARRAY_LEN(types));
    if (is_name(&s->m.token) && lex_is_string(&s->m.next) && s->word != WORD_SELECT)
        return !lex_is_any(&s->m.token, types, ARRAY_LEN(types));
    if (s->word == WORD_FROM || s->word == WORD_TABLE || slice_starts(s->m.name, "reg"))
        return true;
    return is_name(&s->m.token) && lex_is_punct(&s->m.next, '(') &&
           !lex_is_any(&s->m.token, local, ARRAY_LEN(local));
}

static bool at_end(const struct scanner *s)
{
    return s->m.token.kind == LEX_END || s->m.token.kind == LEX_ERROR;
}

static void scan_statement(struct scanner *s)
{
    const unsigned facts = facts_of_command(s);
    const bool selects = s->word == WORD_SELECT, names = selects || facts == MENTIONS_SEES_DATA;
    s->facts |= facts;
    s->m.roles |= MENTION_COMMAND;
    begin_statement(s);
    for (; !at_end(s) && s->m.token.kind != LEX_SEMI; advance(s)) {
        if (selects && !(s->facts & MENTIONS_SEES_DATA) && may_see_data(s))
            s->facts |= MENTIONS_SEES_DATA;
        if (names)
            report_token(s);
    }
}

/* Most commands are no reserved words, so `load := 1` and `THEN open ELSE close END` have none. */
static bool may_begin_command(const struct scanner *s)
{
    static const char *const openers[] = {"begin", "then", "else", "loop", "query", "in"};
    static const char *const behind_values[] = {"else", "end", "when", "and", "or", "is"};
    const struct lex_token *before = &s->before, *next = &s->m.next;
    if (s->m.token.kind != LEX_IDENT || next->kind == LEX_PUNCT ||
        (next->kind == LEX_OP && !lex_is(&s->m.token, "unlisten")) ||
        (next->kind == LEX_IDENT && lex_is_any(next, behind_values, ARRAY_LEN(behind_values))))
        return false;
    return before->kind == LEX_END || before->kind == LEX_SEMI || slice_eq(before->text, ">>") ||
           (before->kind == LEX_IDENT && lex_is_any(before, openers, ARRAY_LEN(openers)));
}

/* A statement of PL/pgSQL can begin with any name, so here the opaque commands are listed. */
static void scan_body(struct scanner *s)
{
    static const char *const opaque[] = {"alter",   "drop",    "truncate", "grant",    "revoke",
                                         "comment", "import",  "reassign", "security", "do",
                                         "analyze", "analyse", "reindex",  "cluster",  "repack"};
    for (; !at_end(s); advance(s)) {
        if (s->m.token.kind == LEX_SEMI || (!s->expected && lex_is_word(&s->m.token, "loop")))
            begin_statement(s);
        if (lex_is_word(&s->m.token, "returning"))
            end_clause(s);
        if (may_begin_command(s)) {
            s->m.roles |= MENTION_COMMAND;
            /* DO NOTHING belongs to MERGE. */
            if (lex_is_any(&s->m.token, opaque, ARRAY_LEN(opaque)) &&
                !(s->in_merge && s->word == WORD_DO))
                s->facts |= MENTIONS_OPAQUE | (facts_of_command(s) & MENTIONS_SHARED);
        }
        report_token(s);
    }
}

unsigned mentions_scan(struct slice text, enum mentions_language language, enum lex_syntax syntax,
                       struct mentions_sink sink)
{
    BUG_ON(!sink.on_mention);
    struct scanner s = {.language = language, .sink = sink, .m.begin = text.p};
    s.m.name.p = (const char *)s.name_words;
    lex_init(&s.m.lexer, text, syntax);
    s.m.next = lex_next(&s.m.lexer);
    advance(&s);
    if (language != MENTIONS_STATEMENTS)
        scan_body(&s);
    while (!at_end(&s)) {
        if (s.m.token.kind == LEX_SEMI)
            advance(&s);
        else
            scan_statement(&s);
    }
    if (s.m.token.kind == LEX_ERROR)
        s.facts |= MENTIONS_UNREADABLE;
    if (s.facts &
        (MENTIONS_OPAQUE | MENTIONS_UNREADABLE | MENTIONS_SELECT_INTO | MENTIONS_EXECUTES))
        s.facts |= MENTIONS_OPAQUE | MENTIONS_SEES_DATA;
    return s.facts;
}
