/* Reads and changes the list of etcd's members, for the command line. Blocks, on a loop of its own.
 * It logs in only by the client certificate of [coordination]. */
#ifndef TANIST_ETCD_ADMIN_H
#define TANIST_ETCD_ADMIN_H

#include "replication/base/err.h"
#include "replication/core/coordination/etcd_members.h"

struct coordination_conf;

enum etcd_admin_goal { ETCD_ADMIN_ABSENT = 0, ETCD_ADMIN_LEARNER, ETCD_ADMIN_VOTER };

/* Gets the members, with their peer URLs, from the first URL of conf that answers. */
int etcd_admin_list(const struct coordination_conf *conf, struct etcd_members *out, struct err *e)
    MUST_CHECK;

/* Removes, adds or promotes the member with that peer URL, unless that is done already. etcd refuses
 * while its members have just connected or a learner is behind, so this tries for a minute. Sets out
 * to the new list. */
int etcd_admin_change(const struct coordination_conf *conf, const char *peer_url,
                      enum etcd_admin_goal goal, struct etcd_members *out, struct err *e)
    MUST_CHECK;

#endif
