#include "name_plan.h"

#include "replication/base/bug.h"

static enum name_plan plan_parse(const struct name_facts *f)
{
    if (f->meaning == NAME_UNNAMED)
        return PLAN_SET_UNNAMED;
    if (f->meaning != NAME_UNKNOWN)
        return f->meaning == NAME_MADE && f->held == HELD_STATEMENT ? PLAN_PASS : PLAN_DUPLICATE;
    if (f->over_limit)
        return PLAN_REFUSE_MEMORY;
    return f->maybe_made ? PLAN_PROBE : PLAN_ADD;
}

/* PostgreSQL does not run a statement whose result has changed, so one that is prepared again is compared first. */
static enum name_plan plan_use_parsed(const struct name_facts *f)
{
    if (f->held == HELD_STATEMENT)
        return PLAN_RENAME;
    if (f->describing)
        return PLAN_WAIT;
    if (f->held == HELD_CHANGED)
        return PLAN_REFUSE_CHANGED;
    return f->described ? PLAN_VERIFY : PLAN_PREPARE;
}

static enum name_plan plan_use(const struct name_facts *f)
{
    if (f->meaning == NAME_UNNAMED)
        return f->held == HELD_STATEMENT ? PLAN_PASS : PLAN_RESTORE_UNNAMED;
    if (f->meaning == NAME_PARSED)
        return plan_use_parsed(f);
    const bool foreign = f->meaning == NAME_UNKNOWN && f->held == HELD_STATEMENT;
    return f->reserved || foreign ? PLAN_HIDE : PLAN_PASS;
}

static enum name_plan plan_close(const struct name_facts *f)
{
    if (f->meaning == NAME_UNNAMED)
        return PLAN_SET_UNNAMED;
    const bool made = f->meaning == NAME_MADE || (f->meaning == NAME_UNKNOWN && f->maybe_made);
    return made ? PLAN_CLOSE_MADE : PLAN_CLOSE_LOCALLY;
}

enum name_plan name_plan_of(const struct name_facts *f)
{
    BUG_ON(f->held == HELD_CHANGED && f->meaning != NAME_PARSED);
    if (f->request == NAME_PARSE)
        return plan_parse(f);
    return f->request == NAME_CLOSE ? plan_close(f) : plan_use(f);
}
