/* An idle transaction whose tables another session wants to alter (table_locks.h) begins again on the primary, without a request of
 * its client. Worker's thread. */
#ifndef TANIST_CLIENT_IDLE_MOVE_H
#define TANIST_CLIENT_IDLE_MOVE_H

#include "proxy/client/state/step.h"

struct client;

/* From the janitor. Starts such a move, or gives up one that is in the client's way. */
void idle_move_tick(struct client *c);

/* Takes the next step of the move, in place of a step of the request loop. Returns STEP_RESTART when it is done. */
enum step_stop idle_move_step(struct client *c);

#endif
