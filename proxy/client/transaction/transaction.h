/* The status of a client's transaction, and the end of what tanist keeps for it. Worker's thread. */
#ifndef TANIST_CLIENT_TRANSACTION_H
#define TANIST_CLIENT_TRANSACTION_H

#include "proxy/client/state/client.h"

/* Sets the status that the client receives. began: the start of the transaction, if it is a new one; 0: not known. */
void txn_set_status(struct client *c, enum tx_status status, usec_t began);

/* Adds an answered batch to client.tx. The session must still have its status from before. */
void txn_note_batch(struct client *c, uint8_t status);

/* Adds the modes that a BEGIN or SET TRANSACTION names to client.tx. */
void txn_note_modes(struct client *c, const struct classify_tx *modes);

/* Returns true if the session cannot go on without its server connection. */
bool txn_binds_session(const struct client *c);

/* Returns true if this status means that all settings of the transaction have been rolled back. */
bool txn_is_undone(const struct client *c, enum tx_status status);

/* Returns true if a statement that is sent now would run outside of the client's open block. As a
 * safety check, it uses the linked connection's status and not the transaction's state machine. */
static inline bool txn_misses_block(const struct client *c)
{
    return c->session.tx != TX_IDLE && c->session.server->tx == TX_IDLE && !c->tx.begin_sent &&
           !c->session.loan;
}
/* Records that the linked connection's transaction status is current: the connection is new, or has
 * answered all setup statements. */
static inline void txn_trust_status(struct client *c)
{
    c->tx.begin_sent = false;
}

/* Counts a transaction that has ended after this time. */
void txn_count(struct client *c, usec_t took);

/* Undoes what the transaction did to the session. Its server connection must be gone. */
void txn_undo_session(struct client *c);

/* Fails the transaction, which has no server any more, and enters PHASE_LOST. */
void client_lose_transaction(struct client *c, enum client_tx_end end);

/* Returns true if the session has lost_transaction = disconnect. */
bool txn_disconnects(const struct client *c);

/* Returns true if it has, and its transaction or else its batch may write. Ask before txn_forget. */
bool txn_loss_disconnects(const struct client *c);

/* Records that a client in PHASE_LOST gets an error. Returns true if it is the first. */
bool txn_report_loss(struct client *c);

/* Leaves PHASE_LOST: the client has ended that transaction. */
void txn_end_lost(struct client *c);
/* Records that the client has ended the lost transaction with AND CHAIN. Call it after
 * txn_defer_lost. */
void txn_chain_lost(struct client *c);

/* Gives up TXN_STARTING, which has no server connection, and wakes the client. */
void txn_give_up_start(struct client *c);

/* Returns true if the transaction, with the batch, is of a kind that always writes. */
bool txn_will_write(const struct client *c);

/* Learns from a finished batch of a transaction whether its kind writes. status: that of the ReadyForQuery. */
void txn_learn(struct client *c, uint8_t status);

#endif
