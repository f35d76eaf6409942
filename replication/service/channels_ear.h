/* One connection of channels.h. channels.c runs it, and channels_reload.c replaces it after a reload.
 * Manager thread. */
#ifndef TANIST_CHANNELS_EAR_H
#define TANIST_CHANNELS_EAR_H

#include "replication/base/list.h"
#include "replication/pg/pgcontrol.h"
#include "channels.h"

enum { BATCH_MAX = 50, BUCKETS = 512 };
enum { BATCH_SQL_MAX = (BATCH_MAX + 1) * (CHANNELS_NAME_MAX * 2 + 16) };
enum { COMMAND_MAX = 10 * USEC_PER_SEC, MOVE_MAX = CHANNELS_MOVE_MS * USEC_PER_MS };

/* The part of a connection in a change of the primary, in this order. */
enum ear_phase {
    EAR_STEADY = 0,
    /* There is no primary; workers still have transactions on the old one. */
    EAR_DRAINING,
    /* One more round trip receives the notifications of those. */
    EAR_FLUSHING,
    /* It waits for a primary, and stays on the old one in case the change is aborted. */
    EAR_FLUSHED,
    /* It connects to the new primary and listens there. */
    EAR_MOVING,
    EAR_PHASE_NR
};

struct channel {
    struct list_node link, of_bucket;
    bool wanted, listening;
    bool asked;  /* the command under way turns listening */
    bool copied; /* the successor listens to it too */
    char name[CHANNELS_NAME_MAX];
};

/* The connection for one source. */
struct ear {
    struct list_node link;
    struct channels *service;
    struct channels_source source;
    struct pgcontrol control, successor;
    /* The channel of a reload's marker, and whether only the old session has received the marker. */
    char marker[CHANNELS_NAME_MAX];
    bool muted;
    struct list channels;
    struct list by_name[BUCKETS];
    usec_t sync_since; /* manager_channels_sync waits; 0: it does not */
    bool late;         /* the last one has waited too long */
    usec_t lost_at;    /* what was sent since is lost; 0: nothing */
    /* When the present gap was last reported; 0: not yet. */
    usec_t gap_reported_at;
    /* The channel and number of manager_channels_mark. The number is 0 if none is due. */
    char mark_channel[CHANNELS_NAME_MAX];
    uint32_t mark;
    enum ear_phase phase;
    /* Of EAR_FLUSHING and EAR_MOVING. */
    usec_t deadline;
    /* The notifications of all commits that this snapshot sees were received. Owned; NULL: none. */
    char *snapshot;
    usec_t snapshot_at;
    bool wants_snapshot;
};

/* Does what is due next, if the connection is idle. The argument is the struct ear. */
void ear_step(void *arg);
/* Closes the connection, which may mean a gap. The argument is the struct ear. */
void ear_on_lost(void *arg, const struct err *e);
/* Returns true if a query has failed with its connection. */
static inline bool ear_is_loss(enum pgconn_fail fail)
{
    return fail != PGCONN_OK && fail != PGCONN_SERVER;
}

/* The kind of ear.successor. */
extern const struct pgcontrol_kind ear_successor_kind;
/* Copies the next channels to the successor, or sends the marker. Both sessions must be idle. */
void ear_hand_over(struct ear *r);

#endif
