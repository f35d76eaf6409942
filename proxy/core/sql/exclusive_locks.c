#include "exclusive_locks.h"

#include "replication/base/bug.h"
#include "mentions.h"
#include "sqllex.h"

struct parser {
    struct lexer lx;
    struct lex_token at;
};

static bool accept_word(struct parser *p, const char *word)
{
    const bool found = p->at.kind == LEX_IDENT && lex_is(&p->at, word);
    if (found)
        p->at = lex_next(&p->lx);
    return found;
}

static bool accept_punct(struct parser *p, char c)
{
    const bool found = lex_is_punct(&p->at, c);
    if (found)
        p->at = lex_next(&p->lx);
    return found;
}

/* [ONLY] [schema.]name [*], ... */
static struct slotset parse_names(struct parser *p, const struct table_map *map)
{
    struct footprint named = {0};
    do {
        char buf[LEX_NAME_MAX + 1];
        struct slice name;
        (void)accept_word(p, "only");
        do {
            if ((p->at.kind != LEX_IDENT && p->at.kind != LEX_QIDENT) ||
                !lex_name(&p->at, buf, &name))
                return named.reads;
            p->at = lex_next(&p->lx);
        } while (accept_punct(p, '.'));
        slotset_add(&named.reads, slot_of_key(mentions_key(name)));
        footprint_add_name(&named, map, mentions_key(name));
        if (p->at.kind == LEX_OP)
            p->at = lex_next(&p->lx);
    } while (accept_punct(p, ','));
    return named.reads;
}

/* True if the rest of a LOCK asks for the strongest mode. */
static bool excludes_readers(struct parser *p)
{
    return !accept_word(p, "in") || (accept_word(p, "access") && accept_word(p, "exclusive"));
}

/* The words between the command and its names. True if they say that the names are relations. */
static bool accept_relation(struct parser *p)
{
    (void)(accept_word(p, "materialized") || accept_word(p, "foreign"));
    const bool found = accept_word(p, "table") || accept_word(p, "view");
    (void)(accept_word(p, "if") && accept_word(p, "exists"));
    (void)accept_word(p, "concurrently");
    return found;
}

static bool at_statement_end(const struct parser *p)
{
    return p->at.kind == LEX_SEMI || p->at.kind == LEX_END || p->at.kind == LEX_ERROR;
}

static void parse_statement(struct parser *p, struct exclusive_locks *out)
{
    const bool locks = accept_word(p, "lock"), drops = !locks && accept_word(p, "drop");
    const bool truncates = !locks && !drops && accept_word(p, "truncate");
    const bool names_follow = locks || truncates || accept_word(p, "cluster");
    if (!names_follow && !drops && !accept_word(p, "alter") && !accept_word(p, "reindex") &&
        !accept_word(p, "refresh"))
        return;
    if (accept_relation(p) || names_follow) {
        const struct slotset tables = parse_names(p, out->map);
        if (locks && !excludes_readers(p))
            return;
        slotset_merge(&out->tables, &tables);
        out->by_lock |= locks;
    }
    for (; (drops || truncates) && !at_statement_end(p); p->at = lex_next(&p->lx))
        if (lex_is(&p->at, "cascade"))
            slotset_add(&out->tables, SLOT_ANY_TABLE);
}

void exclusive_locks_add(struct exclusive_locks *out, struct slice sql, bool backslash)
{
    BUG_ON(!out);
    struct parser p;
    lex_init(&p.lx, sql, backslash);
    do {
        p.at = lex_next(&p.lx);
        parse_statement(&p, out);
        while (!at_statement_end(&p))
            p.at = lex_next(&p.lx);
    } while (p.at.kind == LEX_SEMI);
}
