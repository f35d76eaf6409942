/* The address and the server of one node. This is the only place that resolves a configured node's name. Manager's loop only.
 *
 * Probes may connect to any address of the name. The server that a probe has observed is the node's server, and every other
 * connection is used only if it reaches that server. An established probe connection does not show that the name or the address leads
 * elsewhere by now, so a *check* opens a new connection, and core/address.h decides whether the probes move. */
#ifndef TANIST_NODE_ADDRESS_H
#define TANIST_NODE_ADDRESS_H

#include <uv.h>

#include "replication/core/address.h"
#include "replication/pg/probe.h"
#include "replication/conf/repl_conf.h"
#include "replication/pg/resolver.h"

struct node_address_events {
    /* A lookup has ended. error is NULL, or says why the name has no address. */
    void (*on_lookup)(void *arg, const char *error);
    /* The probes must drop their connections: the next one leads elsewhere. */
    void (*on_move)(void *arg);
    void (*on_closed)(void *arg);
    void *arg;
};

struct node_address_check {
    /* The addresses to connect to, in turn; `at` is the current one. */
    struct probe_target candidates;
    int attempts_left;
    /* The best server so far; rank 0: none. */
    int rank;
    struct address_found found;
    char found_at[PROBE_ADDR_LEN];
    usec_t started_at;
    bool wanted;
};

struct node_address {
    const struct clock *clock;
    struct node_address_events events;
    /* Borrowed from the node. */
    const struct node_conf *conf;
    /* For probes: several addresses, any server. Borrowed from the node. */
    struct probe_target *probes;
    /* For all other connections: the address in use and the node's server. */
    struct probe_target observed;
    bool answers, replica;
    /* The address that a check has chosen for the next probes; empty: none. */
    char chosen[PROBE_ADDR_LEN];

    struct resolver resolver;
    /* The last successful lookup, or the configured numeric address. */
    struct resolver_answer listed;
    usec_t lookup_started_at;
    /* Since when the address in use is not listed; 0: it is. */
    usec_t unlisted_since;
    bool lookup_failed;

    /* The connection is open while a check is in progress. */
    struct pgcontrol control;
    struct node_address_check check;
    usec_t check_timeout;
};

/* Borrows conf and probes until the close. Call node_address_configure next. */
void node_address_init(struct node_address *a, uv_loop_t *loop, const struct clock *clock,
                       struct probe_target *probes, const struct node_address_events *events);
/* Takes host and port from conf, and forgets the addresses. The node keeps its server until a probe observes another one. */
void node_address_configure(struct node_address *a, const struct node_conf *conf,
                            const char *monitor);
/* Starts a lookup of the name, unless one is in progress. */
void node_address_lookup(struct node_address *a);
/* Starts the lookups and checks that are due. With `periodic`, the address of a primary is checked without a reason. */
void node_address_tick(struct node_address *a, usec_t timeout, bool periodic);
/* Requests a check: a connection to the node has failed, or has reached another server. */
void node_address_suspect(struct node_address *a);
/* Records a successful probe of peer. Returns false, and records nothing, if that server must not be taken for the node. */
bool node_address_observed(struct node_address *a, const struct pgconn_peer *peer, bool replica);
/* Records a failed probe. */
void node_address_missed(struct node_address *a);
/* events.on_closed follows in a later loop iteration, and no other event. */
void node_address_close(struct node_address *a);

#endif
