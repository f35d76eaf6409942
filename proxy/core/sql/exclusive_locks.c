#include "exclusive_locks.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "mentions.h"

/* COMMAND [kind of object] name [, name]... rest */
enum place { AT_COMMAND = 0, AT_KIND, AT_NAME, BEHIND_NAME, AT_REST, IGNORED };

static const struct command {
    const char *word;
    /* Its names are relations also without TABLE in front of them. */
    bool names_relations;
    bool can_cascade, is_lock;
} commands[] = {
    {"lock", .names_relations = true, .is_lock = true},
    {"truncate", .names_relations = true, .can_cascade = true},
    {"cluster", .names_relations = true},
    {"repack", .names_relations = true},
    {"drop", .can_cascade = true},
    {.word = "alter"},
    {.word = "reindex"},
    {.word = "refresh"},
};

struct statement {
    struct exclusive_locks *out;
    enum place place;
    const struct command *command;
    struct footprint named;
    bool any_known;
};

static bool is_word(const struct mention *m, const char *word)
{
    return m->token.kind == LEX_IDENT && slice_eq(m->name, word);
}

static void end_statement(struct statement *s)
{
    if (s->command && s->place != IGNORED) {
        slotset_merge(&s->out->tables, &s->named.reads);
        s->out->any_known |= s->any_known;
    }
    *s = (struct statement){.out = s->out};
}

static enum place at_command(struct statement *s, const struct mention *m)
{
    for (s->command = commands; s->command < commands + ARRAY_LEN(commands); s->command++)
        if (is_word(m, s->command->word))
            return s->command->names_relations ? AT_NAME : AT_KIND;
    return IGNORED;
}

static enum place at_name(struct statement *s, const struct mention *m)
{
    if (is_word(m, "concurrently"))
        return IGNORED;
    if (is_word(m, "table") || is_word(m, "only") || is_word(m, "if") || is_word(m, "exists") ||
        m->name.n == 0 || lex_is_punct(&m->next, '.'))
        return AT_NAME;
    slotset_add(&s->named.reads, slot_of_key(m->key));
    s->any_known |= footprint_add_name(&s->named, s->out->map, m->key);
    return BEHIND_NAME;
}

static enum place at_rest(struct statement *s, const struct mention *m)
{
    struct lexer ahead = m->lexer;
    if (s->command->is_lock && is_word(m, "in")) {
        const struct lex_token second = lex_next(&ahead);
        return lex_is(&m->next, "access") && lex_is(&second, "exclusive") ? AT_REST : IGNORED;
    }
    if (s->command->can_cascade && is_word(m, "cascade"))
        slotset_add(&s->named.reads, SLOT_ANY_TABLE);
    return is_word(m, "concurrently") ? IGNORED : AT_REST;
}

static enum place next_place(struct statement *s, const struct mention *m)
{
    switch (s->place) {
    case AT_COMMAND:
        return at_command(s, m);
    case AT_KIND:
        if (is_word(m, "materialized") || is_word(m, "foreign"))
            return AT_KIND;
        return is_word(m, "table") || is_word(m, "view") ? AT_NAME : AT_REST;
    case AT_NAME:
        return at_name(s, m);
    case BEHIND_NAME:
        if (m->token.kind == LEX_OP)
            return BEHIND_NAME;
        return lex_is_punct(&m->token, ',') ? AT_NAME : at_rest(s, m);
    case AT_REST:
        return at_rest(s, m);
    case IGNORED:
        break;
    }
    return IGNORED;
}

static void on_mention(void *arg, const struct mention *m)
{
    struct statement *s = arg;
    if (m->token.kind == LEX_SEMI)
        end_statement(s);
    else
        s->place = next_place(s, m);
}

void exclusive_locks_add(struct exclusive_locks *out, struct slice sql, enum lex_syntax syntax)
{
    BUG_ON(!out);
    struct statement s = {.out = out};
    (void)mentions_scan(sql, MENTIONS_SQL, syntax, (struct mentions_sink){on_mention, &s});
    end_statement(&s);
}
