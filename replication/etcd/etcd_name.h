/* The addresses of an etcd endpoint's host name. Manager's loop only.
 *
 * libcurl gets the addresses and never looks up a name itself: its lookup counts against the deadline of one request, and when that
 * has passed, libcurl blocks until the name server answers. Addresses stay in use until a later lookup brings others. */
#ifndef TANIST_ETCD_NAME_H
#define TANIST_ETCD_NAME_H

#include <stdint.h>

#include "replication/pg/resolver.h"

enum { ETCD_HOST_MAX = 256 };

struct etcd_name {
    char host[ETCD_HOST_MAX];
    /* "ADDRESS,ADDRESS", with IPv6 addresses in brackets; empty until a lookup has succeeded. */
    char addresses[RESOLVER_ADDRS_MAX * (RESOLVER_ADDR_LEN + 3)];
    /* Why there are no addresses; a static text. */
    const char *error;
    /* A request has failed since the last lookup, so the addresses may be outdated. Set by the user. */
    bool suspect;
    /* When the last lookup ended, in ms of the loop; 0: none has. */
    uint64_t answered_at;
    struct resolver resolver;
    void (*on_known)(void *arg);
    void (*on_closed)(void *arg);
    void *arg;
};

/* on_known is called after each lookup that brings addresses. */
void etcd_name_init(struct etcd_name *n, uv_loop_t *loop, const char *host,
                    void (*on_known)(void *arg), void *arg);
/* Starts a lookup in the background if the addresses are missing, suspect or old. Call it with each request. */
void etcd_name_refresh(struct etcd_name *n);
/* Calls on_closed with the `arg` of etcd_name_init() in a later loop iteration, without waiting for a lookup. */
void etcd_name_close(struct etcd_name *n, void (*on_closed)(void *arg));

#endif
