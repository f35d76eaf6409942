/* The query about a node's walsenders, and the advice that follows from its row. Any thread. */
#ifndef TANIST_METADATA_WAL_SENDERS_H
#define TANIST_METADATA_WAL_SENDERS_H

#include "proxy/core/wal_stream_plan.h"

enum { WAL_ADVICE_MAX = 384 };

/* Its parameter is the number of the cluster's replicas. */
extern const char wal_senders_sql[];

enum wal_senders_column {
    WAL_SENDERS_SPARE = 0,
    /* The number of tanists that have a walsender, and of those that are about to connect. */
    WAL_SENDERS_STREAMS,
    WAL_SENDERS_CLAIMS,
    WAL_SENDERS_IN_RECOVERY,
    WAL_SENDERS_MAY_REPLICATE,
    WAL_SENDERS_LOAD_TIME,
    WAL_SENDERS_GRANT,
    WAL_SENDERS_HBA_LINE,
    /* This value of max_wal_senders would admit one more stream. */
    WAL_SENDERS_ENOUGH,
    WAL_SENDERS_VERSION,
    WAL_SENDERS_COLUMNS
};

/* Writes what an operator can do about a state, or an empty string. */
void wal_senders_advice(enum wal_stream_state state, const char *const row[WAL_SENDERS_COLUMNS],
                        char out[WAL_ADVICE_MAX]);

#endif
