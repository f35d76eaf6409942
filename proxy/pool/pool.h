/* Pools: the servers of one node, database and user that this worker has, and who waits for one. A group is what clients
 * of one database and user share: its pools on every node, the welcome, the key to log in with, the catalog.
 * Worker's thread. */
#ifndef TANIST_POOL_POOL_H
#define TANIST_POOL_POOL_H

#include <stdint.h>
#include <uthash.h>
#include <uv.h>

#include "replication/base/list.h"
#include "proxy/core/session/look.h"
#include "proxy/core/sql/lex_syntax.h"
#include "proxy/core/creds.h"
#include "proxy/core/pool_window.h"
#include "proxy/core/relay_kind.h"
#include "proxy/core/route/route.h"
#include "holds.h"
#include "limits.h"
#include "proxy/conf/proxy_conf.h"
#include "group_role.h"
#include "role_defaults.h"
#include "reservation.h"
#include "second_choice.h"
#include "proxy/context/counters.h"
#include "proxy/wire/md5auth.h"
#include "proxy/wire/scram.h"
#include "long_readers.h"
#include "equal_defaults.h"

struct catalog_ref;
struct last_writes;
struct lease;
struct pool_group;
struct server;
struct worker;

enum { POOL_KEY_MAX = 256 };

/* Settings, shared. */
struct params_ref {
    /* The TCP keepalive settings of this set, in parsed form. */
    struct keepalive keepalive;

    _Atomic uint32_t refs;   /* servers that move take theirs along */
    uint8_t isolation;       /* enum classify_isolation; unspecified: what role and database say */
    bool read_only;          /* transactions are, if they do not say otherwise */
    enum lex_syntax syntax;  /* of its client_encoding and standard_conforming_strings */
    uint8_t commit;          /* enum classify_commit: what synchronous_commit is set to */
    bool unflushed;          /* to off, however it is spelled */
    const char *path;        /* search_path; NULL: what role and database say */
    struct params_ref *told; /* of start-up parameters that a server has taken: reports.h */
    struct list_node node;   /* in the group's list, which holds a reference */
    usec_t refused_until;    /* no connection logs in with these before */
    struct params p;         /* allocated only as far as p.len */
};

void params_unref(struct params_ref *r); /* NULL is fine */
static inline struct params_ref *params_take(struct params_ref *r)
{
    if (r)
        atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);
    return r;
}

/* Returns how the server reads the texts of a client that was told these. */
static inline enum lex_syntax params_syntax(const struct params_ref *told)
{
    return told ? told->syntax : LEX_STANDARD;
}

/* Does a backslash in a string escape something, for whoever was told these? */
static inline bool params_backslash(const struct params_ref *told)
{
    return params_syntax(told) & LEX_BACKSLASH;
}

/* What a label says; NULL says nothing beyond the defaults. */
static inline const struct params *params_said(const struct params_ref *r)
{
    static const struct params none;
    return r ? &r->p : &none;
}

/* *at becomes another reference to r. */
static inline void params_become(struct params_ref **at, struct params_ref *r)
{
    struct params_ref *old = *at;
    *at = params_take(r);
    params_unref(old);
}

/* What the window or a reservation keeps from the waiters of a pool. Unless nothing, the pool's timer runs. */
enum pool_withheld { WITHHELD_NOTHING = 0, WITHHELD_LOGIN, WITHHELD_RESERVED, WITHHELD_IDLE };

struct pool {
    struct list_node all; /* in the worker's list */
    struct pool_group *group;
    int node; /* index in the topology */
    char name[TOPO_NAME_MAX];
    struct limit *limit;
    struct limit *full;       /* the limit that its clients wait for; NULL: none */
    struct limit_claim claim; /* in the queue of a shared one */
    bool evicting;            /* other workers are being asked to make room */
    struct list idle;         /* most recently used first */
    struct list busy;         /* linked to a client, being cancelled or cleaned */
    struct list login;
    struct list waiters; /* clients, first come first served */
    /* Linked servers that count against the window, oldest first. */
    struct list recent[HOLD_KINDS];
    struct pool_window window;
    enum pool_withheld withheld;
    uv_timer_t recheck;
    struct second_choice second_choice;
    uint32_t n_homes; /* servers that are some session's home (home.h) */
    usec_t retry_at;  /* no new logins before, after one failed */
    /* Logins before this time do not prefer channel binding, because the node has refused it. */
    usec_t unbound_until;
    /* The keepalive settings that the node has refused, as bits (server_keepalive.h). Logins leave them out until
     * keepalive_refused_until. */
    uint32_t keepalive_refused;
    usec_t keepalive_refused_until;
    struct key_test key_test;
    /* A session was ended to replace the key with this group_role.key_no; 0: none was. */
    uint32_t replaced_key_no;
    struct other_defaults other_defaults;
    /* No read is tentative before this time (session/backend_proof.h). */
    usec_t resets_until;
    /* See replica_faults.h. */
    usec_t fault_reported_at;
    /* A client has released a connection since the last tick. */
    bool released;
    /* A client last got a connection, and the queue was last seen to stall, at these times. */
    usec_t linked_at, stalled_at;
    struct shortage shortage;
    /* The index of the shared limit that the node's last 53300 was about. */
    int refused_limit;
    /* Its part of the clients in its limit. */
    int clients;
    /* Its part of the demand in the limit of its node. */
    int demand;
    /* Its part of the counts in its limit, and when its node may next be asked (stuck.h). */
    int stuck[STUCK_NR];
    usec_t lock_check_at;
    /* The most connections with STUCK_LENDING in the period that ends at `until`, and the one before. */
    struct lending_peaks {
        int current, before;
        usec_t until;
    } lending;
    int asked; /* other workers that have not answered whether they can spare a server */
    struct err last_error; /* of a login, until one succeeds */
    /* The last login has failed in its TLS handshake. */
    bool tls_failed;
};

