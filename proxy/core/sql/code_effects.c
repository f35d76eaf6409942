#include "code_effects.h"

#include <string.h>

#include "replication/base/bug.h"
#include "catalog_names.h"
#include "code_strings.h"
#include "dynamic_sql.h"
#include "pid_call.h"
#include "set_parse.h"
#include "sqlwords.h"

struct code {
    const struct code_sink *sink;
    struct slice body;
    struct code_summary out;
    /* The effects of DROP and CREATE INDEX do not count beside a temporary table. */
    unsigned unless_temporary;
    /* The present statement creates a table that stays. */
    bool creates_table;
    /* It has EXPLAIN or CREATE, behind which EXECUTE runs a prepared statement. */
    bool wraps_query;
    /* The body has a DO, whose code is a string. */
    bool has_block;
    /* The commands for cursors. */
    int opens, closes, fetches;
};

static bool is_temporary(struct slice word)
{
    static const char *const words[] = {"temp", "temporary", "local", "global"};
    return slice_ieq_any(word, words, ARRAY_LEN(words));
}

unsigned code_definition(struct slice command, struct slice object)
{
    /* These objects run code only if their text names it. */
    static const char *const quiet[] = {"index",  "materialized", "schema",    "table",
                                        "unique", "unlogged",     "statistics"};
    static const char *const shared[] = {"role", "user", "database", "system"};
    const bool creates = slice_ieq(command, "create"), alters = slice_ieq(command, "alter");
    const bool drops = slice_ieq(command, "drop");
    if (!(creates || alters || drops || slice_ieq(command, "import")) || is_temporary(object))
        return 0;
    if (slice_ieq_any(object, shared, ARRAY_LEN(shared)))
        return EFFECT_DEFINES_NAMES | (creates ? 0U : EFFECT_DEFINES_DEFAULTS);
    /* ALTER TABLE can give a view another name. */
    if (drops ||
        (slice_ieq_any(object, quiet, ARRAY_LEN(quiet)) && !(alters && slice_ieq(object, "table"))))
        return EFFECT_DEFINES_NAMES;
    return EFFECT_DEFINES_NAMES | EFFECT_DEFINES_CODE;
}

static bool is_setting_name(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        const uint8_t c = (uint8_t)s.p[i];
        const bool begins_part = i == 0 || s.p[i - 1] == '.';
        if (c > 127 || !((lex_classes[c] & LEX_CLASS_IDENT) || (c == '.' && !begins_part)))
            return false;
    }
    return s.n > 0 && s.n <= LEX_NAME_MAX && s.p[s.n - 1] != '.';
}

unsigned code_setting(struct slice name, enum setting_use use, const struct code_sink *sink)
{
    const bool named = is_setting_name(name), custom = named && memchr(name.p, '.', name.n);
    if (custom || (!named && use != SETTING_ASKED))
        sink->on_setting(sink->arg, named ? name : slice_of(NULL), use);
    if (use == SETTING_ASKED)
        return (custom ? 0U : EFFECT_PRIMARY) | (custom || !named ? EFFECT_ASKS : 0U);
    return EFFECTS_OF_CHANGE | (slice_ieq(name, "seed") ? EFFECT_SEED : 0U) |
           (!named || slice_ieq(name, "synchronous_commit") ? EFFECT_SYNC_COMMIT : 0U) |
           (!named && use == SETTING_SET ? EFFECT_UNNAMED_SETTING : 0U);
}

unsigned code_call(struct slice name, struct slice text, struct slice written,
                   const struct code_sink *sink)
{
    const unsigned effects = catalog_names_call(name);
    if ((effects & EFFECT_PINS) ||
        (slice_eq(name, PID_CALL_NAME) && !pid_call_is_compared(text, written)))
        sink->on_pin(sink->arg, name);
    return effects & ~(unsigned)EFFECT_PINS;
}

/* set_config() and current_setting() */
static unsigned setting_call(const struct code *c, struct lexer ahead, enum setting_use use)
{
    struct set_call call;
    (void)set_parse_call(&ahead, (struct set_source){0}, &call);
    return code_setting(call.name.verbatim ? call.name.text : slice_of(NULL),
                        call.local ? SETTING_SET_LOCAL : use, c->sink) |
           (use == SETTING_SET && call.value.is_null ? EFFECT_RESETS : 0U);
}

static unsigned setting_command(const struct code *c, const struct mention *m, enum set_verb verb)
{
    struct set_command command;
    struct lexer ahead = m->lexer;
    ahead.p = m->token.text.p + m->token.text.n;
    set_parse_command(&ahead, verb, &command);
    const enum setting_use use = command.local ? SETTING_SET_LOCAL : SETTING_SET;
    return code_setting(command.borrowed, verb == SET_VERB_SHOW ? SETTING_ASKED : use, c->sink) |
           (command.resets ? EFFECT_RESETS : 0U);
}

