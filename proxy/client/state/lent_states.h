/* The valid states of a lent read (transaction/lent_reads.h). Worker's thread.
 *
 * Routing, the session and the batch each keep a part of that state. The table in lent_states.c says
 * which parts go together, and client_check asserts it. */
#ifndef TANIST_STATE_LENT_STATES_H
#define TANIST_STATE_LENT_STATES_H

struct client;

/* The name of the client's state, and of a field that contradicts it. Both are static strings. */
struct lent_violation {
    const char *state, *field;
    bool is_set;
};

/* Returns true, and fills *out, if the client's fields fit no row of the table. Call it only
 * between two events of the client. */
bool lent_states_violated(const struct client *c, struct lent_violation *out);

#endif
