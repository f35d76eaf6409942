#include "keepalive_sets.h"

#include <stdlib.h>

#include "replication/core/keepalive.h"
#include "proxy/pool/pool.h"
#include "session.h"

struct keepalive_sets {
    struct keepalive session, local;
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
    keepalive_override(step->local ? &sets->local : &sets->session, &set);
}

void keepalive_sets_settle(struct session *ss)
{
    BUG_ON(!ss->keepalive_sets);
    ss->keepalive_sets->local = (struct keepalive){0};
    if (ss->group->conf.pool_mode == POOL_SESSION)
        return;
    free(ss->keepalive_sets);
    ss->keepalive_sets = NULL;
}

void keepalive_sets_override(const struct session *ss, struct keepalive *k)
{
    if (ss->params)
        keepalive_override(k, &ss->params->keepalive);
    if (UNLIKELY(ss->keepalive_sets != NULL)) {
        keepalive_override(k, &ss->keepalive_sets->session);
        keepalive_override(k, &ss->keepalive_sets->local);
    }
}
