/* Keeps the tables that the checks of a transaction (table_checks.h) have found. Worker's thread. */
#ifndef TANIST_CLIENT_READ_HISTORY_H
#define TANIST_CLIENT_READ_HISTORY_H

#include <stddef.h>
#include <stdint.h>

struct client;

/* Takes in that the batch has a check. Drops the rows of an earlier run whose answer was discarded. */
void read_history_expect(struct client *c);
/* Takes the body of a check's DataRow. */
void read_history_add(struct client *c, const uint8_t *body, size_t n);
/* Keeps the rows of the answered batch. Needs txn.kept. */
void read_history_settle(struct client *c);
/* Forgets all tables, at the end of a transaction. */
void read_history_forget(struct client *c);

#endif
