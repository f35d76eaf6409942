/* The order of actions on one node. Pure.
 *
 * A statement that was sent can arrive at any later time, even after its socket was closed. So actions that change the same settings
 * share an advisory lock, and send no change before they hold it. A new action cancels the earlier ones in this process, ends the
 * session that still holds the lock, and gets the lock when that session is gone. fencing_lock.h does the same between leaders. */
#ifndef TANIST_ACTION_ORDER_H
#define TANIST_ACTION_ORDER_H

#include "actions.h"

/* Returns the key of the action's lock, or 0 if its order does not matter. */
int64_t action_order_key(const struct action *a);
/* Returns true if `earlier` must have no effect once `later` has begun. */
bool action_order_cancels(const struct action *later, const struct action *earlier);

#endif
