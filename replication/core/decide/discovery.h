/* Which addresses of a name are nodes (discover = on). Pure.
 *
 * An address becomes the node SECTION@ADDRESS, so all members and all runs give it the same name. A failed or empty lookup is no
 * answer: it takes no working node away.
 *
 *   NEW -> NODE <-> LEAVING -> GONE      A node also becomes a DUPLICATE, and is GONE at once if it is of no use.
 *   NEW -> DUPLICATE, NO_PLACE           These have no node. They become one when the cause has ended, or are GONE. */
#ifndef TANIST_CORE_DISCOVERY_H
#define TANIST_CORE_DISCOVERY_H

#include <stdint.h>

#include "replication/core/observe/view.h"

enum {
    DISCOVERY_ADDRS_MAX = 3 * TOPO_NODES_MAX,
    /* The longest IPv6 address has 39 characters. */
    DISCOVERY_SECTION_MAX = TOPO_NAME_MAX - 1 - 1 - 39,
    /* Answers in a row that must lack an address before its node leaves. */
    DISCOVERY_MISSES = 3,
    /* The same if another address took its place: a reader endpoint answers with its addresses in turn. */
    DISCOVERY_MISSES_REPLACED = 300
};

/* How long a node that leaves is kept for its transactions, and a node of no use while the name has no answer. */
#define DISCOVERY_KEEP (60 * USEC_PER_SEC)

enum found_state {
    FOUND_NEW = 1,
    FOUND_NODE,
    /* A node that gets no new reads. */
    FOUND_LEAVING,
    /* The address leads to the server of another node. */
    FOUND_DUPLICATE,
    /* The cluster has all the nodes that it may have. */
    FOUND_NO_PLACE,
    FOUND_GONE
};

/* One address of the name. */
struct found {
    char name[TOPO_NAME_MAX];
    enum found_state state;
    usec_t since, named_at;
    /* Answers in a row that lacked the address, and whether the first of them brought another one. */
    int misses;
    bool replaced;
    /* The node is drained when it is made. */
    bool drained;
    /* A duplicate: the server that it was seen to lead to; 0: none. */
    int64_t server;
};

struct discovery {
    char section[TOPO_NAME_MAX];
    uint16_t port;
    /* False until the present host name has had an answer. */
    bool answered;
    int n;
    struct found addrs[DISCOVERY_ADDRS_MAX];
};

struct discovery_facts {
    const struct view *view;
    /* The announced primary, which is a node whatever the name says; empty: none. */
    const char *primary;
    /* Of the cluster; 0: not known. */
    uint64_t system_identifier;
    usec_t now;
};

struct found_verdict {
    enum found_state state;
    /* FOUND_DUPLICATE: the other node. */
    int same_as;
};

/* Writes the name of the section's node at a numeric address. The section's name has at most DISCOVERY_SECTION_MAX characters. */
void discovery_name(const char *section, const char *addr, char out[TOPO_NAME_MAX]);

/* Returns the address in `node` (borrowed) if that is the name of a node of this section, else NULL. */
const char *discovery_address(const char *section, const char *node);

/* Takes a successful lookup with n > 0 numeric addresses. Addresses beyond DISCOVERY_ADDRS_MAX are ignored. */
void discovery_answer(struct discovery *d, const char *const *addrs, int n, usec_t now);

/* Takes the name of a node from a journal or from the leader. Returns its entry (borrowed), or NULL if the node is not of this
 * section. */
struct found *discovery_recall(struct discovery *d, const char *node, usec_t now);

/* Returns the state that address i should have now. */
struct found_verdict discovery_judge(const struct discovery *d, int i,
                                     const struct discovery_facts *f);

/* Records a new state, before the view is changed to match it. With FOUND_GONE the last address takes the index i. */
void discovery_move(struct discovery *d, int i, enum found_state to,
                    const struct discovery_facts *f);

#endif
