/* The daemon's server connections. connect() gives it one end of a socket pair, so no connection
 * leaves the process. The other end logs it in and answers (fake_sql.h), unless a script
 * interferes. */
#ifndef TANIST_FUZZ_FAKE_NODE_H
#define TANIST_FUZZ_FAKE_NODE_H

#include "proxy/wire/decode.h"
#include "peer.h"

struct scram_verifier;

/* The password of every role. */
#define FAKE_PASSWORD "open-sesame"

/* Further connections are refused. */
enum { FAKE_CONNECTIONS_MAX = 12 };

struct fake_nodes {
    /* What a login is asked for. AUTH_OK is trust. */
    enum auth_code auth;
    /* Answers are not released by themselves. */
    bool holding;
    bool refusing;
    /* A script has changed the bytes that a node sent. */
    bool tampered;
};

extern struct fake_nodes fake_nodes;

/* Returns the SCRAM verifier of FAKE_PASSWORD, borrowed. */
const struct scram_verifier *fake_node_verifier(void);

/* Returns connection 'a', 'b', ..., or for 's' the one that was last sent to. NULL: it is not open. */
struct peer *fake_node_peer(char name);
/* After `after` further answers of any connections, m takes the place of the next one, or goes
 * ahead of it. Copies m, whose type may be 0 for none. Replaces an earlier plan. */
void fake_nodes_plan(unsigned after, bool replaces, const struct message *m);
/* Lets every connection read, answer and send. Returns true if anything moved. */
bool fake_nodes_turn(void);
/* Closes all connections, and forgets what scripts have set. */
void fake_nodes_reset(void);

#endif
