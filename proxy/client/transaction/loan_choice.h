/* Which reads of an ordinary transaction get a gate (gated_reads.h), and why the others do not. It is the shell of
 * core/route/gate_history.h. Worker's thread. */
#ifndef TANIST_CLIENT_LOAN_CHOICE_H
#define TANIST_CLIENT_LOAN_CHOICE_H

#include "proxy/core/route/gate_history.h"

struct client;

/* Returns the history of the inspected batch's statement (borrowed for this event), or NULL. */
struct gate_history *loan_choice_history(const struct client *c);
/* Returns true if the inspected batch is one read that is worth a gate, and that the rule covers. */
bool loan_choice_pays(const struct client *c);
/* Returns false if the statement's locks cost more than the read itself when it was last lent. This applies to every kind of
 * transaction. */
bool loan_choice_pays_for_locks(const struct client *c);
/* Returns true if its statement is known to end soon. */
bool loan_choice_is_brief(const struct client *c);

/* Records that a loan of the batch was in vain. */
void loan_choice_missed(struct client *c, enum loan_refusal why);
/* Sets batch.refusal and batch.movable for a batch of a transaction that the primary has answered. */
void loan_choice_explain(struct client *c);
/* Then adds the answered batch to the histories. */
void loan_choice_learn(struct client *c);

#endif
