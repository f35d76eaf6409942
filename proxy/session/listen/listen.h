/* LISTEN that costs no server. A listener gets every notification, or loses its connection.
 *
 * One connection for each database listens for all sessions (replication/service/channels.h). The hub always reads it, into one backlog (core/backlog.h). A
 * session that meets a gap there, or falls behind by more than the bound, is closed.
 *
 * A session's channels are learned from the server on which it ran LISTEN (session.c); when the shared connection has them
 * too, the session needs that server no more. If the session has already relied on its backend's
 * notifications, the backend sends a marker on a private channel. PostgreSQL delivers in one order to
 * all, so the backend supplies the notifications before the marker, and the hub the rest.
 *
 * Worker's thread, but for the hub's functions. */
#ifndef TANIST_SESSION_LISTEN_H
#define TANIST_SESSION_LISTEN_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/list.h"
#include "replication/base/str.h"

struct carried_place;
struct hub;
struct internal;
struct proxy;
struct session;
struct worker;

/* Manager's thread. The process may use memory_limit bytes. Returns NULL without memory. */
struct hub *hub_new(struct proxy *p, int64_t memory_limit);
void hub_free(struct hub *h);
/* Lends the socket to the new process of a restart, until a call with -1. */
void hub_set_successor(struct hub *h, int fd);
/* Listens on the channels that the old process offers in a file. Takes fd. */
void hub_take_offer(struct hub *h, int fd, uint32_t number);
/* The old process has sent its last session. Its channels that no session wants are dropped. */
void hub_end_offers(struct hub *h);

void listen_worker_init(struct worker *w);
void listen_worker_fini(struct worker *w);
/* Frees what all sessions have read, and finds those that the backlog has left behind. It must be
 * called several times a second. */
void listen_tick(struct worker *w);

/* Why a session cannot get every notification. */
enum listen_loss : uint8_t {
    LISTEN_NO_LOSS = 0,
    LISTEN_GAP,
    LISTEN_OVERFLOW,
    LISTEN_ENCODING,
    LISTEN_LOSS_NR
};

struct listen_notification {
    struct slice channel, payload;
    /* The encoding of both, or NULL if they are ASCII. */
    const char *encoding;
    uint32_t pid;
    /* The notification came after listen_claim. */
    bool after_claim;
};

/* Subscribes the session to the channel. Returns false without memory, for too many channels, or for
 * a name beyond ASCII that the database spells in another encoding. */
bool listen_add(struct session *ss, const char *channel) MUST_CHECK;
/* session.synced follows when the session has all that was sent until now: what it sent itself, what others sent that were
 * done before. Outside of a transaction, its client may be sent those meanwhile, in front of ReadyForQuery.
 * By then the shared connection listens on the new channels, if it can (listen_ready).
 * Returns false if session.synced does not follow. */
bool listen_sync(struct session *ss) MUST_CHECK;
/* Returns true while listen_sync waits for the client to take its notifications. */
bool listen_flushes(const struct session *ss);
/* session.synced follows when all that the linked backend has sent for other sessions is in the
 * backlog. What it sends afterwards is the session's own. False: it does not. */
bool listen_claim(struct session *ss) MUST_CHECK;
/* The client has room for notifications again. They come after the present callback. */
void listen_resume(struct session *ss);
/* Makes the session lose its connection, because it cannot get every notification. */
void listen_miss(struct session *ss, enum listen_loss why);

/* Returns true if the session relies on the notifications of its backend: it is pinned there, or has
 * gone on after a commit that may have had a LISTEN. */
bool listen_is_on_backend(const struct session *ss);
/* Takes in a notification of the linked backend. Returns true if the client must not get it from there. */
bool listen_comes_from_hub(struct session *ss, struct slice channel);
/* Call this after listen_sync. Sends the marker by the query `last` if one is due, and returns true
 * if it did. Another listen_sync must follow the answer. */
bool listen_send_marker(struct session *ss, const struct internal *last) MUST_CHECK;
/* Drops the marker's channel. Returns false if the backend must go on supplying the new channels. */
bool listen_end_marker(struct session *ss) MUST_CHECK;

/* Returns true if the session can go on in the new process of a restart now, and sets its place
 * among the notifications. Otherwise this prepares a later call. */
bool listen_place(const struct session *ss, struct carried_place *out) MUST_CHECK;
/* A session of the old process gets its notifications from that place on. It must have channels. */
void listen_arrive(struct session *ss, const struct carried_place *place);

/* Ends the wait of listen_sync or listen_claim. Idempotent. */
void listen_sync_end(struct session *ss);
/* From now on the session gets the notifications of all its channels from the hub. */
void listen_live(struct session *ss);
/* Returns true if the shared connection listens on all of its channels, and no marker is under way. */
bool listen_ready(const struct session *ss);
bool listen_any(const struct session *ss);
bool listen_has(const struct session *ss, struct slice channel);
/* All of its channels, one after the other; *at is NULL first. NULL: there are no more. */
const char *listen_next(const struct session *ss, struct list_node **at);
/* Channels that are put on the session's server, to see there what a request does with them. Those that are seen again
 * (listen_add) stay; the others are dropped by listen_drop_put. One that the session has; false: it has not. */
bool listen_put(struct session *ss, struct slice channel) MUST_CHECK;
/* All of them, one after the other; *at is NULL first. NULL: there are no more. */
const char *listen_put_next(struct session *ss, struct list_node **at);
void listen_put_none(struct session *ss);
void listen_drop_put(struct session *ss);
void listen_drop_new(struct session *ss); /* those that are not live */
void listen_drop(struct session *ss);     /* all */

#endif
