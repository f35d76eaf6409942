/* A connection to a node: login, link to a client, cleaning, close. Worker's thread; idle ones may move to another. */
#ifndef TANIST_POOL_SERVER_H
#define TANIST_POOL_SERVER_H

#include <stdint.h>

#include "replication/base/list.h"
#include "cancel.h"
#include "holds.h"
#include "proxy/core/session/backend_caches.h"
#include "proxy/core/session/backend_marks.h"
#include "internal.h"
#include "proxy/core/poolpolicy.h"
#include "proxy/core/route/code_proof.h"
#include "proxy/core/session/signature.h"
#include "proxy/net/inbuf.h"
#include "prepared.h"
#include "proxy/core/login_order.h"
#include "server_identity.h"
#include "proxy/net/stream.h"
#include "proxy/wire/startup.h"
#include "server_defaults.h"
#include "server_keepalive.h"

struct lease;
struct limit;
struct look_seen;
struct params_ref;
struct pool;
struct scram_client;
struct topo_node;
struct worker;

enum server_state {
    SERVER_NONE = 0,
    SERVER_CONNECTING,
    SERVER_TLS_ASKED, /* SSLRequest sent */
    SERVER_TLS,       /* handshake */
    SERVER_LOGIN,     /* start-up packet sent */
    SERVER_IDLE,
    SERVER_LINKED,
    SERVER_CLEANING,  /* rolled back, or DISCARD ALL after a pinned session or session pooling */
    SERVER_RELAYING,  /* of one replication client */
    SERVER_CANCELING, /* clean, but a cancel request for it is still under way */
    SERVER_CLOSED,
    SERVER_NR
};

/* COPY FROM STDIN: the server takes data; the client has sent its CopyDone or CopyFail. */
enum server_copy { COPY_NOT = 0, COPY_IN, COPY_ENDED };

/* The rest of a message whose head was looked at. */
enum server_rest {
    REST_PASSES = 0,
    REST_DROPPED,
    REST_DELIVERED /* It goes to answer_ops.piece. */
};

/* Who could call set_config() when the connection logged in: all, only its own role, or not even that. */
enum set_config_right : uint8_t { SET_CONFIG_PUBLIC = 0, SET_CONFIG_GRANTED, SET_CONFIG_DENIED };

/* A cancel request ends one statement, and more may be queued behind it. */
#define SERVER_CANCEL_AGAIN (150 * USEC_PER_MS)
/* The time for all steps of a cleaning. */
#define SERVER_CLEAN_TIMEOUT (10 * USEC_PER_SEC)

