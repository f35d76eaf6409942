#include "login_reuse.h"

bool login_reuse_unchanged(const struct login_terms *then, const struct login_terms *t)
{
    return then->now > t->changed_at && then->defaults == t->defaults;
}

/* The first run of the watch has nothing to compare with, so it misses an earlier change. */
static bool is_confirmed(const struct login_terms *then, const struct login_terms *t)
{
    return then->watched_until && t->now < t->watched_until && login_reuse_unchanged(then, t);
}

bool login_reuse_expired(enum login_reuse reuse, const struct login_terms *then,
                         const struct login_terms *t)
{
    return t->now - then->now >= (reuse == REUSE_BRIEFLY ? USEC_PER_SEC : t->ttl);
}

bool login_reuse_serves(enum login_reuse reuse, const struct login_terms *then,
                        const struct login_terms *t, bool overdue)
{
    if (login_reuse_expired(reuse, then, t) || (reuse == REUSE_WITHOUT_PRIMARY && t->primary_up))
        return false;
    if (reuse == REUSE_WITHOUT_ANSWER)
        return (!t->primary_up || overdue) && login_reuse_unchanged(then, t);
    return reuse == REUSE_BRIEFLY || is_confirmed(then, t);
}

usec_t login_reuse_password_ttl(const struct login_terms *t, bool in_clear)
{
    const bool changes_unseen = t->primary_up && (in_clear || t->hides_passwords);
    return changes_unseen && t->ttl > USEC_PER_SEC ? USEC_PER_SEC : t->ttl;
}

/* A primary without free connections must not lock out a user who knows the password. */
bool login_reuse_after_failure(enum login_reuse reuse, const struct login_terms *then,
                               const struct login_terms *t)
{
    return reuse == REUSE_WITHOUT_ANSWER ||
           (reuse == REUSE_WITHOUT_PRIMARY && is_confirmed(then, t));
}
