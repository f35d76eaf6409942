/* Reports to SHOW FAILED_CHECKS why a replica has not served a read that the primary serves, and to the manager
 * what speaks against its promotion (service/fault_check.h). Worker's thread. */
#ifndef TANIST_POOL_REPLICA_FAULTS_H
#define TANIST_POOL_REPLICA_FAULTS_H

#include "replication/base/str.h"

struct pool;
struct pool_group;

/* The pool's connections have another default of this setting than the primary's. */
void replica_faults_setting(struct pool *p, const char *name);
/* The group's defaults cannot be compared, and the probes do not show that the node has the primary's.
 * The caller limits how often this is reported. */
void replica_faults_unproven(const struct pool_group *g, const char *node);
/* The pool's node has given this error, which is about its own files. */
void replica_faults_file(struct pool *p, struct slice message);
/* The pool's node has given this error, because one of its disks is full. */
void replica_faults_disk(struct pool *p, struct slice message);
/* The pool's node answers its probes, but takes no new connections. */
void replica_faults_logins(struct pool *p);
/* The pool's node has damaged data, or lacks a file that the primary has. */
void replica_faults_unfit(struct pool *p);
/* The pg_hba.conf of the pool's node has refused a login. That counts only if the primary accepts the same login. */
void replica_faults_hba_refused(struct pool *p);
/* A login of the pool has succeeded, and is not yet among its connections. */
void replica_faults_hba_accepted(struct pool *p);

#endif
