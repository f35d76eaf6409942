/* Commands that look at the control plane and the daemon: each takes the call and answers it. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_SHOW_H
#define TANIST_PROXY_ADMIN_SHOW_H

struct console_call;
struct proxy;
struct table;

void show_help(struct console_call *call);
/* Returns the rows of SHOW CLUSTERS, owned; NULL without memory. Manager's thread. */
struct table *show_cluster_rows(const struct proxy *p);
void show_clusters(struct console_call *call);
/* Learns the changes that other members know of, and answers with all. */
void show_changes(struct console_call *call);
void show_failed_checks(struct console_call *call);
void show_certificates(struct console_call *call);
void show_pauses(struct console_call *call);
void show_state(struct console_call *call);
void show_config(struct console_call *call);

#endif
