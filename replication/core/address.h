/* Which server a node's host and port stand for. Pure.
 *
 * A name can get another address, and an address can lead to another server (a virtual address, a TCP proxy, a Kubernetes service).
 * A node is one server at a time: the server that its probes observe. node_address.c opens a new connection now and then, and
 * address_moves() decides from the result whether the node changes to another address or server. */
#ifndef TANIST_CORE_ADDRESS_H
#define TANIST_CORE_ADDRESS_H

#include "replication/base/clock.h"

/* How long a node keeps a working address that its name no longer has, if the name leads to an equivalent server. Some name servers
 * return only one of several addresses in each answer. */
#define ADDRESS_GRACE (30 * USEC_PER_SEC)

/* The node as its probes know it. */
struct address_node {
    /* The last probe succeeded. */
    bool answers;
    bool replica;
    /* The address in use is among the addresses of the name. If not, unlisted_for is the time since it was. */
    bool listed;
    usec_t unlisted_for;
};

/* The server that a new connection reached, compared with the node. */
struct address_found {
    bool same_address;
    bool same_server;
    bool replica;
};

/* Returns how many connections in a row must miss the node's server before its address counts as leading elsewhere. */
int address_attempts(const struct address_node *n);

/* Returns how well a server fits the node. Of several servers behind a name, the one with the highest rank is chosen. */
int address_rank(const struct address_node *n, const struct address_found *f);

/* Returns false if the server must not be taken for the node, even while the node's own server is down. */
bool address_accepts(const struct address_node *n, const struct address_found *f);

/* Returns true if the node changes to the address and the server that were found. */
bool address_moves(const struct address_node *n, const struct address_found *f);

#endif
