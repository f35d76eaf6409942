#include "txsettings.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/sqllex.h"

enum { HEAD_WORDS = 3 };

/* The first tokens of a statement, and its last one. */
struct outline {
    struct lex_token head[HEAD_WORDS], last;
    size_t n_tokens;
};

/* Semicolons do not end a statement within parentheses (CREATE RULE), nor within BEGIN ATOMIC. */
static struct outline read_statement(struct lexer *lx)
{
    struct outline o = {};
    size_t depth = 0;
    for (struct lex_token t = lex_next(lx); t.kind > LEX_ERROR; t = lex_next(lx)) {
        if (t.kind == LEX_SEMI && depth == 0) {
            if (o.n_tokens > 0)
                break;
            continue;
        }
        const bool creates = lex_is_word(&o.head[0], "create");
        if (creates && (lex_is_punct(&t, '(') || lex_is_word(&t, "case") ||
                        (lex_is_word(&t, "atomic") && lex_is_word(&o.last, "begin"))))
            depth++;
        else if (depth > 0 && (lex_is_punct(&t, ')') || lex_is_word(&t, "end")))
            depth--;
        if (o.n_tokens < HEAD_WORDS)
            o.head[o.n_tokens] = t;
        o.n_tokens++;
        o.last = t;
    }
    return o;
}

static enum txsettings_verb verb_of(const struct outline *o)
{
    const struct lex_token *first = &o->head[0], *second = &o->head[1];
    if (lex_is_word(first, "savepoint"))
        return TXSETTINGS_SAVEPOINT;
    if (lex_is_word(first, "release"))
        return TXSETTINGS_RELEASE;
    if (lex_is_word(first, "reset"))
        return lex_is_word(second, "all") ? TXSETTINGS_RESET_ALL : TXSETTINGS_OTHER;
    /* PREPARE TRANSACTION keeps a SET, as COMMIT does. */
    if (lex_is_word(first, "prepare"))
        return lex_is_word(second, "transaction") && o->n_tokens == HEAD_WORDS ? TXSETTINGS_COMMIT
                                                                               : TXSETTINGS_OTHER;
    if (lex_is_word(second, "prepared"))
        return TXSETTINGS_OTHER;
    if (lex_is_word(first, "commit") || lex_is_word(first, "end"))
        return TXSETTINGS_COMMIT;
    if (!lex_is_word(first, "rollback") && !lex_is_word(first, "abort"))
        return TXSETTINGS_OTHER;
    return lex_is_word(second, "to") || lex_is_word(&o->head[2], "to") ? TXSETTINGS_ROLLBACK_TO
                                                                       : TXSETTINGS_ROLLBACK;
}

bool txsettings_next(struct lexer *lx, struct txsettings_step *out)
{
    const struct outline o = read_statement(lx);
    char folded[LEX_NAME_MAX + 1];
    struct slice name;
    if (o.n_tokens == 0)
        return false;
    /* A name that needs decoding is compared as it is written. */
    if (!lex_name(&o.last, folded, &name))
        name = o.last.text;
    *out = (struct txsettings_step){.verb = verb_of(&o), .name = slice_hash(name)};
    return true;
}

/* Returns the number of savepoints up to the newest one with this name, or 0 if there is none. */
static size_t count_up_to(const struct txsettings *t, uint64_t name)
{
    size_t n = t->n_savepoints;
    while (n > 0 && t->savepoints[n - 1].name != name)
        n--;
    return n;
}

static void add_savepoint(struct txsettings *t, uint64_t name)
{
    enum { HALF = TXSETTINGS_SAVEPOINTS_MAX / 2 };
    if (t->n_savepoints == TXSETTINGS_SAVEPOINTS_MAX) {
        memcpy(t->savepoints, t->savepoints + HALF, HALF * sizeof(*t->savepoints));
        t->n_savepoints = HALF;
    }
    t->savepoints[t->n_savepoints++] = (struct txsettings_savepoint){name, t->now};
}

static void end_transaction(struct txsettings *t, bool commits)
{
    if (commits)
        t->at_begin = t->now;
    t->now = t->at_begin;
    t->n_savepoints = 0;
    t->has_failed = false;
}

void txsettings_apply(struct txsettings *t, struct txsettings_step step)
{
    switch (step.verb) {
    case TXSETTINGS_SAVEPOINT:
        add_savepoint(t, step.name);
        return;
    case TXSETTINGS_RELEASE:
        t->n_savepoints = count_up_to(t, step.name);
        t->n_savepoints -= t->n_savepoints > 0;
        return;
    case TXSETTINGS_ROLLBACK_TO:
        t->n_savepoints = count_up_to(t, step.name);
        t->now = t->n_savepoints > 0 ? t->savepoints[t->n_savepoints - 1].values : t->at_begin;
        t->has_failed = false;
        return;
    case TXSETTINGS_COMMIT:
    case TXSETTINGS_ROLLBACK:
        end_transaction(t, step.verb == TXSETTINGS_COMMIT && !t->has_failed);
        return;
    case TXSETTINGS_RESET_ALL:
        t->now = (struct txsettings_values){.was_reset = true};
        return;
    case TXSETTINGS_OTHER:
        return;
    }
}

void txsettings_store(struct txsettings_values *v, int index, const char *value)
{
    BUG_ON(index < 0 || index >= TXSETTINGS_NR);
    char *text = v->text[index];
    size_t n = 0;
    for (; value && *value && n < TXSETTINGS_VALUE_MAX - 1; value++)
        if (*value != ' ')
            text[n++] = *value;
    text[n] = '\0';
}