struct server {
    struct list_node node;   /* in one of the pool's lists */
    struct list_node recent; /* holds.h */
    usec_t linked_at;
    enum hold_kind hold;
    struct loop_free grave;
    struct pool *pool;
    struct limit *limit; /* whose token it holds */
    struct limit *place; /* of its node, while linked, if that has max_in_flight */
    struct worker *w;
    struct lease *
        lease; /* whose it is, when LINKED, or from its first moment to its last (replication_relay.h); NULL: nobody's */
    struct lease *last_of; /* lease.last */
    struct lease *home_of; /* home.h */
    struct stream st;
    enum server_state state;
    uint8_t tx;       /* of the last ReadyForQuery */
    bool close_after; /* not to be used again */
    /* It is linked, but its lease uses another connection now. It does not count as in flight. */
    bool parked;
    /* See places.h. */
    bool has_place, has_pin;
    /* The function that the pin was taken for (core/sql/pin_cause.h), or "". */
    char pinned_for[NAMED_LEN_MAX + 1];
    bool
        other_way; /* its login is tried again with TLS instead of without, or the other way round */
    /* It has offered a client's password, so a refusal is not tried the other way. */
    bool gave_password;
    enum server_copy copy;
    /* PL_SETUP entries that are unanswered, while it is linked. */
    uint8_t setups;
    /* How often it was linked. */
    uint64_t links;
    /* reports_user before its first link. An extension (set_session_auth) can change what RESET leads to, so DISCARD ALL is verified. */
    uint64_t login_user;
    uint16_t cancels;    /* cancel requests under way for it */
    uint64_t role_since; /* of its node at login */
    int64_t server;      /* likewise: topo_node.server */
    usec_t fresh_at;     /* likewise, of a replica; USEC_NEVER: it was the primary */
    enum server_identity identity;
    enum set_config_right set_config;
    /* Not every role could run the check of session/leftovers.h when it logged in. */
    bool hides_leftovers;
    enum login_order order; /* of the messages of its login */
    uint8_t misses;         /* logins that reached another server */
    uint32_t role;          /* OID of the role that it logged in as */
    uint32_t key_no;        /* of the key that it logged in with: struct group_role */
    uint64_t noted_by; /* serial of the client whose notifications may be under way; 0: anybody's */
    uint64_t defaults; /* proxy->defaults at login */
    uint32_t pid;
    uint8_t key[STARTUP_KEY_MAX];
    uint32_t key_len;
    uint64_t id;                /* for SHOW SERVERS */
    struct params_ref *params;  /* what its settings are, beyond the defaults; NULL: the defaults */
    struct params_ref *reports; /* what it said of some of them, up to its last ReadyForQuery */
    struct params *news;        /* the same, as it will be at the next one; NULL: no other */
    /* Its start-up packet had these, so RESET leads to them (session/login_settings.h). May be NULL. */
    struct params_ref *login_settings;
    struct server_defaults own_defaults;
    struct server_keepalive keepalive;
    /* custom_settings.c */
    uint64_t
        used_by; /* serial of the only client since all its settings were known; 0: none; UINT64_MAX: several */
    /* See session/backend_proof.h. The last bytes of an answer were read at received_at. */
    struct code_runs runs;
    usec_t received_at;
    bool unsure; /* it may have settings that params does not tell */
    /* This session was the last to overwrite settings in place of a reset. */
    uint64_t overwritten_by;
    /* These belong to session/marks.h. */
    struct backend_marks marks;
    /* The hash of the last `params` whose names are among the marks. */
    uint64_t marked_params;
    /* Code of these sessions, or of none if 0, may have set the group's names from this offset on. */
    uint64_t unlisted_by;
    uint16_t unlisted_from;
    /* The last query for the declared types, and the value of `links` when it was sent. */
    struct seen_types asked_types;
    uint64_t types_link;
    /* These belong to session/discards.h. */
    struct cached_numbers numbers;
    struct cached_plans plans;
    uint64_t plans_catalog;
    /* Each value of standard_conforming_strings that its queries have had is a bit. */
    uint8_t string_syntaxes;
    /* 0 if it takes any temp_buffers, else the key of those whom it suits: session/temp_buffers.h. */
    uint64_t temp_buffers;
    /* The major version that the server reported at the login, or 0. */
    int major;
    struct sstmt_set prepared;
    struct sqlname_set sqlnames;
    uint64_t
        unnamed; /* id of the statement in its unnamed slot when all that was sent is done; 0: none known */
    uint64_t unnamed_done; /* as far as its answers tell */
    struct signature sig;  /* of the statement that is being described to us */
    /* A statement that was prepared again in this scan has another result than its client knows. */
    bool result_changed;
    /* The session waits for the answer_ops.then of the last entry. */
    bool awaited;
    /* This entry has left the pipeline, and ends with the message that is arriving. */
    struct pl_entry ending;
    struct pipeline pl;
    struct pl_entry pl_inline[PL_INLINE];
    struct inbuf in;        /* the beginning of a message that was cut */
    struct inbuf held;      /* see server_hold */
    uint32_t forward_left;  /* bytes of a message whose head went to the client already */
    enum server_rest rest;  /* they */
    struct look_seen *look; /* what it answered so far about its session */
    uint16_t names_checked;
    enum poolpolicy_clean clean; /* the last step that was begun */
    bool discard;                /* DISCARD ALL is one of its steps */
    usec_t cancel_at;            /* and what it still does is cancelled then; 0: that has ended */
    /* When the last cancel request for it was begun, with or without success. */
    usec_t cancel_sent_at;
    /* When a cancel request was last deferred because the backend was within a commit. */
    usec_t commit_seen_at;
    /* What the cancel requests of its cleaning may hit. */
    enum cancel_target left_running;
    struct poolpolicy_lock_wait lock_wait;
    /* The value of `links` when its pool's queue last stood still. */
    uint64_t held_up_link;
    usec_t connected_at, last_used, deadline;
    /* The last query of pooled_sample.h was sent at this time, or 0. */
    usec_t sampled_at;
    usec_t ready_at;            /* the login was over */
    uint32_t jitter;            /* its share of server_lifetime's spread */
    struct scram_client *scram; /* during login */
    struct err refused;         /* what it said to a query of ours; code 0: nothing */
};

/* Where the pool's node listens, as the manager resolved it; 0 if that is not known. */
socklen_t server_address(const struct pool *p, struct sockaddr_storage *out);
socklen_t server_node_address(const struct topo_node *n, struct sockaddr_storage *out);

