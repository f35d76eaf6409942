/* What plain SETs (core/sql/plain_set.h) do to a session. */
#include "session.h"

#include <stdlib.h>
#include <string.h>

#include "proxy/core/session/batch.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/pool.h"
#include "modules.h"
#include "session_private.h"

enum { FACTS_OF_RESET = FACT_ALL_SETTINGS | FACT_RESETS };

static bool may_have(const struct params *p, struct slice name)
{
    char text[LEX_NAME_MAX + 1];
    return !slice_copy(text, sizeof(text), name) || params_get(p, text);
}

void session_note_set(struct session *ss, const struct plain_set *set)
{
    const bool custom = memchr(set->name.p, '.', set->name.n) != NULL;
    /* A custom setting is tracked by its value alone, so its reset counts as an ordinary SET. */
    const bool resets = set->resets && (!custom || may_have(&ss->base->p, set->name));
    const struct classification one = {.touches = set->local ? TOUCH_LOCAL : TOUCH_SETTINGS,
                                       .facts = resets ? FACTS_OF_RESET : 0U,
                                       .settings = {set->name},
                                       .n_settings = 1};
    /* Only a custom setting leaves a trace of its local value. */
    if (!set->local || custom)
        session_note_statement(ss, &one, true);
    if (set->local || ss->tx != TX_IDLE)
        return;
    if (!ss->sets)
        ss->sets = calloc(1, sizeof(*ss->sets));
    if (!ss->sets) {
        ss->touches |= LOOK_STATE;
        return;
    }
    ss->sets->may_learn = ss->sets->n++ == 0 && set->value.p;
    ss->sets->n_resets += resets && !custom;
    ss->sets->form = set->form;
    look_name_add(&ss->sets->names, set->name);
}

bool session_spells_anew(const struct session *ss)
{
    return look_names_have(ss->names, "client_encoding") && !params_plain_ascii(&ss->params->p);
}

/* Every role may set a custom setting that no module defines. */
bool session_may_borrow_right(const struct session *ss)
{
    if (!params_get(&ss->params->p, "role") && !look_names_have(ss->names, "role"))
        return false;
    uint16_t at = 0;
    for (const char *name; ss->names && look_name_next(ss->names, &at, &name);)
        if (strchr(name, '.') && modules_may_define(ss->group->catalog, name))
            return true;
    /* A SET has that fact alone unless look_name_kind knows that every role may make it. */
    return (ss->facts & FACTS_OF_RESET) == FACT_ALL_SETTINGS;
}

bool session_only_sets(const struct session *ss)
{
    if (!ss->sets || ss->sets->names.full)
        return false;
    const bool only_resets = ss->sets->n_resets == ss->sets->n;
    const unsigned harmless = only_resets ? FACTS_OF_RESET : FACT_ALL_SETTINGS;
    return ss->tx == TX_IDLE && ss->touches == TOUCH_SETTINGS && !ss->releases &&
           (only_resets || !ss->refill) && !(ss->facts & ~harmless) && !session_is_bound(ss) &&
           ss->subs.count == 0 && !session_spells_anew(ss) && !session_may_borrow_right(ss);
}

bool session_resets_nothing(const struct session *ss, const struct plain_set *set)
{
    return set->resets && !memchr(set->name.p, '.', set->name.n) &&
           look_name_kind(set->name) == LOOK_NAME_PLAIN && !may_have(&ss->params->p, set->name);
}

static bool change_placeholder(struct session *ss, const struct plain_set *set)
{
    char name[LEX_NAME_MAX + 1], value[PARAMS_BYTES_MAX / 4];
    struct params p;
    struct err e;
    params_copy(&p, &ss->params->p);
    return slice_copy(name, sizeof(name), set->name) &&
           slice_copy(value, sizeof(value), set->value) && params_set(&p, name, value, &e) == 0 &&
           session_set_params(ss, &p);
}

bool session_run_set(struct session *ss, const struct plain_set *set)
{
    BUG_ON(ss->server || set->local);
    BUG_ON(!set->value.p && !session_resets_nothing(ss, set));
    if (set->value.p && !change_placeholder(ss, set))
        return false;
    session_noticed_nothing(ss);
    return true;
}
