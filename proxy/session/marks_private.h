/* What marks.c and marks_note.c need of marks_record.c. */
#ifndef TANIST_SESSION_MARKS_PRIVATE_H
#define TANIST_SESSION_MARKS_PRIVATE_H

#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/session/state/session_state.h"

/* Returns the declared types of the session's database, or NULL; borrowed. */
static inline const struct declared_types *marks_types_of(const struct session *ss)
{
    return ss->group->catalog ? ss->group->catalog->types : NULL;
}

/* Adds a key to a set that may be NULL. Returns true if the set lacked the key. Without memory it
 * goes on lacking it. */
bool marks_add_key(struct key_set **set, uint32_t key);
/* Notes that the session has set this name. */
void marks_note_name(struct session *ss, const char *name);
/* Notes the names that the code of a footprint sets by SET clauses, or computes. Unless s is NULL, the
 * session has left them there. */
void marks_note_code(struct session *ss, const struct footprint *f, struct server *s);
/* Returns true if code of other sessions may have set a name on s that the group has learned since,
 * and that this session lacks. */
bool marks_has_unlisted_names(const struct session *ss, const struct server *s);
/* Returns true if the inspected batch may call a function with declared types. */
bool marks_batch_compiles(const struct session *ss);
/* Returns the key of the search_path and role under which it would do so. */
uint64_t marks_path_key(const struct session *ss);

#endif
