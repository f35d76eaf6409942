#include "keepalive_sets.h"

#include <stdlib.h>

#include "replication/core/keepalive.h"
#include "proxy/pool/pool.h"
#include "session.h"

struct keepalive_sets {
    struct keepalive session, local;
    /* The SETs of earlier transactions, which may have been rolled back. */
    struct keepalive earlier;
};

void keepalive_sets_note(struct session *ss, const struct setting_step *step)
{
    struct keepalive set = {0};
    if (!step->certain)
        return;
    if (step->action == SETTING_FILLS)
        keepalive_take(&set, step->name, step->value);
    if (set.given && !ss->keepalive_sets)
        ss->keepalive_sets = calloc(1, sizeof(*ss->keepalive_sets));
    struct keepalive_sets *sets = ss->keepalive_sets;
    if (LIKELY(!sets) || (!set.given && step->action != SETTING_RESETS))
        return;
    keepalive_forget(&sets->local, step->name);
    if (!step->local)
        keepalive_forget(&sets->session, step->name);
    if (!step->local && !set.given)
        keepalive_forget(&sets->earlier, step->name);
    keepalive_override(step->local ? &sets->local : &sets->session, &set);
}

void keepalive_sets_settle(struct session *ss)
{
    struct keepalive_sets *sets = ss->keepalive_sets;
    BUG_ON(!sets);
    sets->local = (struct keepalive){0};
    if (ss->group->conf.pool_mode == POOL_SESSION)
        return;
    keepalive_override(&sets->earlier, &sets->session);
    sets->session = (struct keepalive){0};
}

/* On a Unix socket the backend shows each keepalive setting as 0. The value then comes from the
 * session's start-up parameters and SETs. */
static void override_by_settings(const struct session *ss, struct keepalive *k)
{
    const struct keepalive *shown = &ss->params->keepalive;
    struct keepalive asked = ss->base ? ss->base->keepalive : (struct keepalive){0};
    if (ss->keepalive_sets)
        keepalive_override(&asked, &ss->keepalive_sets->earlier);
    for (enum keepalive_setting i = 0; i < KEEPALIVE_NR; i++)
        if (keepalive_gives(shown, i))
            keepalive_give(k, i, shown->values[i] ? shown->values[i] : asked.values[i]);
}

void keepalive_sets_override(const struct session *ss, struct keepalive *k)
{
    if (ss->params && UNLIKELY(ss->params->keepalive.given))
        override_by_settings(ss, k);
    if (UNLIKELY(ss->keepalive_sets != NULL)) {
        keepalive_override(k, &ss->keepalive_sets->session);
        keepalive_override(k, &ss->keepalive_sets->local);
    }
}
