/* Commits that nobody but the primary need have: synchronous_commit below `on` in quorum mode. Pure.
 *
 * Known are what a transaction's texts set, what the session has set (its start-up parameters included), and what role,
 * database and server say. What a function sets within is not seen before the state look, if it lasts until then. */
#ifndef TANIST_CORE_WEAK_H
#define TANIST_CORE_WEAK_H

#include "proxy/core/sql/classify.h"

/* What a session of this user and database begins with. defaults: struct topology.commit_defaults. */
enum classify_commit weak_default(const char *defaults, const char *user, const char *dbname);

struct weak_look {
    enum classify_commit text;    /* of the transaction's texts, the last that says something */
    enum classify_commit session; /* what the session has set; COMMIT_KEPT: nothing */
    enum classify_commit initial; /* weak_default */
};
/* Would a commit now be one that a failover may lose? */
bool weak_is(const struct weak_look *l);

#endif
