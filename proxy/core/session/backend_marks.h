/* A *mark* is what a session leaves in a backend, and no command takes away:
 *
 * - The name of a custom setting. A later session would read '' there instead of NULL.
 * - The types of a PL/pgSQL function's variables. The backend looks them up at the first call, by
 *   the search_path and the tables of that moment.
 *
 * A request that could notice a mark gets only a backend whose marks its session could have made
 * itself. Pure. A session is given by its serial, as in backend_caches.h. */
#ifndef TANIST_CORE_BACKEND_MARKS_H
#define TANIST_CORE_BACKEND_MARKS_H

#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "proxy/core/key_set.h"

/* A session has this key among its names once it may have created a temporary object with the name
 * of a declared type. It stays, because a backend keeps the types of a dropped table. */
enum { MARK_TEMP_TYPES = 0 };

/* This key of a search_path equals no key, not even itself. */
enum { MARK_PATH_UNKNOWN = 0 };

/* What a backend has answered about the types that PL/pgSQL declares (core/sql/declared_types.h). */
struct seen_types {
    /* declared_types.id of the question, or 0 if none was asked. */
    uint64_t list;
    /* A hash of their definitions, or 0 if the query has failed. */
    uint64_t definitions;
    /* Each name without a schema means one type, whatever the search_path. */
    bool unambiguous;
    /* The query was sent at this time, and took that long. */
    usec_t asked_at, took;
};

/* A zeroed record describes a new backend. */
struct backend_marks {
    struct key_set names;
    /* The sessions that have added names, and that have called functions with declared types. */
    uint64_t named_by, compiled_by;
    /* The search_path of all those calls. */
    uint64_t path;
    /* A request has run that may have called such a function. */
    bool may_have_compiled;
    /* One of those calls may have found a type among the temporary objects of its session. */
    bool has_temp_types;
    struct seen_types types;
};

struct session_marks {
    uint64_t serial;
    /* The names that it has set, or sets ahead of all else in its request. May be NULL. */
    const struct key_set *names;
    uint64_t path;
    /* Its request calls a function with declared types; and it may go on to call one. */
    bool compiles, may_compile;
    /* It may first create a temporary object with the name of a declared type. */
    bool may_hide_types;
};

/* Returns a hash of a hash and a further value, which depends on their order. */
static inline uint64_t marks_mix(uint64_t hash, uint64_t value)
{
    return hash * UINT64_C(0x9e3779b97f4a7c15) + value;
}

/* Returns the key of a custom setting's name, which may have any case. */
uint32_t marks_name_key(struct slice name);
/* Returns the key that stands for all names which this session computes. No other session has it. */
uint32_t marks_computed_key(uint64_t serial);
/* Records a name that the session has left. */
void marks_add_name(struct backend_marks *b, uint64_t serial, uint32_t key);
/* Records that the session has called a function with declared types. */
void marks_add_path(struct backend_marks *b, const struct session_marks *s);

/* Returns true if the session may find declared types among its temporary objects. */
bool marks_have_temp_types(const struct session_marks *s);
/* Returns true if a function may have other types on the backend than the session would give it. */
bool marks_have_other_types(const struct backend_marks *b, const struct session_marks *s);
/* Returns true if the backend has a mark that the session could not have made. */
bool marks_are_foreign(const struct backend_marks *b, const struct session_marks *s);
/* Returns true if the session would leave a mark there that the backend lacks. */
bool marks_would_grow(const struct backend_marks *b, const struct session_marks *s);

/* An answer about the types holds for this time, or for a hundred times as long as its query took. */
#define MARKS_TYPES_HOLD USEC_PER_SEC

enum types_verdict { TYPES_CURRENT = 1, TYPES_ASK, TYPES_STALE };

struct types_question {
    /* declared_types.id of the database, or 0 if it has none. */
    uint64_t list;
    /* The session must get the types of this moment: that of its login, or of the last known DDL. */
    usec_t since;
    usec_t now;
};

/* Decides whether a backend may serve a request that may call a function with declared types. */
enum types_verdict marks_judge_types(const struct backend_marks *b, struct types_question q);
/* Takes in an answer. Returns false if the backend may have compiled functions with other types. */
bool marks_see_types(struct backend_marks *b, const struct seen_types *seen);

#endif
