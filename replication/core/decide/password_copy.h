/* When node_command has to renew a replica's copy of the monitor's password. Pure.
 *
 * A replica that has no login of its own streams with that copy. Its connection outlives a change of the password, so an old
 * copy would show only in the next failover. The action changes nothing where the copy is right. So it runs after everything
 * that may have made the copy wrong. */
#ifndef TANIST_CORE_PASSWORD_COPY_H
#define TANIST_CORE_PASSWORD_COPY_H

#include "node_report.h"
#include "slots.h"

/* Of one node. Zeroed at first. */
struct password_copy {
    /* What the last action was begun for. */
    uint64_t login_stamp;
    int64_t postmaster_start;
    bool cut_off;

    bool running, settled;
    int failures;
    usec_t not_before;
    /* Since when the replica does not stream; 0: it does. */
    usec_t silent_since;
};

/* Returns true if the node streams with such a copy, or may do so. One that has missed the change of the password refuses
 * tanist's new one, and so cannot be asked. */
bool password_copy_concerns(const struct slots_look *l, int node);
/* Returns true if the action shall begin now on such a node. `login_stamp` changes when the monitor's password does. */
bool password_copy_next(struct password_copy *p, const struct slots_look *l, int node,
                        uint64_t login_stamp);
/* Takes the end of that action. */
void password_copy_ended(struct password_copy *p, enum node_result result, usec_t now);

#endif
