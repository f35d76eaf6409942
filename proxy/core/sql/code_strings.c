#include "code_strings.h"

#include <string.h>

#include "replication/base/bug.h"
#include "catalog_names.h"
#include "sqlwords.h"

/* A call of set_config() is followed for this many bytes. */
enum { CALL_BYTES_MAX = 512 };

struct search {
    enum lex_syntax syntax;
    const struct code_sink *sink;
    /* The text or string that is being searched. */
    struct slice text;
    struct code_hints out;
    /* An UPDATE or ALTER has begun, whose SET may stand in a string of its own. */
    bool awaits_set;
};

static bool is_word_byte(char c)
{
    return c != '$' && (lex_classes[(uint8_t)c] & LEX_CLASS_IDENT);
}

static struct slice behind(struct slice s, size_t n)
{
    return (struct slice){s.p + n, s.n - n};
}

static bool begins_with_any(struct slice s, const char *bytes)
{
    return s.n > 0 && s.p[0] != '\0' && strchr(bytes, s.p[0]);
}

/* White space may be written as an escape, such as \n. */
static bool begins_with_blank(struct slice s)
{
    return begins_with_any(s, " \t\r\n") ||
           (begins_with_any(s, "\\") && begins_with_any(behind(s, 1), "trn"));
}

/* Skips white space and these bytes. */
static struct slice skip(struct slice s, const char *bytes)
{
    while (begins_with_any(s, bytes) || begins_with_blank(s))
        s = behind(s, s.p[0] == '\\' && begins_with_blank(s) ? 2 : 1);
    return s;
}

/* Takes the word that *s begins with, which may be empty. It may also have the bytes of `more`. */
static struct slice take_word(struct slice *s, const char *more)
{
    struct slice word = {s->p, 0};
    for (; s->n > 0 && (is_word_byte(s->p[0]) || begins_with_any(*s, more)); word.n++)
        *s = behind(*s, 1);
    return word;
}

/* A name is whole only if a blank or an equals sign follows it. */
static unsigned search_set(const struct search *s, struct slice rest)
{
    rest = skip(rest, "\"");
    struct slice name = take_word(&rest, ".");
    const bool local = slice_ieq(name, "local");
    if (local || slice_ieq(name, "session")) {
        rest = skip(rest, "\"");
        name = take_word(&rest, ".");
    }
    name.n = begins_with_any(rest, " \t\r\n=\"") ? name.n : 0;
    return code_setting(name, local ? SETTING_SET_LOCAL : SETTING_SET, s->sink);
}

static unsigned search_set_config(const struct search *s, struct slice rest)
{
    rest = skip(rest, "(\\");
    rest.n = rest.n < CALL_BYTES_MAX ? rest.n : CALL_BYTES_MAX;
    const bool quoted = begins_with_any(rest, "'");
    rest = skip(rest, "'");
    struct slice name = take_word(&rest, ".");
    name.n = quoted && begins_with_any(skip(rest, "'\\"), ",") ? name.n : 0;
    const char *close = memchr(rest.p, ')', rest.n);
    const bool local =
        close && close - rest.p >= 4 && slice_ieq((struct slice){close - 4, 4}, "true");
    return code_setting(name, local ? SETTING_SET_LOCAL : SETTING_SET, s->sink);
}

/* The word stands where a command can begin. */
static unsigned search_command(struct search *s, struct slice word, struct slice rest)
{
    static const char *const commands[] = {
        "select", "with",    "insert", "update",  "delete",  "merge",      "values",   "table",
        "copy",   "explain", "set",    "reset",   "show",    "listen",     "unlisten", "declare",
        "fetch",  "move",    "close",  "prepare", "execute", "deallocate", "discard",  "load"};
    /* A word alone is a value, as in TG_OP = 'UPDATE'. */
    if (!begins_with_blank(rest))
        return 0;
    s->out.has_command |= (word_find(word).flags & WORD_UTILITY) != 0;
    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        s->out.has_command |= slice_eq(word, commands[i]);
    rest = skip(rest, "");
    if (slice_eq(word, "set"))
        return s->awaits_set ? 0U : search_set(s, rest);
    if (slice_eq(word, "load"))
        return begins_with_any(rest, "'%$\\") ? EFFECT_LOAD : 0U;
    return code_command(word) | code_definition(word, take_word(&rest, ""));
}

