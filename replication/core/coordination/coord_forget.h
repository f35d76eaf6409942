/* FORGET MEMBER: the keys of a member that is gone are deleted at once, and not by the leader after a minute. Pure; part of struct
 * coord.
 *
 * Any member may delete them, because they can be the reason why there is no leader. The deletion compares the key's revision, so it
 * fails if the member has renewed its lease meanwhile. A forgotten member that returns joins as a new one. */
#ifndef TANIST_CORE_COORD_FORGET_H
#define TANIST_CORE_COORD_FORGET_H

#include "replication/base/clock.h"

struct coord;

enum coord_forget {
    /* etcd has no key of that name. */
    COORD_FORGET_DONE = 1,
    /* Its keys may be deleted. */
    COORD_FORGET_DUE,
    COORD_FORGET_SELF,
    COORD_FORGET_NO_ETCD,
    /* It has not been silent for the lease TTL. */
    COORD_FORGET_MAY_RUN,
    /* It may hold a lease from failsafe mode. */
    COORD_FORGET_FAILSAFE,
    COORD_FORGET_NR
};

/* Returns whether the member of that name is forgotten, may be, or why not. */
enum coord_forget coord_forget_verdict(const struct coord *c, const char *name, usec_t now);
/* Makes coord_next() delete that member's keys whenever the verdict is COORD_FORGET_DUE. An empty name ends that. */
void coord_forget(struct coord *c, const char *name);

#endif
