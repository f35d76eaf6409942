/* The clients for the etcd of [coordination] and for those of the sections [site]. Manager thread. */
#ifndef TANIST_ETCD_SET_H
#define TANIST_ETCD_SET_H

#include "etcd.h"

/* It begins zeroed. A client keeps its index, and 0 is that of [coordination], whose name is empty. */
struct etcd_set {
    struct etcd_set_entry {
        char name[TOPO_NAME_MAX];
        /* NULL: the entry is free. */
        struct etcd *client;
        /* No two clients have had the same number; 0 if the entry is free. */
        uint64_t serial;
    } at[KV_ETCDS_MAX];
    uint64_t last_serial;
    /* The name of the etcd at this member's site. */
    char near[TOPO_NAME_MAX];
    /* The clients that have not finished closing. */
    int closing;
    void (*done)(void *arg);
    void *arg;
};

/* Makes, reloads and closes clients as conf says. Does nothing without [coordination]. The requests
 * of a closed client end before it returns. */
int etcd_set_configure(struct etcd_set *s, uv_loop_t *loop, const struct repl_conf *conf,
                       struct err *e) MUST_CHECK;
/* Calls etcd_check_members() for each client. */
void etcd_set_check_members(const struct etcd_set *s);
/* Closes all clients, and then calls done, which may be before it returns. */
void etcd_set_close(struct etcd_set *s, void (*done)(void *arg), void *arg);

#endif
