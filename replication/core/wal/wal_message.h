/* The messages that a walsender and its receiver exchange after START_REPLICATION. Pure. */
#ifndef TANIST_WAL_MESSAGE_H
#define TANIST_WAL_MESSAGE_H

#include "replication/base/bytes.h"
#include "replication/core/topology.h"

/* The application_name of a tanist's walsender begins with this. */
#define WAL_SENDER_PREFIX "tanist-wal "
/* This holds for a row r of pg_stat_replication that is no tanist's. A walsender that can confirm
 * commits is never one. */
#define WAL_SENDER_IS_OTHER \
    "(r.flush_lsn IS NOT NULL OR r.application_name NOT LIKE '" WAL_SENDER_PREFIX "%')"

enum { WAL_STATUS_BYTES = 34, WAL_BEHIND_MAX_MB = 64 };

struct wal_message {
    /* The bytes are borrowed. A keepalive has none. */
    struct reader wal;
    bool wants_reply;
};

/* Reads a walsender's message to a receiver that has the WAL before `position`. Returns ERR_PROTO
 * if it is malformed or does not continue there. Returns ERR_LIMIT if the primary is so far ahead
 * that a new stream would be of use sooner. */
int wal_message_read(struct reader in, lsn_t position, struct wal_message *out, struct err *e)
    MUST_CHECK;

/* Writes a status update with only a write position. A receiver without a flush position is never
 * a synchronous standby, and a walsender that shuts down then waits for the write position. */
void wal_message_status(lsn_t position, bool wants_reply, usec_t unix_time,
                        uint8_t out[WAL_STATUS_BYTES]);

#endif
