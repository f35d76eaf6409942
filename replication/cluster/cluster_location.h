/* The shell of core/coordination/location.h: it reads the etcd of every site, and turns the
 * coordination to the active one. Manager's loop only. All functions require a coordination. */
#ifndef TANIST_CLUSTER_LOCATION_H
#define TANIST_CLUSTER_LOCATION_H

#include "cluster_state.h"

/* Takes the manager's etcd clients, at the start and at a reload. Each new one gets the watch. */
void cluster_location_configure(struct cluster *c, kv_watch_cb on_watch);
/* Sends the requests that are due. If may_move, the location follows the primary to its site. */
void cluster_location_tick(struct cluster *c, bool may_move);
/* Takes an answer to cluster_etcd_send(). Returns it, or a failure if its etcd is not the active one. */
const struct kv_answer *cluster_location_screen(struct cluster *c, const struct kv_answer *a);
/* Fills r with the record of the newest copy. Returns false if that is missing or unreadable. */
bool cluster_location_record(const struct cluster *c, struct journal_record *r);

#endif
