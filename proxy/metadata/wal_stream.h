/* The WAL stream of each cluster follows the snapshot's primary. A watch checks the primary's
 * walsenders, core/wal_stream_plan.h decides, and wal_receiver.h connects. Manager's thread. */
#ifndef TANIST_METADATA_WAL_STREAM_H
#define TANIST_METADATA_WAL_STREAM_H

#include "wal_senders.h"
#include "watch.h"

struct wal_stream {
    struct wal_stream_plan plan;
    /* The plan is for the primary and the settings that have this hash, since this time. */
    uint64_t target;
    usec_t target_since;
    /* The receiver was last told to run this attempt. 0 means none. */
    uint64_t attempt;
    uint64_t starts;
    /* The reason for the state, and the advice for each state. Both may be empty. */
    char because[2 * ERR_TEXT_MAX];
    char advice[WAL_STREAM_NR][WAL_ADVICE_MAX];
};

/* A zeroed struct is ready. The thread starts with the first attempt. */
struct wal_streams {
    struct wal_receivers *receivers;
    struct wal_stream of_cluster[REPL_CLUSTERS_MAX];
    char parameter[12];
};

/* Returns the stream of a cluster, after adapting it to the newest snapshot. */
const struct wal_stream *wal_stream_current(const struct proxy *p, int cluster);
/* Ends the pauses between attempts, after a reload. */
void wal_streams_configure(struct proxy *p);
/* Ends all streams. p->stopping must be set, and the workers' loops must still exist. */
void wal_streams_close(struct proxy *p);

/* These make up the row of watch_table.c. */
void wal_streams_tick(struct proxy *p, usec_t now);
watch_test wal_stream_wanted;
watch_prepare wal_stream_prepare;
watch_parser wal_stream_parse;

#endif
