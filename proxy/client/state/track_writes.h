/* Level `acknowledged` for one client: its transaction's writes go into the database's slots (pool/last_writes.h), and its reads
 * look them up. Writes are tracked at every level, since any other session may ask for this one. Worker's thread. */
#ifndef TANIST_CLIENT_TRACK_WRITES_H
#define TANIST_CLIENT_TRACK_WRITES_H

#include <stdint.h>

#include "proxy/core/route/route.h"
#include "proxy/core/route/table_commits.h"

struct client;

enum tracked_state {
    /* The transaction has sent no write. */
    TRACKED_NOTHING = 0,
    /* It has; a later batch commits. */
    TRACKED_WRITING,
    /* The running batch may commit, and the slots are announced. */
    TRACKED_COMMITTING
};

struct tracked_writes {
    struct slotset slots;
    /* The table map that the first write was looked up in was loaded then. */
    usec_t map_as_of;
    enum tracked_state state;
    /* The transaction has run code that may have turned synchronous_commit off unseen. */
    bool ran_opaque_code;
};

/* Call before each message of a batch goes to the primary. */
void track_writes_send(struct client *c);
/* The batch is over, and its client has not received the answer yet. status: that of ReadyForQuery. */
void track_writes_finish(struct client *c, uint8_t status);
/* Returns whether DDL has come through this process since the catalog was loaded. */
bool track_writes_saw_ddl(const struct client *c);
/* Returns the slots that the present batch may read. */
struct slotset track_writes_reads(const struct client *c);
/* Returns the tables whose commits the present batch must see. The result stays valid for
 * last_commits_of() when the catalog is replaced. */
struct table_reads track_writes_tables(const struct client *c);
/* Does the same without those that later statements of its snapshot may read. */
struct table_reads track_writes_own_tables(const struct client *c);
/* Returns what the WAL stream says of these tables; nothing if it is of another life of the primary
 * than the worker's topology. */
struct table_commits track_writes_commits(const struct client *c, const struct table_reads *tables);

#endif