/* The word is in lower case. */
static void search_word(struct search *s, struct slice word, struct slice rest, bool first)
{
    static const char *const writes[] = {"insert", "update",   "delete", "merge",
                                         "copy",   "truncate", "refresh"};
    const bool call = begins_with_any(skip(rest, "\""), "(");
    const struct slice written = {rest.p - word.n, word.n};
    if (first)
        s->out.effects |= search_command(s, word, rest);
    if (call && slice_eq(word, "set_config"))
        s->out.effects |= search_set_config(s, rest);
    else
        s->out.effects |=
            call ? code_call(word, s->text, written, s->sink) : catalog_names_use(word);
    s->out.has_execute |= slice_eq(word, "execute");
    s->out.has_write |= slice_eq_any(word, writes, ARRAY_LEN(writes));
    /* The method execute() of other languages is no command. */
    if (!call && slice_eq(word, "execute"))
        s->out.effects |= EFFECT_PREPARED_NAMES;
    if (slice_eq(word, "synchronous_commit"))
        s->out.effects |= EFFECT_SYNC_COMMIT;
    if (slice_eq(word, "set"))
        s->awaits_set = false;
    else if ((slice_eq(word, "update") || slice_eq(word, "alter")) && begins_with_blank(rest))
        s->awaits_set = true;
}

static void search_text(struct search *s, struct slice rest)
{
    s->text = rest;
    for (bool first = true, target = false; (rest = skip(rest, "")).n > 0;) {
        const struct slice written = take_word(&rest, "");
        if (written.n == 0) {
            first = begins_with_any(rest, "'\"`;$({/");
            rest = behind(rest, 1);
            continue;
        }
        char buf[LEX_NAME_MAX + 1];
        struct slice word;
        if (!lex_name(&(struct lex_token){LEX_IDENT, written}, buf, &word))
            continue;
        search_word(s, word, rest, first);
        const unsigned roles = CODE_IN_STRING | (target ? MENTION_TARGET : 0U) |
                               (begins_with_any(skip(rest, "\""), "(") ? MENTION_CALL : 0U);
        s->sink->on_name(s->sink->arg, begins_with_any(rest, "\"") ? written : word, roles);
        target |= slice_eq(word, "into") || slice_eq(word, "update") || slice_eq(word, "delete");
        first = slice_eq(word, "begin") || slice_eq(word, "then") || slice_eq(word, "else") ||
                slice_eq(word, "loop");
    }
}

static void on_mention(void *arg, const struct mention *m)
{
    const struct code_sink *sink = ((struct search *)arg)->sink;
    if (m->name.n > 0)
        sink->on_name(sink->arg, m->name, m->roles | CODE_IN_STRING);
    else if (m->token.kind == LEX_OP)
        sink->on_operator(sink->arg, m->token.text);
}

struct slice code_string_inner(const struct lex_token *t)
{
    const bool dollar = t->kind == LEX_DOLLAR;
    const char *open = memchr(t->text.p + dollar, dollar ? '$' : '\'', t->text.n - dollar);
    BUG_ON(!open);
    const size_t head = (size_t)(open + 1 - t->text.p);
    return (struct slice){open + 1, t->text.n - head - (dollar ? head : 1)};
}

/* Most strings are whole enough for the scanner, which also finds names that are no plain words. */
static void search_string(struct search *s, const struct lex_token *t)
{
    (void)mentions_scan(code_string_inner(t), MENTIONS_PLPGSQL,
                        s->syntax & ~(unsigned)LEX_BACKSLASH,
                        (struct mentions_sink){on_mention, s});
    search_text(s, t->text);
}

struct code_hints code_search_text(struct slice text, const struct code_sink *sink)
{
    BUG_ON(!sink);
    struct search s = {.sink = sink};
    search_text(&s, text);
    return s.out;
}

struct code_hints code_search_strings(struct slice sql, enum lex_syntax syntax,
                                      const struct code_sink *sink)
{
    BUG_ON(!sink);
    struct search s = {.syntax = syntax, .sink = sink};
    struct lexer lx;
    bool in_message = false;
    lex_init(&lx, sql, syntax);
    for (struct lex_token t = lex_next(&lx); t.kind > LEX_ERROR; t = lex_next(&lx)) {
        in_message = t.kind != LEX_SEMI && (in_message || slice_ieq(t.text, "raise"));
        if (lex_is_string(&t) && !in_message)
            search_string(&s, &t);
    }
    return s.out;
}