struct pool_group {
    UT_hash_handle hh;
    char key[POOL_KEY_MAX]; /* database, user, dbname, cluster */
    uint64_t id;            /* a hash of it */
    struct worker *w;
    int cluster;
    enum relay_kind replication; /* of replication clients */
    char database[CONF_NAME_MAX], dbname[CONF_NAME_MAX], user[CONF_NAME_MAX];
    struct pool_conf conf;   /* the rule in force */
    struct read_rules rules; /* for its reads */
    struct route_lag lag;
    uint64_t forbidden; /* bit i: node i is outside of allow_zones */
    struct pool *pools
        [POOL_SLOTS]; /* by index of the topology; behind TOPO_NODES_MAX: of nodes that are gone */
    struct creds creds;
    bool forced;    /* user is that of [database NAME], whoever the clients are */
    bool key_given; /* creds come from the settings, not from clients */
    struct group_role role;
    struct role_defaults defaults;
    /* These belong to equal_defaults.h. The key is that of server_defaults_update_key, and the time is
     * the latest other_defaults.until of its pools, or 0. */
    struct primary_defaults on_primary;
    uint64_t custom_key;
    usec_t differs_until;
    struct catalog_ref *catalog; /* NULL until loaded */
    struct last_writes *last_writes;
    usec_t made_at;
    struct params_ref *welcome;  /* reports.h: of a session without start-up parameters */
    struct list welcome_waiters; /* clients that logged in and wait for the first server */
    struct pool *welcome_at;     /* who they wait for */
    struct list params;          /* params_ref */
    struct look_names
        custom; /* custom settings that somebody set: no view of PostgreSQL lists them */
    /* These belong to session/named_settings.h. They are the moments of the group's last commit of
     * code that sets a custom setting, and of the last one until then whose names it lacks. */
    usec_t own_setter_at, unknown_setter_at;
    /* These belong to session/placeholders.h. */
    struct look_names placeholders;
    usec_t placeholders_until;
    uint64_t commit_hash;   /* of the defaults that commit_default was read from */
    uint8_t commit_default; /* enum classify_commit */
    usec_t missed_at;       /* when a name was looked for that the catalog has not got */
    bool
        uses_sequences; /* somebody asked for currval() or lastval(): who writes keeps its server */
    /* How often the statements of each slot were not followed by such a call. */
    uint8_t unasked[RESERVATION_SLOTS];
    /* A session has changed its search_path, or hidden a table, on a backend with other types. */
    bool changes_paths_late, hides_types_late;
    usec_t snapshots_leave_until; /* REPEATABLE READ transactions begin on the primary until then */
    usec_t checks_denied_until;   /* the role is taken to lack a right that table_checks.h needs */
    usec_t position_denied_until; /* the same for position_ahead.h */
    bool paused, disabled;        /* by the console */
    usec_t resumed_at;            /* 0: never */
    bool moved; /* a reload made another database of it, or none: its clients are to leave */
    usec_t reconnect_at; /* servers that connected before are closed when they are released */
    uint64_t avoid;      /* bit i: logins to node i have failed; ask pool_avoid */
    uint32_t n_clients;
    struct group_stats stats;
    usec_t used_at; /* it had clients then */
    uint64_t logins_seen;
};

