/* Which backends of haproxy.cfg are one PostgreSQL cluster, and what each is for. HAProxy does not
 * say so: it is inferred from health checks, ports, shared servers and names, in this order of
 * trust. One thread. */
#ifndef TANIST_PROXY_IMPORT_HAPROXY_BACKENDS_H
#define TANIST_PROXY_IMPORT_HAPROXY_BACKENDS_H

#include "haproxy_file.h"
#include "nodes.h"

enum { HAPROXY_SERVERS_MAX = 1024 };

enum haproxy_service {
    /* No frontend uses the section, or it has no servers. */
    SERVICE_NONE = 0,
    SERVICE_NOT_POSTGRES,
    SERVICE_UNKNOWN,
    /* PostgreSQL, but not the cluster that is imported. */
    SERVICE_OTHER_CLUSTER,
    SERVICE_IMPORTED
};

enum haproxy_role {
    BACKEND_PRIMARY = 1,
    BACKEND_REPLICA,
    BACKEND_ANY,
    /* Servers that no route of tanist selects, such as the synchronous replicas. */
    BACKEND_SPECIAL
};

struct haproxy_backend {
    enum haproxy_service service;
    enum haproxy_role role;
    /* Why the role is not certain, or not exact; NULL if it is. */
    const char *doubt;
    /* The line of the HTTP health check and what it asks for; NULL and "" without one. */
    const struct haproxy_line *check;
    const char *uri;
    /* Backends that share servers have the same number. */
    int group;
};

struct haproxy_server {
    struct nodes_server address;
    const struct haproxy_line *line;
    /* The index of its section, and that of the first entry for the same PostgreSQL server. */
    int backend, same_as;
};

struct haproxy_backends {
    /* Indexed like the sections of the file. */
    struct haproxy_backend of[HAPROXY_SECTIONS_MAX];
    struct haproxy_server servers[HAPROXY_SERVERS_MAX];
    int n_servers;
};

/* Returns the index of the section to which a frontend or listen section sends the clients that no
 * condition selects, or -1. */
int haproxy_backends_target(const struct haproxy_file *f, const struct haproxy_section *frontend);

/* Fills the zeroed *b. Guesses about the imported cluster become notes of the draft. */
void haproxy_backends_find(struct haproxy_backends *b, const struct haproxy_file *f,
                           struct draft *d);

/* Writes the nodes of the imported cluster, [server_tls] and [failover]. */
void haproxy_backends_write(const struct haproxy_backends *b, const struct haproxy_file *f,
                            struct draft *d);

#endif
