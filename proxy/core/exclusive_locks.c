#include "exclusive_locks.h"

#include "../../replication/base/bug.h"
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
static struct slotset parse_names(struct parser *p)
{
    struct slotset tables = {0};
    do {
        char buf[LEX_NAME_MAX + 1];
        struct slice name;
        (void)accept_word(p, "only");
        do {
            if ((p->at.kind != LEX_IDENT && p->at.kind != LEX_QIDENT) ||
                !lex_name(&p->at, buf, &name))
                return tables;
            p->at = lex_next(&p->lx);
        } while (accept_punct(p, '.'));
        slotset_add(&tables, slot_of_key(mentions_key(name)));
        if (p->at.kind == LEX_OP)
            p->at = lex_next(&p->lx);
    } while (accept_punct(p, ','));
    return tables;
}

/* True if the rest of a LOCK asks for the strongest mode and is willing to wait. */
static bool waits_for_readers(struct parser *p)
{
    if (accept_word(p, "in") &&
        !(accept_word(p, "access") && accept_word(p, "exclusive") && accept_word(p, "mode")))
        return false;
    return !accept_word(p, "nowait");
}

static void parse_statement(struct parser *p, struct exclusive_locks *out)
{
    const bool locks = accept_word(p, "lock");
    if (locks || accept_word(p, "truncate")) {
        (void)accept_word(p, "table");
    } else if (accept_word(p, "alter") || accept_word(p, "drop")) {
        (void)accept_word(p, "materialized");
        if (!accept_word(p, "table") && !accept_word(p, "view"))
            return;
        (void)(accept_word(p, "if") && accept_word(p, "exists"));
    } else {
        return;
    }
    const struct slotset tables = parse_names(p);
    if (locks && !waits_for_readers(p))
        return;
    slotset_merge(&out->tables, &tables);
    out->by_lock |= locks;
}

void exclusive_locks_add(struct exclusive_locks *out, struct slice sql, bool backslash)
{
    BUG_ON(!out);
    struct parser p;
    lex_init(&p.lx, sql, backslash);
    do {
        p.at = lex_next(&p.lx);
        parse_statement(&p, out);
        while (p.at.kind != LEX_SEMI && p.at.kind != LEX_END && p.at.kind != LEX_ERROR)
            p.at = lex_next(&p.lx);
    } while (p.at.kind == LEX_SEMI);
}
