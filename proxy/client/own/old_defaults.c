#include "old_defaults.h"

#include <stdio.h>

#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/server_lease.h"
#include "proxy/context/worker.h"
#include "proxy/wire/errresp.h"
#include "own_answers.h"

enum { NAME_SHOWN_MAX = 80 };

static enum kept_defaults meet(struct client *c, const struct login_record *other,
                               const char **lost)
{
    /* The transaction's own backend has the session's defaults, and a replica is compared with it. */
    if (c->session.parked)
        return KEPT_ALREADY;
    const enum kept_defaults kept = kept_defaults_meet(&c->session, other, lost);
    if (c->session.params->unflushed)
        client_async_begin(c);
    return kept;
}

/* A default that is lost ends the session only when that needs such a backend. */
void old_defaults_follow_group(struct client *c)
{
    const char *lost;
    if (c->session.defaults.record)
        (void)meet(c, &c->group->defaults.login, &lost);
}

void old_defaults_close(struct client *c, const char *name)
{
    char message[NAME_SHOWN_MAX + 120];
    snprintf(message, sizeof(message),
             "terminating connection because ALTER ROLE or ALTER DATABASE has changed %.*s, and "
             "the session cannot keep its value",
             NAME_SHOWN_MAX, name && slice_is_ascii(slice_of(name)) ? name : "a setting");
    client_fatal(c, ERRRESP_ADMIN_SHUTDOWN, message, "The statement has not run. Connect again.");
}

enum step_stop old_defaults_meet_server(struct client *c)
{
    struct server *s = c->session.server;
    const struct login_record *newest = &c->group->defaults.login;
    const char *lost = NULL;
    char name[NAME_SHOWN_MAX + 1];
    const enum kept_defaults kept = meet(c, &s->own_defaults.login, &lost);
    if (kept == KEPT_ALREADY)
        return STEP_GOES_ON;
    /* A later login to the primary has shown that the backend is the outdated one. */
    const bool replaces = kept == KEPT_NOT && !c->on_replica &&
                          kept_defaults_suit(&c->session, newest) &&
                          s->connected_at < newest->connected_at;
    s->close_after |= replaces;
    (void)str_copy(name, sizeof(name), lost ? lost : "");
    client_release_unused(c);
    if (kept == KEPT_NOW || replaces)
        return STEP_RESTART;
    old_defaults_close(c, name);
    return STEP_CLOSED;
}
