/* Which servers a foreign configuration names, as clusters and nodes of a draft. */
#ifndef TANIST_PROXY_IMPORT_NODES_H
#define TANIST_PROXY_IMPORT_NODES_H

#include "replication/conf/repl_conf.h"

struct draft;
struct source_line;

struct nodes_server {
    /* An empty port is 5432. */
    char host[TOPO_HOST_MAX], port[16];
    const struct source_line *at;
};

/* Are both one server? All loopback names and Unix sockets of a port are. */
bool nodes_same_server(const struct nodes_server *a, const struct nodes_server *b);
/* Writes a section [node NAME] and returns its title in `section`. The name is made from the host
 * if `name` is NULL or taken. */
enum { NODES_SECTION_MAX = TOPO_NAME_MAX + 16 };
void nodes_write_node(struct draft *d, const struct nodes_server *s, const char *cluster,
                      const char *name, char section[NODES_SECTION_MAX]);
/* Makes a name from the server that no [cluster] has yet. */
void nodes_name_cluster(const struct draft *d, const struct nodes_server *s,
                        char out[TOPO_NAME_MAX]);
/* Does a name such as "app_ro" or "pg-standby2" suggest a replica? */
bool nodes_suggests_replica(const char *name);

/* Sets how tanist logs in to the nodes of a cluster, with the TLS that [server_tls] has by now.
 * Empty user and database: those that the documentation uses. */
void nodes_monitor(struct draft *d, const char *cluster, const char *user, const char *database);
/* A comment above the cluster. */
void nodes_explain_monitor(struct draft *d, const char *cluster);
/* mode of section [failover], with a word about it. */
void nodes_failover(struct draft *d, const char *mode);
/* A name from elsewhere, cut and cleaned so that a section can have it. */
void nodes_plain_name(const char *name, char out[TOPO_NAME_MAX]);

#endif
