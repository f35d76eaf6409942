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

enum { WAL_FEEDBACK_BYTES = 25, WAL_BEHIND_MAX_MB = 64 };

/* The walsender asks for a reply after half of this time without one. A frozen tanist delays the
 * primary's shutdown by all of it. */
#define WAL_SENDER_TIMEOUT (2 * USEC_PER_SEC)

struct wal_message {
    /* The bytes are borrowed. A keepalive has none. */
    struct reader wal;
    bool wants_reply;
    /* The time is that of the primary's clock. */
    usec_t sent_at;
};

/* Reads a walsender's message to a receiver that has the WAL before `position`. Returns ERR_PROTO
 * if it is malformed or does not continue there. Returns ERR_LIMIT if the primary is so far ahead
 * that a new stream would be of use sooner. */
int wal_message_read(struct reader in, lsn_t position, struct wal_message *out, struct err *e)
    MUST_CHECK;

/* Writes hot standby feedback without an xmin, which only shows that the receiver lives.
 *
 * A receiver that sends no status update has neither positions nor lags in pg_stat_replication, and
 * is never a synchronous standby. One with a flush position could confirm commits. One without it
 * gets a flush_lag that grows for ever. Source: LagTrackerRead in walsender.c. */
void wal_message_feedback(usec_t unix_time, uint8_t out[WAL_FEEDBACK_BYTES]);

/* Returns true if m shows that the primary shuts down. Its walsender then waits for a position, and
 * answers all feedback with another request. asked_at is sent_at of the last message before m that
 * wanted a reply, or 0. Source: WalSndDone in walsender.c. */
bool wal_message_shows_shutdown(const struct wal_message *m, usec_t asked_at);

#endif
