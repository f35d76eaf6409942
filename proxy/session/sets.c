/* What plain SETs (core/sql/plain_set.h) do to a session. */
#include "session.h"

#include <stdlib.h>

#include "proxy/core/session/batch.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/pool.h"
#include "session_private.h"

void session_note_set(struct session *ss, const struct plain_set *set)
{
    const struct classification one = {.touches = set->local ? TOUCH_LOCAL : TOUCH_SETTINGS,
                                       .settings = {set->name},
                                       .n_settings = 1};
    /* Only a custom setting leaves a trace of its local value. */
    if (!set->local || memchr(set->name.p, '.', set->name.n))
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
    ss->sets->form = set->form;
    look_name_add(&ss->sets->names, set->name);
}

bool session_spells_anew(const struct session *ss)
{
    return look_names_have(ss->names, "client_encoding") && !params_plain_ascii(&ss->params->p);
}

bool session_only_sets(const struct session *ss)
{
    return ss->sets && !ss->sets->names.full && ss->tx == TX_IDLE &&
           ss->touches == TOUCH_SETTINGS && !ss->releases && !ss->refill &&
           !(ss->facts & ~(unsigned)FACT_ALL_SETTINGS) && !session_is_bound(ss) &&
           ss->subs.count == 0 && !session_spells_anew(ss);
}

bool session_run_set(struct session *ss, const struct plain_set *set)
{
    char name[LEX_NAME_MAX + 1], value[PARAMS_BYTES_MAX / 4];
    struct params p;
    struct err e;
    BUG_ON(ss->server || !set->value.p || set->local);
    params_copy(&p, &ss->params->p);
    if (!slice_copy(name, sizeof(name), set->name) ||
        !slice_copy(value, sizeof(value), set->value) || params_set(&p, name, value, &e) < 0 ||
        !session_set_params(ss, &p))
        return false;
    session_noticed_nothing(ss);
    return true;
}