static unsigned definition_command(struct code *c, const struct mention *m)
{
    struct lexer ahead = m->lexer;
    struct lex_token object = m->next;
    const unsigned effects = code_definition(m->name, object.text);
    const unsigned always = EFFECTS_OF_CHANGE;
    if (slice_eq(m->name, "create") && !effects) {
        c->out.creates_temporary = true;
        while (is_temporary(object.text))
            object = lex_next(&ahead);
        /* A temporary view reaches other objects under a new name. */
        return always | (lex_is(&object, "view") ? code_definition(m->name, object.text) : 0U);
    }
    if (effects == EFFECT_DEFINES_NAMES &&
        (slice_eq(m->name, "drop") || lex_is(&object, "index") || lex_is(&object, "unique"))) {
        c->unless_temporary |= effects;
        return always;
    }
    c->creates_table |= effects == EFFECT_DEFINES_NAMES;
    return effects ? always | effects : 0U;
}

unsigned code_command(struct slice word)
{
    enum { SESSION = EFFECTS_OF_CHANGE, STATEFUL = EFFECT_PRIMARY | EFFECT_STATEFUL };
    static const struct {
        const char *word;
        unsigned effects;
    } commands[] = {
        {"reset", SESSION | EFFECT_RESETS},
        {"discard", SESSION},
        {"listen", SESSION},
        {"unlisten", SESSION},
        {"prepare", SESSION | EFFECT_PREPARED_NAMES},
        {"deallocate", SESSION | EFFECT_PREPARED_NAMES},
        {"alter", EFFECT_PRIMARY | EFFECT_EXCLUDES_READERS},
        {"truncate", EFFECT_PRIMARY | EFFECT_EXCLUDES_READERS},
        {"lock", EFFECT_PRIMARY | EFFECT_EXCLUDES_READERS},
        {"refresh", EFFECT_PRIMARY | EFFECT_EXCLUDES_READERS},
        {"cluster", EFFECT_PRIMARY | EFFECT_EXCLUDES_READERS},
        {"reindex", EFFECT_PRIMARY | EFFECT_EXCLUDES_READERS},
        {"repack", EFFECT_PRIMARY | EFFECT_EXCLUDES_READERS},
        {"reassign", EFFECT_PRIMARY | EFFECT_EXCLUDES_READERS},
        {"notify", STATEFUL},
        /* A cursor exists on one node only. */
        {"open", STATEFUL},
        {"fetch", STATEFUL},
        {"move", STATEFUL},
        {"close", STATEFUL},
    };
    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        if (slice_eq(word, commands[i].word))
            return commands[i].effects;
    return 0;
}

static bool count_cursor_command(struct code *c, struct slice word)
{
    if (slice_eq(word, "open"))
        c->opens++;
    else if (slice_eq(word, "close"))
        c->closes++;
    else if (slice_eq(word, "fetch") || slice_eq(word, "move"))
        c->fetches++;
    else
        return false;
    return true;
}

static unsigned command_effects(struct code *c, const struct mention *m)
{
    const bool string_follows = lex_is_string(&m->next);
    if (slice_eq(m->name, "set"))
        return setting_command(c, m, SET_VERB_SET);
    if (slice_eq(m->name, "show"))
        return setting_command(c, m, SET_VERB_SHOW);
    if (slice_eq(m->name, "load") && string_follows)
        return EFFECTS_OF_CHANGE | EFFECT_LOAD;
    if (slice_eq(m->name, "do") && (string_follows || lex_is(&m->next, "language"))) {
        c->has_block = true;
        return EFFECTS_OF_OPAQUE;
    }
    if (count_cursor_command(c, m->name))
        return EFFECT_PRIMARY;
    return code_command(m->name) | definition_command(c, m);
}

static void on_key_word(struct code *c, const struct mention *m)
{
    static const char *const with_code[] = {"default", "check", "like", "generated"};
    static const char *const matches[] = {"like", "ilike", "similar"};
    static const char *const of_session[] = {"current_user", "current_role", "current_schema",
                                             "session_user", "system_user",  "user"};
    c->out.names_session |= slice_ieq_any(m->name, of_session, ARRAY_LEN(of_session));
    c->wraps_query |= slice_eq(m->name, "explain") || slice_eq(m->name, "create");
    if (c->wraps_query && slice_eq(m->name, "execute"))
        c->out.effects |= EFFECT_PREPARED_NAMES;
    /* EXPLAIN can stand in front of CREATE. */
    if ((m->roles & MENTION_COMMAND) || slice_eq(m->name, "create"))
        c->out.effects |= command_effects(c, m);
    if (slice_eq(m->name, "with") && lex_is(&m->next, "hold"))
        c->out.effects |= EFFECTS_OF_CHANGE;
    if (c->creates_table && slice_ieq_any(m->name, with_code, ARRAY_LEN(with_code)))
        c->out.effects |= EFFECT_DEFINES_CODE;
    if (slice_ieq_any(m->name, matches, ARRAY_LEN(matches)))
        c->sink->on_operator(c->sink->arg, slice_of("!~~*"));
}

