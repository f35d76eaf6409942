/* How several tanist processes divide the connections of one node. Pure.
 *
 * Each process announces a claim on the node and then reads the claims of all others. It raises
 * its limit only to what it has announced and the others have left, so the limits never add up to
 * more than the node has. All compute the same targets from the same claims: first what each
 * process uses or waits for, then what it keeps idle, then equal parts of the rest. Where one of
 * these steps does not fit, the largest wishes are cut (max-min fairness). */
#ifndef TANIST_CORE_NODE_SHARE_H
#define TANIST_CORE_NODE_SHARE_H

enum {
    NODE_SHARE_MEMBERS_MAX = 128,
    /* PostgreSQL allows fewer connections than this. */
    NODE_SHARE_COUNT_MAX = 1 << 18,
    /* Connections that stay free beyond those of other programs, unless node_headroom is less. */
    NODE_SHARE_SPARE = 5,
    NODE_SHARE_SAMPLES = 5
};

/* All counts are between 0 and NODE_SHARE_COUNT_MAX. */
struct node_claim {
    /* The process has no more server connections than this until it announces another claim. */
    int reserved;
    /* Connections whose login has ended. The node does not show the others yet. */
    int open;
    /* Connections in use, and clients that wait for the node's limit. */
    int wanted;
};

/* What the pools of this process have and want of a node. `open` includes the logins under way. */
struct node_use {
    int open, logins, wanted;
};

/* What a node shows after this process has announced its claim there. */
struct node_claims {
    /* max_connections without the reserved ones, and the setting node_headroom. */
    int connections_max, headroom;
    /* All client backends of the node. */
    int backends;
    /* The claims are in the same order for every process; `own` is the index of this one's. */
    int n_claims, own;
    struct node_claim claims[NODE_SHARE_MEMBERS_MAX];
};

/* The state of one process for one node. */
struct node_share {
    /* Server connections that the process may have; at least 1. */
    int limit;
    /* The limit that it asks for with its next claim. */
    int next;
    /* The limit that it is due once the others have given way. */
    int target;
    /* An equal part of the node, for times without a claim query. 0: there was no claim query yet. */
    int equal;
    /* The last counts of backends that belong to no pool. Each may be off by what a pool has
     * opened or closed since its claim, so a limit falls by the lowest, and rises by the second
     * highest: by the highest, each member's growth would hold up all others. */
    int unpooled[NODE_SHARE_SAMPLES];
};

/* Returns the state of a process that has `open` connections when it begins to share the node. */
struct node_share node_share_begin(int open);
/* Returns the claim to announce. */
struct node_claim node_share_claim(const struct node_share *s, struct node_use use);
/* Updates the state from a claim query, which must hold the claim that was announced last. */
void node_share_decide(struct node_share *s, const struct node_claims *c);
/* Returns whether the claim `now` should replace `announced` before the regular interval ends. */
bool node_share_is_urgent(const struct node_share *s, const struct node_claim *announced,
                          const struct node_claim *now);

/* Returns what all pools together may have of a node with `unpooled` other client backends. */
int node_share_capacity(const struct node_claims *c, int unpooled);
/* Divides `capacity` among the claims of c; the parts add up to no more than it. */
void node_share_divide(const struct node_claims *c, int capacity,
                       int parts[NODE_SHARE_MEMBERS_MAX]);

#endif
