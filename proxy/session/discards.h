/* DISCARD SEQUENCES and DISCARD PLANS go ahead of a statement that could meet what its backend has
 * cached for another session (core/session/backend_caches.h). Worker's thread.
 *
 * A discard mostly joins the setup of a newly linked connection. A need that shows later is met
 * ahead of the Query or Bind, and so is that of a single bound write.
 * Functions that send return false if there is no room. */
#ifndef TANIST_SESSION_DISCARDS_H
#define TANIST_SESSION_DISCARDS_H

#include "replication/base/attrs.h"

struct classification;
struct server;
struct session;
struct strbuf;

enum discard { DISCARD_SEQUENCES = 1, DISCARD_PLANS = 2, DISCARD_BOTH = 3 };

/* Notes which caches a statement of the batch uses. */
void discards_note(struct session *ss, const struct classification *k);
/* Returns what the newly linked connection must discard for the batch: enum discard. */
unsigned discards_at_link(struct session *ss);
/* Adds those statements to pipelined setup, whose failure closes the connection. */
void discards_add_setup(struct session *ss, unsigned due, struct strbuf *sql);
/* Comes ahead of the first message of every batch. simple: that is a Query or FunctionCall. */
bool discards_precede(struct session *ss, bool simple) MUST_CHECK;
/* Comes ahead of every Bind. k is NULL if the statement's text is not at hand. */
bool discards_before_bind(struct session *ss, const struct classification *k) MUST_CHECK;
/* Records that the linked connection analyses or plans statements for the session. */
void discards_add_plans(struct session *ss);
/* Returns true if the inspected batch may run on s between the reads of other sessions. */
bool discards_allow_sharing(const struct session *ss, const struct server *s);
/* Returns true if s may have compiled function bodies as the session would not. No DISCARD helps. */
bool discards_cannot_help(const struct session *ss, const struct server *s);

#endif
