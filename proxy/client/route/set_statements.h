/* A client's plain SETs (core/sql/plain_set.h): their class, their node, and the answer to one that
 * needs no server (session/placeholders.h). Worker's thread. */
#ifndef TANIST_CLIENT_SET_STATEMENTS_H
#define TANIST_CLIENT_SET_STATEMENTS_H

#include "replication/base/str.h"

struct classification;
struct client;
struct pstmt;

/* Inspects a Query of class k. If it has only plain SETs, notes their settings and returns *copy
 * with the rest of the class. Else returns k. k may be copy. */
const struct classification *sets_note_query(struct client *c, struct slice sql,
                                             const struct classification *k,
                                             struct classification *copy);
/* Does the same for a Bind of st. rest is the whole message behind its names. */
const struct classification *sets_note_bind(struct client *c, const struct pstmt *st,
                                            struct slice rest, const struct classification *k,
                                            struct classification *copy);

/* These take a batch that was scanned up to `end`, of a client without a server connection. */

/* Returns true if the batch has only SETs that any node may run. */
bool sets_run_anywhere(const struct client *c, size_t end);
/* Answers the batch without a server if it is one SET of a placeholder, or one RESET without effect. Returns true if it
 * did. */
bool sets_answer(struct client *c, size_t end);

#endif
