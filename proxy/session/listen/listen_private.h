/* What the parts of LISTEN share. A worker has the sessions' channels (listen.c) and reads the
 * backlog for them (listen_feed.c). The hub on the manager's thread writes the backlog
 * (listen_hub.c), and overlaps with the other process of a restart (listen_restart.c). */
#ifndef TANIST_SESSION_LISTEN_PRIVATE_H
#define TANIST_SESSION_LISTEN_PRIVATE_H

#include <stdint.h>
#include <uthash.h>

#include "replication/service/channels.h"
#include "proxy/context/note.h"
#include "proxy/context/proxy.h"
#include "proxy/core/backlog.h"

enum { LISTEN_KEY_MAX = 192 };
static_assert((int)LISTEN_KEY_MAX <= BACKLOG_KEY_MAX, "the backlog takes every key");
static_assert(PROXY_WORKERS_MAX <= 64, "a bit for each worker");

/* Returns the key of a channel, or with "" that of the source. It borrows from `key`. */
struct slice listen_key(char key[LISTEN_KEY_MAX], const struct channels_source *source,
                        const char *channel);

/* -- a worker's thread -- */

/* A channel that sessions of this worker want. */
struct topic {
    UT_hash_handle hh;
    char key[LISTEN_KEY_MAX];
    struct channels_source source;
    char channel[CHANNELS_NAME_MAX];
    /* The shared connection listens on the channel. */
    bool heard;
    /* The channel is that of a session's marker. */
    bool is_marker;
    struct list subs;
    /* The same subscriptions, by session. */
    struct sub *by_session;
    /* The cursors of the subscribers were last extended to this position. */
    uint64_t extended_to;
    /* In a restart: the hub's number of offers when it began to listen, the last marker of a
     * later offer or 0, the number of notifications since, and when a marker was last asked for. */
    uint32_t offers_before, marker;
    uint64_t since_marker;
    usec_t asked_at;
};

struct sub {
    UT_hash_handle hh;
    /* Among a session's subscriptions, the live ones come first. */
    struct list_node of_topic, of_session;
    struct topic *topic;
    struct session *session;
    /* The LISTEN is answered, and the client gets the entries from that position on. */
    bool live;
    uint64_t live_from;
    /* The session's backend supplies the notifications, until it has passed the marker. */
    bool on_backend;
    /* See listen_put. */
    bool put;
};

/* A session has this for as long as it has subscriptions. */
struct listen_reader {
    struct session *session;
    struct channels_source source;
    /* The backlog_key_bit of every channel that the session has had. */
    uint64_t key_bits;
    struct backlog_cursor cursor;
    /* With unread entries, the reader is in the worker's list `due`, `blocked` or `converting`. */
    struct list *queue;
    struct list_node node;
    /* Whether the last sync was one of listen_claim, and the position at which such a sync last ended. */
    bool claims;
    uint64_t claimed_at;
    /* listen_sync waits for this position; 0: it does not wait. */
    uint64_t flush_to;
    bool has_missed;
    /* The subscription for the marker (listen.h) or NULL, and whether the marker was sent. The
     * subscription's on_backend and live tell whether the backend and the hub have passed it. */
    struct sub *marker;
    bool sent_marker;
};

/* listen.c. Returns the client_encoding of the session. */
const char *listen_encoding(const struct session *ss);
/* Returns true if the session gets text beyond ASCII as the database has it: a channel's name, or
 * a payload, which must also be valid. */
bool listen_takes_name(const struct session *ss);
bool listen_takes_payload(const struct session *ss);
/* Makes the session's new channels live from that position on. */
void listen_live_from(struct session *ss, uint64_t at);

/* listen_feed.c. Extends the cursors by what is new in the backlog. It calls no session. */
void feed_catch_up(struct worker *w);
/* Delivers for a bounded time. The rest follows after the loop has polled its sockets. */
void feed_turn(struct worker *w);
/* Ends a sync: calls session.synced, at once or when the client has got its notifications. */
void feed_end_sync(struct session *ss);
/* Gives the readers that have waited for a conversion their turn. */
void feed_on_converted(struct worker *w);
/* Takes a reader out of its queue. */
void feed_forget(struct listen_reader *r);

/* -- the manager's thread -- */

/* A channel on which the process listens. */
struct wish {
    UT_hash_handle hh;
    char key[LISTEN_KEY_MAX];
    struct channels_source source;
    char channel[CHANNELS_NAME_MAX];
    /* Bit w: worker w wants the channel. */
    uint64_t workers;
    /* A restart wants the channel, and the shared connection listens on it. */
    bool for_restart, heard;
    /* Of a marker's channel: a worker waits for an offer, and when the last unanswered one was made. */
    bool offer_due;
    usec_t offered_at;
};

struct hub {
    struct proxy *proxy;
    struct wish *all;
    /* There is one for each source that was ever listened to. */
    struct meeting *meetings;
    /* In a restart: the channel of the markers, the borrowed socket to the new process or -1, and
     * the number of offers that were sent there. */
    char marker[CHANNELS_NAME_MAX];
    int successor_fd;
    uint32_t n_offers;

    /* Workers use the rest too, under this lock. */
    uv_mutex_t lock;
    /* Bit w: a note is on its way that makes worker w read the backlog. */
    uint64_t woken;
    /* The oldest position that each worker still needs, and that sessions of the old process will
     * need. The latter is UINT64_MAX if none can come. */
    uint64_t needed[PROXY_WORKERS_MAX], kept_from;
    struct backlog backlog;
};

/* listen_hub.c. Returns NULL if the process does not listen on the channel. */
struct wish *hub_find(const struct hub *h, const struct channels_source *source,
                      const char *channel);
/* Listens on a channel for those workers or, with none, for the restart. Returns NULL if it cannot. */
struct wish *hub_want(struct hub *h, const struct channels_source *source, const char *channel,
                      uint64_t workers);
/* Frees the wish unless somebody still wants it. */
void hub_review(struct hub *h, struct wish *wish);
/* listen_restart.c. Sends the offer that is due for the source of this marker's channel. */
void hub_offer(struct hub *h, struct wish *marker);

/* -- notes -- */

struct hub_msg {
    int worker;
    /* The number of a sync, or of the offers so far. */
    uint64_t number;
    struct channels_source source;
    char channel[CHANNELS_NAME_MAX];
};

/* These go to the hub. The worker wants a channel, or no longer; it asks for a note when the backlog
 * has all that was sent until now; it needs a marker. */
note_fn hub_on_want, hub_on_drop, hub_on_sync, hub_on_marker_wanted;
/* These go to workers. The hub listens on the channel; the syncs up to that number are done; the backlog has grown. */
note_fn listen_on_heard, listen_on_synced, feed_on_entries;

#endif
