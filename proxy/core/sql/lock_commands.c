#include "lock_commands.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "sqllex.h"

/* A statement counts if it begins with `first` and has the word `with`, where that is given. */
static const struct {
    const char *first, *with;
} commands[] = {
    {"alter", NULL},      {"cluster", NULL},     {"create", "extension"}, {"create", "partition"},
    {"create", "policy"}, {"create", "replace"}, {"create", "rule"},      {"do", NULL},
    {"drop", NULL},       {"reassign", NULL},    {"refresh", NULL},       {"reindex", NULL},
    {"repack", NULL},     {"truncate", NULL},    {"vacuum", "full"},
};

static bool has_word(struct lexer rest, const char *word)
{
    for (struct lex_token t = lex_next(&rest); !lex_ends_statement(&t); t = lex_next(&rest))
        if (lex_is_word(&t, word))
            return true;
    return false;
}

static bool may_lock(const struct lex_token *first, struct lexer rest)
{
    if (lex_is_word(first, "lock"))
        return !has_word(rest, "in") || (has_word(rest, "access") && has_word(rest, "exclusive"));
    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        if (lex_is_word(first, commands[i].first) &&
            (!commands[i].with || has_word(rest, commands[i].with)))
            return true;
    return false;
}

static void add_reindexed(struct lexer rest, struct strbuf *out)
{
    char buf[LEX_NAME_MAX + 1];
    struct slice name;
    struct lex_token last = {0};
    if (has_word(rest, "database")) {
        strbuf_adds(out, LOCK_COMMANDS_ALL);
        return;
    }
    for (struct lex_token t = lex_next(&rest); !lex_ends_statement(&t); t = lex_next(&rest))
        last = t;
    if ((last.kind != LEX_IDENT && last.kind != LEX_QIDENT) || !lex_name(&last, buf, &name))
        return;
    strbuf_addc(out, ',');
    for (size_t i = 0; i < name.n; i++)
        strbuf_addf(out, "%02x", (uint8_t)name.p[i]);
}

bool lock_commands_find(struct slice sql, enum lex_syntax syntax, struct strbuf *reindexed)
{
    BUG_ON(!reindexed);
    bool found = false;
    struct lexer lx;
    struct lex_token t;
    lex_init(&lx, sql, syntax);
    do {
        t = lex_next(&lx);
        found |= may_lock(&t, lx);
        if (lex_is_word(&t, "reindex") && !has_word(lx, "concurrently"))
            add_reindexed(lx, reindexed);
        while (!lex_ends_statement(&t))
            t = lex_next(&lx);
    } while (t.kind == LEX_SEMI);
    return found;
}
