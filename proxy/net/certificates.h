/* The certificate files that the configuration names, the certificates of the nodes that tanist
 * verifies, and when each of them ends. Its owner's thread, never a worker: it reads files. */
#ifndef TANIST_PROXY_CERTIFICATES_H
#define TANIST_PROXY_CERTIFICATES_H

#include "proxy/conf/proxy_conf.h"
#include "tls_expiry.h"

struct node_tls;
struct oneshot;
struct strbuf;
struct table;
struct tls_ctx;

/* Two for each listener, for [server_tls] and for [coordination]; one for [http]; three for each cluster;
 * one for each node. */
enum { CERTIFICATES_MAX = 2 * (CONF_LISTENS_MAX + 2) + 1 + 3 * REPL_CLUSTERS_MAX + TOPO_NODES_MAX };

struct certificate {
    /* "listen main", and a constant such as "tls_cert_file". */
    char section[sizeof("cluster ") + CONF_NAME_MAX];
    const char *setting;
    /* For a node, HOST:PORT and its index in the configuration. The owner sets read_at and expiry. */
    char path[CONF_PATH_MAX];
    bool of_node;
    int node;
    /* When the file was read, by the wall clock, and its file_stamp() at that time. */
    usec_t read_at;
    uint64_t stamp;
    struct tls_expiry expiry;
    /* The owner's: when it has last warned of this file; 0 after a change. */
    usec_t warned_at;
};

/* Zeroed: empty. */
struct certificates {
    int n;
    struct certificate files[CERTIFICATES_MAX];
    /* The owner's: its connection to a node, or NULL. */
    struct oneshot *look;
};

/* The contexts in service, each of which may be NULL. */
struct certificate_contexts {
    const struct tls_ctx *listeners[CONF_LISTENS_MAX], *server;
    const struct node_tls *nodes;
    /* HTTPS has no context. True while it does not use the present content of its files. */
    bool https_is_behind;
};

/* Makes the list that of `conf`, and reads the files that have changed. While a context does not
 * use a changed file, its entry keeps describing the old one. */
void certificates_update(struct certificates *list, const struct config *conf,
                         const struct certificate_contexts *contexts, usec_t wall);
/* Returns true if it is a node's, and was last asked for an hour ago. That is ten seconds while it
 * ends soon, so that a renewal ends the warning, and a minute while it is not known. */
bool certificates_needs_look(const struct certificate *c, usec_t wall);
/* Returns true if the certificate ends within 30 days, and then appends a sentence. */
bool certificates_warn(const struct certificate *c, usec_t wall, struct strbuf *out);
/* Returns the rows of SHOW CERTIFICATES, owned; NULL without memory. */
struct table *certificates_table(const struct certificates *list, usec_t wall) MUST_CHECK;

#endif
