/* The part of a dry run that has to ask the nodes: whether tanist and node_command get in, whether
 * the candidate can archive, and what has no copy on it. It changes nothing. Manager's loop only. */
#ifndef TANIST_DRY_RUN_CHECK_H
#define TANIST_DRY_RUN_CHECK_H

struct cluster;
struct manager;

/* Makes the dry runs of a new cluster use this check. */
void dry_run_check_attach(struct manager *m, struct cluster *c);
/* Ends the node_commands of all checks; their queries end with the query service. Returns how often
 * `closed` will be called with m. */
int dry_run_check_close(struct manager *m, void (*closed)(void *arg));

#endif
