/* The control plane as the data plane sees it: snapshots of a primary and two replicas, answers to
 * background queries, and notifications. It replaces the real manager and connects nowhere. */
#ifndef TANIST_FUZZ_FAKE_MANAGER_H
#define TANIST_FUZZ_FAKE_MANAGER_H

enum { FAKE_NODES = 3 };

/* Publishes a snapshot with new positions. */
void fake_manager_sample(void);
/* Returns true if a worker has asked for a snapshot since the last one. */
bool fake_manager_sample_wanted(void);
/* Answers the background queries that wait. Returns true if there were any. */
bool fake_manager_turn(void);

/* Each of these changes the cluster and publishes it. */
void fake_manager_toggle_lag(unsigned node);
void fake_manager_toggle_down(unsigned node);
/* Gives up the primary, or promotes the next node if there is none. */
void fake_manager_failover(void);

/* Delivers a notification in database "db". An empty channel reports a gap instead. */
void fake_manager_notify(const char *channel);
/* Returns to the first state of the cluster. No daemon may be running. */
void fake_manager_reset(void);

#endif
