#include "local_step.h"

#include <string.h>

#include "replication/base/bug.h"
#include "plain_set.h"
#include "set_parse.h"
#include "sqllex.h"

/* The name is the last word of each of the three commands. */
static struct local_step savepoint_step(struct lexer *lx)
{
    const struct lex_token first = lex_next(lx);
    struct lex_token last = first;
    char folded[LEX_NAME_MAX + 1];
    struct slice name = {0};
    for (struct lex_token t = first; !lex_ends_statement(&t); t = lex_next(lx))
        last = t;
    const bool is_known =
        (last.kind == LEX_IDENT || last.kind == LEX_QIDENT) && lex_name(&last, folded, &name);
    return (struct local_step){.verb = lex_is(&first, "savepoint") ? LOCAL_SAVEPOINT
                                       : lex_is(&first, "release") ? LOCAL_RELEASE
                                                                   : LOCAL_ROLLBACK,
                               .traits = LOCAL_NEEDS_BLOCK,
                               .names = is_known ? slice_hash(name) | 1 : 0};
}

/* A value of DateStyle may leave a part of the last one in force. */
static void add_setting_name(struct local_step *step, struct slice name)
{
    step->names = step->names * UINT64_C(0x9e3779b97f4a7c15) + slice_hash(name);
    if (memchr(name.p, '.', name.n))
        step->traits |= LOCAL_CUSTOM;
    else if (slice_ieq(name, "role") || slice_ieq(name, "search_path"))
        step->traits |= LOCAL_SETS_CONTEXT;
    else if (slice_ieq(name, "datestyle"))
        step->traits |= LOCAL_RELATIVE;
    else if (!plain_set_suits_replica(name))
        step->traits |= LOCAL_USES_CONTEXT;
}

static struct local_step set_step(struct lexer *lx)
{
    struct local_step step = {.traits = LOCAL_NEEDS_BLOCK};
    struct set_command command;
    (void)lex_next(lx);
    set_parse_command(lx, SET_VERB_SET, &command);
    add_setting_name(&step, slice_of(command.name));
    for (struct lex_token t = lex_next(lx); !lex_ends_statement(&t); t = lex_next(lx))
        step.traits |= lex_is_word(&t, "current") ? LOCAL_RELATIVE : 0U;
    return step;
}

static struct local_step select_step(struct lexer *lx, const struct msg_bind_rest *values)
{
    struct local_step step = {0};
    struct set_call call;
    bool follows_name = false;
    for (struct lex_token t = lex_next(lx); !lex_ends_statement(&t); t = lex_next(lx)) {
        if (follows_name && lex_is_punct(&t, '(') &&
            set_parse_call(lx, (struct set_source){.values = values}, &call))
            add_setting_name(&step, call.name.text);
        follows_name = lex_is(&t, "set_config");
    }
    return step;
}

struct local_step local_step_of(enum txlocal kind, struct slice text, enum lex_syntax syntax,
                                const struct msg_bind_rest *values)
{
    struct lexer lx;
    BUG_ON(kind <= TXLOCAL_OTHER);
    if (kind == TXLOCAL_COMPUTED)
        return (struct local_step){.traits = LOCAL_CUSTOM | LOCAL_RELATIVE};
    lex_init(&lx, text, syntax);
    if (kind == TXLOCAL_SAVEPOINT)
        return savepoint_step(&lx);
    return kind == TXLOCAL_SET ? set_step(&lx) : select_step(&lx, values);
}