static void on_name(struct code *c, const struct mention *m)
{
    const bool bare = m->token.kind == LEX_IDENT && !(m->roles & MENTION_QUALIFIED);
    const bool call = m->roles & MENTION_CALL;
    if (bare)
        on_key_word(c, m);
    if (call && slice_eq(m->name, "current_setting")) {
        c->out.effects |= setting_call(c, m->lexer, SETTING_ASKED);
    } else if (call && slice_eq(m->name, "set_config")) {
        c->out.effects |= setting_call(c, m->lexer, SETTING_SET);
    } else if ((m->roles & MENTION_TARGET) && slice_eq(m->name, "pg_settings")) {
        c->out.effects |= EFFECTS_OF_CHANGE | EFFECT_SYNC_COMMIT;
    } else if (!slice_starts(m->name, "inet_server_")) {
        /* No node has the address that the client knows. A STABLE function around it is the way to
         * ask which node has run a read. */
        c->out.effects |=
            call ? code_call(m->name, c->body, m->token.text, c->sink) : catalog_names_use(m->name);
    }
    if (!bare || (m->roles & MENTION_TARGET) || !(word_find(m->name).flags & WORD_RESERVED))
        c->sink->on_name(c->sink->arg, m->name, m->roles);
}

static void on_mention(void *arg, const struct mention *m)
{
    struct code *c = arg;
    if (m->name.n > 0)
        on_name(c, m);
    else if (m->token.kind == LEX_OP)
        c->sink->on_operator(c->sink->arg, m->token.text);
    else if (m->token.kind == LEX_SEMI)
        c->creates_table = c->wraps_query = false;
    else if (lex_is_string(&m->token) && catalog_names_time_literal(m->token.text))
        c->out.effects |= EFFECT_TIME | EFFECT_FOLDS;
}

unsigned code_unreadable(struct slice body, const struct code_sink *sink)
{
    const struct code_hints hints = code_search_text(body, sink);
    if (hints.has_execute)
        sink->on_pin(sink->arg, slice_of(NULL));
    return EFFECTS_OF_OPAQUE | hints.effects;
}

struct code_summary code_scan(struct slice body, const char *arguments,
                              enum mentions_language language, enum lex_syntax syntax,
                              const struct code_sink *sink)
{
    BUG_ON(language == MENTIONS_STATEMENTS);
    struct code c = {.sink = sink, .body = body};
    const unsigned facts =
        mentions_scan(body, language, syntax, (struct mentions_sink){on_mention, &c});
    c.out.facts = facts;
    c.out.effects |= c.out.creates_temporary ? 0U : c.unless_temporary;
    /* read_functions may list code that closes the cursors which it opens. */
    if (c.opens != c.closes || (c.fetches > 0 && c.opens == 0))
        c.out.effects |= EFFECT_STATEFUL;
    if (facts & MENTIONS_SELECT_INTO)
        c.out.effects |= EFFECTS_OF_CHANGE | EFFECT_DEFINES_NAMES;
    if (facts & MENTIONS_UNREADABLE) {
        c.out.effects |= code_unreadable(body, sink);
    } else if ((facts & MENTIONS_EXECUTES) || (c.out.effects & EFFECT_OPAQUE)) {
        const struct code_hints hints = code_search_strings(body, syntax, sink);
        c.out.effects |= EFFECTS_OF_OPAQUE | hints.effects;
        /* In SQL, EXECUTE runs a prepared statement. In PL/pgSQL, the whole command may come from
         * an argument or a table. */
        const bool executes = facts & MENTIONS_EXECUTES;
        if (executes && language == MENTIONS_SQL)
            c.out.effects |= EFFECT_PREPARED_NAMES;
        else if (executes && !hints.has_command)
            c.out.effects |= EFFECT_DEFINES_NAMES | EFFECT_DEFINES_CODE;
        const enum dynamic_sql commands = executes && language == MENTIONS_PLPGSQL
                                              ? dynamic_sql_judge(body, arguments, syntax)
                                              : DYNAMIC_CONSTANT;
        if ((c.has_block && hints.has_execute) || commands == DYNAMIC_UNKNOWN)
            sink->on_pin(sink->arg, slice_of(NULL));
        else if (commands == DYNAMIC_JOINED)
            sink->on_name(sink->arg, slice_of(CODE_ANY_RELATION),
                          CODE_IN_STRING | (hints.has_write ? MENTION_TARGET : 0U));
    }
    return c.out;
}
