#include "dbcommand.h"

/* What stands between quotes, each doubled one once. */
static bool take_quoted(struct slice text, char out[LEX_NAME_MAX + 1])
{
    const char quote = text.p[0];
    size_t n = 0;
    for (size_t i = 1; i + 1 < text.n; i++) {
        if (n == LEX_NAME_MAX)
            return false;
        out[n++] = text.p[i];
        i += text.p[i] == quote;
    }
    out[n] = 0;
    return n > 0;
}

/* An identifier; or, as the value of an option, a string. */
static bool take_name(const struct lex_token *t, char out[LEX_NAME_MAX + 1])
{
    struct slice name;
    char buf[LEX_NAME_MAX + 1];
    if (t->kind == LEX_QIDENT || t->kind == LEX_STRING)
        return take_quoted(t->text, out);
    if (t->kind != LEX_IDENT || !lex_name(t, buf, &name))
        return false;
    memcpy(out, name.p, name.n);
    out[name.n] = 0;
    return true;
}

/* DROP DATABASE [IF EXISTS] name [[WITH] (FORCE)] */
static bool parse_drop(struct lexer *lx, struct dbcommand *out)
{
    struct lex_token t = lex_next(lx);
    if (lex_is(&t, "if") && t.kind == LEX_IDENT) {
        struct lexer ahead = *lx;
        const struct lex_token then = lex_next(&ahead);
        if (lex_is(&then, "exists")) {
            *lx = ahead;
            t = lex_next(lx);
        }
    }
    if (!take_name(&t, out->database))
        return false;
    out->goes = true;
    for (t = lex_next(lx); !lex_ends_statement(&t); t = lex_next(lx))
        out->force |= lex_is(&t, "force");
    return true;
}

/* ALTER DATABASE name RENAME TO ..., SET TABLESPACE ... */
static bool parse_alter(struct lexer *lx, struct dbcommand *out)
{
    struct lex_token t = lex_next(lx);
    if (!take_name(&t, out->database))
        return false;
    t = lex_next(lx);
    out->goes = lex_is(&t, "rename");
    if (out->goes)
        return true;
    const struct lex_token what = lex_next(lx);
    return lex_is(&t, "set") && lex_is(&what, "tablespace");
}

/* CREATE DATABASE name [WITH] [option [=] value]...; the template is copied, and is template1 if none is named. */
static bool parse_create(struct lexer *lx, struct dbcommand *out)
{
    static const char template1[] = "template1";
    memcpy(out->database, template1, sizeof(template1));
    struct lex_token t = lex_next(lx); /* the new one's name */
    for (t = lex_next(lx); !lex_ends_statement(&t); t = lex_next(lx)) {
        if (!lex_is(&t, "template") || t.kind != LEX_IDENT)
            continue;
        t = lex_next(lx);
        if (t.kind == LEX_OP)
            t = lex_next(lx);
        return lex_is(&t, "default") || take_name(&t, out->database);
    }
    return true;
}

bool dbcommand_parse(struct slice sql, enum lex_syntax syntax, struct dbcommand *out)
{
    struct lexer lx;
    lex_init(&lx, sql, syntax);
    *out = (struct dbcommand){.force = false};
    struct lex_token verb = lex_next(&lx);
    while (verb.kind == LEX_SEMI)
        verb = lex_next(&lx);
    const struct lex_token what = lex_next(&lx);
    if (!lex_is(&what, "database"))
        return false;
    if (lex_is(&verb, "drop"))
        return parse_drop(&lx, out);
    if (lex_is(&verb, "alter"))
        return parse_alter(&lx, out);
    return lex_is(&verb, "create") && parse_create(&lx, out);
}