/* Starts a connection for the pool, which holds a token for it. NULL (with e) if not even that works. */
struct server *server_open(struct pool *p, struct err *e) MUST_CHECK;
/* A new connection in place of one that has not logged in. ERR_*: it has none any more, and must be closed. */
int server_open_again(struct server *s, struct err *e) MUST_CHECK;
/* Closes at once, gives the token back, forgets it everywhere. Nobody has it any more, unless it was made for one lease, which
 * has ended then. why goes to the log. */
COLD void server_close(struct server *s, const char *why);

/* The connection ended or is out of step: it is closed, and whoever has it hears so (lease_ops.lost, for aborted, too). */
COLD void server_broken(struct server *s, const struct err *e, bool aborted);

/* Nobody waits any longer for the write lease that it needs (server_has_write_lease): as if the network had ended the connection. */
void server_without_write_lease(struct server *s);

/* What has come from it, behind the cut message that it began with: so many bytes in the worker's buffer. 0: nothing, or nothing that
 * may be heard now (server_has_write_lease), or it is broken, and whoever has it has heard so. */
size_t server_receive(struct server *s) MUST_CHECK;
/* Puts back the last n bytes that server_receive has returned, and stops reading the linked
 * connection. Without memory the connection is broken. */
void server_hold(struct server *s, const uint8_t *p, size_t n);
/* Reads again, and passes the held bytes, if any, to the lease. The worker's buffer must be free. */
void server_release_held(struct server *s);

void server_link(struct server *s, struct lease *l);
/* Sets the member `parked` of a linked connection. Its answers must then be nobody's. */
void server_park(struct server *s, bool parked);
/* Records that the linked session has sent nothing, so that a new connection still counts as new. */
void server_uncount_link(struct server *s);
/* Passes a linked connection to a lease that does not wait in a queue, past the pool. Calls its `linked`; the old lease hears
 * nothing. The pipeline and the place on the node stay as they are. */
void server_relink(struct server *s, struct lease *to);

/* In what state a server is given back. */
struct server_left {
    bool unusable; /* in the middle of something that cannot be ended: it is closed */
    bool dirty;    /* something runs there, or a transaction is open */
    bool discard;  /* there may be more of the session than a rollback undoes */
    bool unsynced; /* its batch has not come to a Sync, which would commit what was done so far */
    bool worth;    /* what runs may have an effect, so it gets a moment to finish */
    enum cancel_target running;
};
/* Nobody's any more: it is cleaned and kept, or closed. */
void server_give_back(struct server *s, const struct server_left *left, usec_t now);
/* The same for a connection that is broken. */
void server_give_up(struct server *s, const char *why);

/* Records that nothing is known of its unnamed statement. */
static inline void server_forget_unnamed(struct server *s)
{
    s->unnamed = s->unnamed_done = 0;
}

/* May it serve under the worker's present snapshot? */
bool server_current(const struct server *s);
/* May a client hear from it, and write there? Always from a replica, from others while there is a write lease (publish.h). */
bool server_has_write_lease(const struct server *s);
/* server_current, and is it of the role that has the name now, with the settings that its sessions begin with now? */
bool server_usable(const struct server *s);

/* Between workers: off this one's lists and loop; then attach on the other (which has the same group and node). */
void server_detach(struct server *s);
int server_attach(struct server *s, struct pool *p, struct err *e) MUST_CHECK;
/* A detached one that nobody takes. */
void server_destroy(struct server *s);

const char *server_state_name(enum server_state st);

/* server_clean.c: ends with the release to the pool or with its close. */
void server_clean(struct server *s, const struct server_left *left);
/* ReadyForQuery came, or a cancel request ended. */
void server_clean_step(struct server *s);
/* Sends a Query that clears s->temp_buffers if the backend has had no temporary object. s must be
 * outside of a transaction. Returns false if the pipeline cannot grow. */
bool server_test_temp_buffers(struct server *s) MUST_CHECK;
/* server_check.c: before a server is free, in tests: is its session what it is thought to be? True: it is asked, and
 * server_clean_step goes on. server_check_end does not return if it is not so. */
bool server_check_begin(struct server *s);
void server_check_end(struct server *s);
/* server_unlinked.c: bytes arrived, and nobody has it. */
void server_unlinked_on_bytes(struct server *s);
/* The same for bytes that were received already. They replace s->in, and p must not point into it. May close or release s. */
void server_unlinked_consume(struct server *s, const uint8_t *p, size_t n);
/* server_login.c */
void server_login_begin(struct server *s);
void server_login_on_bytes(struct server *s);
void server_login_fail(struct server *s, const struct err *e);

#endif
