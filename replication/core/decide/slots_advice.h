/* Whether a replica could continue the slots of the primary, and what is wrong with a slot. Pure. */
#ifndef TANIST_CORE_SLOTS_ADVICE_H
#define TANIST_CORE_SLOTS_ADVICE_H

#include <stddef.h>

#include "slots_plan.h"

enum slots_reason {
    SLOTS_FINE = 0,
    /* A slot keeps WAL from before the last checkpoint, or will, and nobody uses it. */
    SLOTS_NODE_AWAY,
    SLOTS_NO_CLIENT,
    SLOTS_NOT_ADVANCED,
    SLOTS_NO_LEADER,
    SLOTS_NOT_CONFIGURED,
    SLOTS_INVALIDATED,
    SLOTS_NO_STANDBY,
    SLOTS_STANDBY_ABSENT,
    /* A replica could not continue a slot. */
    SLOTS_NO_RIGHT,
    SLOTS_NO_ROOM,
    SLOTS_NOT_COPIED,
    SLOTS_COPY_AHEAD,
    SLOTS_SYNC_OFF,
    SLOTS_NOT_SYNCED,
    SLOTS_NO_SETTING,
    /* The same, but by the choice of the operator or of the subscriber. */
    SLOTS_NOT_MANAGED,
    SLOTS_NO_FAILOVER,
    SLOTS_REASON_NR
};

struct slots_advice {
    enum slots_reason reason;
    /* The node that the text names. */
    int node;
};

/* Returns SLOTS_FINE if the client of `original`, a slot of the primary, would go on without a gap after a promotion of `node`.
 * slots_known() must hold for the primary. */
enum slots_reason slots_ready(const struct slots_look *l, const struct observe_slot *original,
                              int node);
/* Returns how many slots of other programs on the primary `node` could not continue. The same must hold. */
int slots_lacking(const struct slots_look *l, int node);
/* Returns why the node lacks slots of nodes that it shall have; or SLOTS_FINE. */
enum slots_reason slots_shortage(const struct slots_look *l, int node);
/* Returns what an operator should know about slot s of `node`. */
struct slots_advice slots_advise(const struct slots_look *l, int node, const struct observe_slot *s,
                                 enum slots_keeper keeper);

/* Returns a token (static): ok, unused, invalid, waiting or not-ready. */
const char *slots_state_name(enum slots_reason r);
/* Writes the fact and what to do; nothing for SLOTS_FINE. */
void slots_advice_text(const struct view *v, struct slots_advice a, char *out, size_t cap);
/* Returns a token (static) for the console. */
const char *slots_purpose_name(enum slots_purpose p);

#endif
