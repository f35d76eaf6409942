/* Notification channels for the rest of the program: one connection for each source, to the writer, listens
 * for everybody.
 *
 * A change of the primary waits for these connections (publish_delay), each time within a bound:
 * the drain, until they have received what the old primary sent; the workers, until they listen on
 * the new one, and until those of other tanists do. Direct clients can commit in between, so the new
 * primary is then asked whether any transaction did. Only if none did is there no gap.
 *
 * Manager thread, callbacks included. At most CHANNELS_MAX channels in all. */
#ifndef TANIST_CHANNELS_H
#define TANIST_CHANNELS_H

#include <stdint.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"

struct manager;

enum { CHANNELS_MAX = 100000, CHANNELS_NAME_MAX = 64, CHANNELS_ENCODING_MAX = 16 };
/* The longest that writers wait for connections to listen on a new primary. */
enum { CHANNELS_MOVE_MS = 2000 };

/* This goes ahead of a marker, because another session holds the lock of NOTIFY for as long as its
 * commit waits for a standby. */
#define CHANNELS_BEFORE_NOTIFY "SET LOCAL lock_timeout = 200; SET LOCAL synchronous_commit = off;"

/* The encoding is the database's own, so the server converts no channel or payload, and none can fail. */
struct channels_source {
    int cluster;
    char dbname[CHANNELS_NAME_MAX], encoding[CHANNELS_ENCODING_MAX];
};

static inline bool channels_source_eq(const struct channels_source *a,
                                      const struct channels_source *b)
{
    return a->cluster == b->cluster && strcmp(a->dbname, b->dbname) == 0 &&
           strcmp(a->encoding, b->encoding) == 0;
}

struct channels_ops {
    /* From now on notifications of the channel come; or e says why they cannot yet (it is tried again). */
    void (*listening)(void *arg, const struct channels_source *source, const char *channel,
                      const struct err *e);
    /* pid: the backend that notified. */
    void (*notified)(void *arg, const struct channels_source *source, const char *channel,
                     const char *payload, int pid);
    /* Notifications may have been missed. This repeats until a connection listens to all channels
     * again, and comes once more then. */
    void (*gap)(void *arg, const struct channels_source *source);
    /* The answer to manager_channels_sync. */
    void (*synced)(void *arg, const struct channels_source *source);
};

/* Before the first channel is wanted. ops is lent. */
void manager_channels(struct manager *m, const struct channels_ops *ops, void *arg);
/* ops->listening follows, from within the call if the channel is there already. */
int manager_listen(struct manager *m, const struct channels_source *source, const char *channel,
                   struct err *e) MUST_CHECK;
/* ops->synced follows, perhaps from within the call, when everything that was sent before the call has been told, or
 * nothing can be had for a while. One at a time for each source. */
void manager_channels_sync(struct manager *m, const struct channels_source *source);
/* Sends a notification with the number as its payload, once the connection listens to all channels
 * of the source. A later call replaces this one. A failure is not reported. */
void manager_channels_mark(struct manager *m, const struct channels_source *source,
                           const char *channel, uint32_t number);
/* Returns true if the cluster has connections, and none of them is on its way to a new primary. */
bool manager_channels_listen(struct manager *m, int cluster);
/* While `awaited` is true, workers get no new primary, because another tanist does not listen there
 * yet. The caller bounds the time. */
void manager_channels_await_peers(struct manager *m, int cluster, bool awaited);
/* Nobody wants it any more. */
void manager_unlisten(struct manager *m, const struct channels_source *source, const char *channel);

#endif
