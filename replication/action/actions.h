/* The effect port: how decisions of the failover machine reach the nodes. The daemon's port is actions_pg; the
 * simulator has its own.
 *
 * Every action is idempotent, has a deadline, and ends with exactly one callback, never from within start (with
 * ERR_CANCELED when the port is closed, with ERR_REFUSED when another tanist decides by now). Passwords in a replica's primary_conninfo are kept and never logged. */
#ifndef TANIST_ACTIONS_H
#define TANIST_ACTIONS_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"
#include "replication/core/decide/slots_plan.h"
#include "replication/core/failover/failover.h"
#include "replication/core/observe/term.h"

enum { ACTIONS_MAX = 256, ACTION_CONNINFO_MAX = 1024, ACTION_ANSWER_MAX = 512 };

/* A receiver that shall stop is pointed at this host. The replica keeps all other keywords of its primary_conninfo, so that
 * it can be pointed at a new primary later, also by another run of this program. */
#define ACTIONS_NOWHERE "/tanist-revoked"

/* A node, as the port reaches it. */
struct action_place {
    char name[TOPO_NAME_MAX];
    char host[TOPO_HOST_MAX];
    char addr[64]; /* empty for socket directories */
    uint16_t port;
    int64_t server; /* as in struct pgconn_target */
    char conninfo[ACTION_CONNINFO_MAX];
};

struct action {
    enum failover_effect_kind
        kind; /* STEP_DOWN, FENCE, UNFENCE, UNFENCE_NEW, STOP_RECEIVER, DEMOTE, PROMOTE, CREATE_SLOT, REPOINT,
                                       CHECKPOINT, SET_SYNC, WITNESS, SLOTS, CLEAR_TARGET */
    char cluster[TOPO_NAME_MAX];
    struct action_place node;
    struct action_place
        to; /* REPOINT, DEMOTE, STEP_DOWN: the new primary; CREATE_SLOT: where the slot is made */
    char slot
        [TOPO_NAME_MAX]; /* CREATE_SLOT, REPOINT; END_SENDERS, SHUT_OUT: that of `to`. Empty: no slot */
    struct slots_plan slots;    /* SLOTS */
    char dbname[TOPO_NAME_MAX]; /* REPOINT: for a primary_conninfo that has none; may be empty */
    char user[TOPO_NAME_MAX];   /* REPOINT, STEP_DOWN: replication user; empty: keep */
    char application_name[QUORUM_NAME_MAX]; /* likewise */
    char names[QUORUM_TEXT_MAX];            /* SET_SYNC; PROMOTE, */
    bool counted;                           /* ... if this is set: they come first */
    usec_t receiver_timeout;                /* WITNESS; RESET_WITNESS: the value to undo */
    bool blocks_commits;                    /* FENCE: with core/decide/fence_list.h */
    bool archive; /* STOP_RECEIVER: cut off the archive as well; REPOINT: leave it cut off */
    char command[ACTION_CONNINFO_MAX]; /* hooks: the operator's command */
    char tls[ACTION_CONNINFO_MAX];     /* RAISE_TLS: the keywords */
    char result[16];                   /* NOTIFY: how the run ended; REJOIN: is a rewind needed */
    uint64_t epoch;
    uint32_t
        term; /* of the decider, where several tanists may decide; 0: this one is alone (fencing_lock.h) */
    usec_t timeout;
    /* PROMOTE: filled as soon as the server has taken the request. Lent until the callback; may be NULL. The action fails with
     * ERR_REFUSED only if it has not called pg_promote(). */
    struct term_fork *fork;
    /* STATEMENT: the statement's text, and a buffer of ACTION_ANSWER_MAX bytes for its first value. Both are lent until the
     * callback. STOP answers with the value of TANIST_END_SENDERS for node_command, and END_READERS with the pids that it has
     * ended. */
    const char *statement;
    char *answer;
    /* SLOTS: bit i is set when step i has been taken, and bit slots.n for the setting. Lent until the callback. */
    uint64_t *taken;
};

typedef void (*action_done_cb)(void *arg, const struct err *e);

struct actions {
    /* ERR_LIMIT at ACTIONS_MAX, ERR_NOMEM. Copies the action. */
    int (*start)(struct actions *a, const struct action *what, action_done_cb done, void *arg,
                 struct err *e);
    /* Drops what is under way and frees a. */
    void (*close)(struct actions *a, void (*done)(void *arg), void *arg);
};

#endif
