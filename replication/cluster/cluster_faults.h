/* Keeps view_node.faults, so that a failover prefers a replica that would work as the primary (core/decide/objection.h). Members
 * announce in etcd what their clients have met, because the leader may have no clients. Manager's loop only. */
#ifndef TANIST_CLUSTER_FAULTS_H
#define TANIST_CLUSTER_FAULTS_H

struct cluster;

/* Brings the view up to date with the reports of the pools and members, and with tanist's own test logins. */
void cluster_faults_update(struct cluster *c);

#endif
