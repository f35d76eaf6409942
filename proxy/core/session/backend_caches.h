/* A backend caches two things of the sessions that have used it, which no query can show or copy:
 * the numbers of currval() and lastval(), and the plans of prepared statements and PL/pgSQL. These
 * records say whose they are. A zeroed record describes a cache that was just discarded. Pure.
 *
 * A session is given by its serial, which is neither 0 nor CACHE_SEVERAL. */
#ifndef TANIST_CORE_BACKEND_CACHES_H
#define TANIST_CORE_BACKEND_CACHES_H

#include <stdint.h>

#include "replication/base/clock.h"

#define CACHE_SEVERAL UINT64_MAX

/* This key stands for settings that are not known. It equals no key, not even itself. */
enum { PLANS_KEY_UNKNOWN = 0 };

struct cached_numbers {
    /* This session has written last. */
    uint64_t written_by;
    /* The backend may also have numbers that this session must not get. */
    bool mixed;
    /* All numbers were drawn after this time. */
    usec_t since;
};

struct cached_plans {
    uint64_t made_by;
    /* The settings under which all plans were made: params_plan_key. */
    uint64_t key;
    /* A plan may hold a value that is right only for this session. */
    uint64_t folded_by;
};

/* Returns who has used a cache, after `session` has used it too. */
static inline uint64_t cache_add_user(uint64_t users, uint64_t session)
{
    return users == 0 || users == session ? session : CACHE_SEVERAL;
}

/* Returns true if a session could get a wrong number. owns: its latest write is the backend's. */
static inline bool numbers_are_foreign(const struct cached_numbers *n, bool owns)
{
    return n->mixed || (n->written_by != 0 && !owns);
}

/* Returns true if a session must not go on with the rest of a sequence's CACHE. It may if it could
 * have cached these numbers itself, as it has drawn such numbers since drew_at. A setval() does not
 * reach the cache of another backend on one server either. */
static inline bool numbers_are_older(const struct cached_numbers *n, bool owns, usec_t drew_at)
{
    return numbers_are_foreign(n, owns) && n->since < drew_at;
}

/* Records a write of the session. owns is as above, before that write. */
static inline void numbers_add(struct cached_numbers *n, uint64_t session, bool owns)
{
    n->mixed = numbers_are_foreign(n, owns);
    n->written_by = session;
}

/* Returns true if a plan of another session may differ from what this one would make. */
static inline bool plans_are_foreign(const struct cached_plans *p, uint64_t session, uint64_t key)
{
    return cache_add_user(p->folded_by, session) != session ||
           (cache_add_user(p->made_by, session) != session &&
            (key == PLANS_KEY_UNKNOWN || key != p->key));
}

/* Records that the session makes plans under these settings. folds: they may hold its values. */
static inline void plans_add(struct cached_plans *p, uint64_t session, uint64_t key, bool folds)
{
    p->key = p->made_by == 0 || p->key == key ? key : PLANS_KEY_UNKNOWN;
    p->made_by = cache_add_user(p->made_by, session);
    if (folds)
        p->folded_by = cache_add_user(p->folded_by, session);
}

#endif