/* What pools tell the rest of their worker, which sets it before it starts. */
struct pool_watch {
    void (*made)(struct pool_group *g);
    void (*server_closed)(struct worker *w, int cluster);
    /* A node does not take the key that this user's clients have brought. */
    void (*key_refused)(struct worker *w, int cluster, const char *user);
    /* Names of roles or databases mean others now, or may not be used any more (struct group_role). */
    void (*roles_moved)(struct worker *w, int cluster);
};

/* The loop over a worker's groups. Its body may free the current group, but no other. */
#define GROUPS_FOR_EACH(g, w)                                                            \
    for (struct pool_group *g = (w)->pools.groups, *g##_next = g ? g->hh.next : NULL; g; \
         g = g##_next, g##_next = g ? g->hh.next : NULL)

/* user: the client's; the group has another one if the database says so. */
struct pool_group *pool_group_get(struct worker *w, const struct database_conf *db,
                                  const char *database, const char *user,
                                  enum relay_kind replication) MUST_CHECK;
void pool_group_configure(struct pool_group *g, const struct config *c);
/* False: clients or servers are there. Else it is gone, and its counts with it. */
bool pool_group_forget(struct pool_group *g);
void pool_groups_fini(struct worker *w);
/* Nodes have other indexes now: pools move along, and w->pools.in_flight is counted again. */
void pool_groups_move(struct worker *w, int cluster, const struct topology *t);

/* The shared copy of these parameters, with a reference. NULL without memory. */
struct params_ref *pool_params(struct pool_group *g, const struct params *p) MUST_CHECK;

struct pool *pool_of(struct pool_group *g, int node) MUST_CHECK;

/* Of any node that can tell the welcome and try parameters: the primary if there is one. NULL: none now. */
struct pool *pool_of_any(struct pool_group *g) MUST_CHECK;

/* Links a server of the node now (true), or queues the lease, which hears then whether it is granted or refused. */
bool pool_checkout(struct pool *p, struct lease *l);
/* Only queues it. */
void pool_wait(struct pool *p, struct lease *l);
/* A server came free (at last_used), clean and idle: to the first waiter, to another worker that starves, or to the idle list. */
void pool_release(struct pool *p, struct server *s);
/* Should a session that keeps the server for its currval() only (session_lends) give it back? */
bool pool_wants_back(const struct server *s);
/* Returns true if the node has refused the pool's last login for lack of a free connection. */
bool pool_node_is_full(const struct pool *p);
/* No login to its node for a while. */
void pool_back_off(struct pool *p);
/* A login failed with e, or a server was closed: look whether waiters can be helped. */
void pool_login_failed(struct pool *p, const struct err *e);
void pool_kick(struct pool *p);
/* Offers the idle connections to the waiters again, from a timer. */
void pool_offer_idle_soon(struct pool *p);

/* Everybody who waits there chooses again (the node's role or readability changed). */
void pool_reroute(struct pool *p);

/* For the first client of a group: logs in to any node to learn the welcome. */
void pool_want_welcome(struct pool_group *g);
/* A server that connected then tells it; it is taken if one is needed and that is young enough. */
void pool_welcome_offered(struct pool_group *g, struct params_ref *welcome, usec_t connected_at);

/* The first of a pool's list that passes; all pass a NULL test. Closing it may change every list: search again afterwards. */
typedef bool (*server_test)(const struct server *s, usec_t now);
struct server *pool_find(const struct list *l, server_test test, usec_t now);
/* Closes each idle server connection that passes. */
void pool_close_idle(struct pool *p, server_test test, usec_t now, const char *why);

/* Returns the nodes to avoid, as bits by index: their logins have just failed or keep failing, and the group has no
 * connection to them. */
uint64_t pool_avoid_now(struct pool_group *g);
static inline uint64_t pool_avoid(struct pool_group *g)
{
    return g->avoid ? pool_avoid_now(g) : 0;
}
/* Would trying again help? Not if the error is about this user or database. */
bool pool_error_is_final(const struct err *e);

/* Limits of settings and nodes changed. */
void pool_set_budgets(struct worker *w);

/* Servers past their time are closed, clients that wait are helped, pools are kept warm. From the janitor. */
void pool_groups_tick(struct worker *w, usec_t now);
/* Groups without clients give up their catalog, and are forgotten in the end. Call it every second. */
void pool_groups_expire(struct worker *w, usec_t now);

/* The console's orders were changed for it (control.h): waiters go on, or idle servers are closed. */
void pool_group_gate(struct pool_group *g);
/* Servers that connected before the moment are closed, those in use once they are released. */
void pool_group_reconnect(struct pool_group *g, usec_t before);
/* Will it be closed when it is released? */
bool pool_close_needed(const struct server *s);
/* What the clients that wait there wait for: a setting's name, "paused", "login" or "busy_node". */
const char *pool_waits_for(const struct pool *p);

#endif
