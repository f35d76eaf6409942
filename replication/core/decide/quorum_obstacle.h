/* What keeps tanist from managing synchronous_standby_names although quorum mode is configured. Pure.
 *
 * With an obstacle, tanist treats replication as asynchronous, but promotes no node by itself. */
#ifndef TANIST_CORE_QUORUM_OBSTACLE_H
#define TANIST_CORE_QUORUM_OBSTACLE_H

#include "quorum.h"

struct quorum_obstacle_facts {
    const struct view *view;
    /* The present or last primary; -1: none is known. */
    int primary;
    /* As configured. */
    const struct quorum_policy *policy;
    const struct quorum_record *record;
    /* The file says synchronous = quorum, which lets tanist choose other standbys than a list names. */
    bool is_explicit;
    bool lacks_rights;
};

/* Returns QUORUM_OWN_LIST if the quorum could be weaker than the operator's own list, and sets *needed to the confirmations that this
 * list asks for. Returns QUORUM_RIGHTS if the monitoring role lacks a right and no list of tanist's is in force. Else QUORUM_OK. */
enum quorum_reason quorum_obstacle_find(const struct quorum_obstacle_facts *f, int *needed);

#endif
