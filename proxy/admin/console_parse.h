/* The console's language: text of a command -> which command, with what arguments. Pure, no allocation.
 *
 * Words are case-insensitive; names may be quoted with " or '. A word may hold any character that is not white space, a
 * quote or one of ( ) , = ; so node names need no quotes. Comments are skipped. One command for each query. */
#ifndef TANIST_PROXY_ADMIN_CONSOLE_PARSE_H
#define TANIST_PROXY_ADMIN_CONSOLE_PARSE_H

#include <stdint.h>

#include "replication/base/err.h"

enum console_access {
    CONSOLE_NOISE = 1, /* what drivers send by themselves: anybody */
    CONSOLE_LOOK,      /* admin_users and stats_users */
    CONSOLE_CHANGE,    /* admin_users */
    CONSOLE_INSPECT,   /* admin_users; changes nothing, and is not offered by HTTP */
};

enum console_args_kind {
    CONSOLE_ARGS_NONE = 1,
    CONSOLE_ARGS_ANY,       /* not looked at */
    CONSOLE_ARGS_NODE,      /* node [CLUSTER name]; ADOPT: [DRY RUN]; REBUILD: [IN PLACE] [WAIT] */
    CONSOLE_ARGS_CLUSTER,   /* [CLUSTER name] */
    CONSOLE_ARGS_CHANGE,    /* the options of SWITCHOVER, FAILOVER or ROLL */
    CONSOLE_ARGS_ON_OFF,    /* ON|OFF [CLUSTER name] */
    CONSOLE_ARGS_ROUTE,     /* [(DATABASE name [, USER name])] sql */
    CONSOLE_ARGS_LOGIN,     /* (USER name [, DATABASE name] ...) */
    CONSOLE_ARGS_LITERAL,   /* a number or string */
    CONSOLE_ARGS_DATABASES, /* [database] */
    CONSOLE_ARGS_DATABASE,  /* database */
    CONSOLE_ARGS_CLIENT,    /* a client, as console_parse_client() reads it */
    CONSOLE_ARGS_ALL,       /* [OF ALL MEMBERS] */
    CONSOLE_ARGS_MEMBER,    /* name [CLUSTER name]; the name goes into `node` */
    CONSOLE_ARGS_SITE,      /* name [CLUSTER name] [DRY RUN]; the name goes into `node` */
};

/* X(ID, words, usage after the words, access, arguments, doc) */
#define CONSOLE_COMMANDS(X)                                                                        \
    X(SHOW_HELP, "SHOW HELP", "", LOOK, NONE, "this list")                                         \
    X(SHOW_CLUSTERS, "SHOW CLUSTERS", "", LOOK, NONE, "primary, epoch and mode of each cluster")   \
    X(SHOW_TOPOLOGY, "SHOW TOPOLOGY", "", LOOK, NONE, "alias of SHOW CLUSTERS")                    \
    X(SHOW_NODES, "SHOW NODES", "[OF ALL MEMBERS]", LOOK, ALL, "role, state and lag of each node") \
    X(SHOW_LAG, "SHOW LAG", "", LOOK, NONE, "which replicas serve reads, and why others do not")   \
    X(SHOW_SITES, "SHOW SITES", "", LOOK, NONE, "sites, and what each standby site lacks")         \
    X(SHOW_SLOTS, "SHOW SLOTS", "", LOOK, NONE, "replication slots, and the WAL that each keeps")  \
    X(SHOW_MEMBERS, "SHOW MEMBERS", "", LOOK, NONE, "the members of each cluster, and its leader") \
    X(SHOW_ACTIVITY, "SHOW ACTIVITY", "", LOOK, NONE,                                              \
      "what runs or waits now on all members, and who blocks it")                                  \
    X(SHOW_CHANGES, "SHOW CHANGES", "", LOOK, NONE,                                                \
      "the latest changes of the primary, newest last")                                            \
    X(SHOW_EVENTS, "SHOW EVENTS", "", LOOK, NONE, "the latest events, newest last")                \
    X(SHOW_FAILOVER, "SHOW FAILOVER", "", LOOK, NONE, "state of the running or last failover")     \
    X(SHOW_FAILED_CHECKS, "SHOW FAILED_CHECKS", "", LOOK, NONE, "background queries that fail")    \
    X(SHOW_POOLS, "SHOW POOLS", "[OF ALL MEMBERS]", LOOK, ALL,                                     \
      "clients and servers of each database and user")                                             \
    X(SHOW_STATS, "SHOW STATS", "", LOOK, NONE, "totals and averages of each database")            \
    X(SHOW_STATS_TOTALS, "SHOW STATS_TOTALS", "", LOOK, NONE, "the totals alone")                  \
    X(SHOW_STATS_AVERAGES, "SHOW STATS_AVERAGES", "", LOOK, NONE, "the averages alone")            \
    X(SHOW_TOTALS, "SHOW TOTALS", "", LOOK, NONE, "the totals of all databases, one row each")     \
    X(SHOW_STATS_USERS, "SHOW STATS_USERS", "[OF ALL MEMBERS]", LOOK, ALL,                         \
      "totals of each database and user")                                                          \
    X(SHOW_STATEMENTS, "SHOW STATEMENTS", "", LOOK, NONE,                                          \
      "what statements cost, without their values")                                                \
    X(SHOW_CLIENTS, "SHOW CLIENTS", "", LOOK, NONE, "client connections")                          \
    X(SHOW_PINS, "SHOW PINS", "", LOOK, NONE, "pinned sessions, and why they are pinned")          \
    X(SHOW_SERVERS, "SHOW SERVERS", "", LOOK, NONE, "server connections")                          \
    X(SHOW_ROUTES, "SHOW ROUTES", "[OF ALL MEMBERS]", LOOK, ALL,                                   \
      "how often each reason decided a route")                                                     \
    X(SHOW_READS, "SHOW READS", "[OF ALL MEMBERS]", LOOK, ALL,                                     \
      "the share of reads that replicas serve")                                                    \
    X(SHOW_PRIMARY_READS, "SHOW PRIMARY_READS", "[OF ALL MEMBERS]", LOOK, ALL,                     \
      "what keeps reads on the primary")                                                           \
    X(SHOW_RULES, "SHOW RULES", "[OF ALL MEMBERS]", LOOK, ALL,                                     \
      "routing rules in their order, with counts")                                                 \
    X(SHOW_DATABASES, "SHOW DATABASES", "", LOOK, NONE, "databases in use")                        \
    X(SHOW_USERS, "SHOW USERS", "", LOOK, NONE, "connections and limits of each user")             \
    X(SHOW_SOCKETS, "SHOW SOCKETS", "", LOOK, NONE,                                                \
      "clients and servers, with what waits to be sent")                                           \
    X(SHOW_ACTIVE_SOCKETS, "SHOW ACTIVE_SOCKETS", "", LOOK, NONE, "the same without idle ones")    \
    X(SHOW_DNS_HOSTS, "SHOW DNS_HOSTS", "", LOOK, NONE, "addresses of nodes whose host is a name") \
    X(SHOW_DNS_ZONES, "SHOW DNS_ZONES", "", LOOK, NONE, "always empty; for tools of pgbouncer")    \
    X(SHOW_FDS, "SHOW FDS", "", LOOK, NONE, "always empty; for tools of pgbouncer")                \
    X(SHOW_PEERS, "SHOW PEERS", "", LOOK, NONE, "always empty; for tools of pgbouncer")            \
    X(SHOW_PEER_POOLS, "SHOW PEER_POOLS", "", LOOK, NONE, "always empty; for tools of pgbouncer")  \
    X(SHOW_LISTS, "SHOW LISTS", "", LOOK, NONE, "counts of objects")                               \
    X(SHOW_MEM, "SHOW MEM", "", LOOK, NONE, "what memory is used for")                             \
    X(SHOW_STATE, "SHOW STATE", "", LOOK, NONE, "whether the daemon is paused")                    \
    X(SHOW_PAUSES, "SHOW PAUSES", "", LOOK, NONE, "what is paused or disabled, and since when")    \
    X(SHOW_CERTIFICATES, "SHOW CERTIFICATES", "", LOOK, NONE, "when each certificate expires")     \
    X(SHOW_CONFIG, "SHOW CONFIG", "", LOOK, NONE, "every setting, its value and default")          \
    X(SHOW_VERSION, "SHOW VERSION", "", LOOK, NONE, "version of tanist")                           \
    X(EXPLAIN_ROUTE, "EXPLAIN ROUTE",                                                              \
      "[(DATABASE name [, USER name] [, FLOOR 'floor'] "                                           \
      "[, APPLICATION name] [, ADDRESS 'address'] [, LISTENER name])] sql",                        \
      LOOK, ROUTE, "where a statement would go, and why")                                          \
    X(EXPLAIN_LOGIN, "EXPLAIN LOGIN",                                                              \
      "(USER name [, DATABASE name] [, ADDRESS 'address'] [, LISTENER name] [, TLS] "              \
      "[, REPLICATION])",                                                                          \
      INSPECT, LOGIN, "which rule decides about a login")                                          \
    X(DASHBOARD, "DASHBOARD", "", INSPECT, NONE, "a link to the dashboard that can only read")     \
    X(RELOAD, "RELOAD", "", CHANGE, NONE, "read the configuration again")                          \
    X(SWITCHOVER, "SWITCHOVER",                                                                    \
      "[CLUSTER name] [FROM node] [TO node] [AT time] [ACCEPT DATA LOSS] [DRY RUN]", CHANGE,       \
      CHANGE, "move the primary role to another node")                                             \
    X(FAILOVER, "FAILOVER",                                                                        \
      "[CLUSTER name] [FROM node] [TO node] [ACCEPT DATA LOSS [FORCE]] [DRY RUN]", CHANGE, CHANGE, \
      "promote a replica in place of a lost primary")                                              \
    X(ROLL, "ROLL", "[CLUSTER name] [DRY RUN]", CHANGE, CHANGE, "restart all nodes in turn")       \
    X(CANCEL, "CANCEL", "[CLUSTER name]", CHANGE, CLUSTER,                                         \
      "cancel a planned switchover, one that has not promoted yet, a roll or a rebuild")           \
    X(ADOPT, "ADOPT", "node [CLUSTER name] [DRY RUN]", CHANGE, NODE,                               \
      "accept node as the primary of a re-created cluster, or although it lacks commits")          \
    X(REBUILD, "REBUILD", "node [CLUSTER name] [IN PLACE] [WAIT]", CHANGE, NODE,                   \
      "replace a node's data by a new copy; WAIT only waits for its progress")                     \
    X(DRAIN, "DRAIN", "node [CLUSTER name]", CHANGE, NODE, "send no new reads to a node")          \
    X(UNDRAIN, "UNDRAIN", "node [CLUSTER name]", CHANGE, NODE, "undo DRAIN")                       \
    X(MAINTENANCE, "MAINTENANCE", "ON|OFF [CLUSTER name]", CHANGE, ON_OFF,                         \
      "while on, nothing is promoted by itself")                                                   \
    X(HOLD, "HOLD", "ON|OFF [CLUSTER name]", CHANGE, ON_OFF,                                       \
      "while on, writes wait on all members, and no node is promoted or repaired")                 \
    X(REINDEXED, "REINDEXED", "[CLUSTER name]", CHANGE, CLUSTER,                                   \
      "confirm that the indexes were rebuilt after a change of the primary's collations")          \
    X(FORGET_MEMBER, "FORGET MEMBER", "name [CLUSTER name]", CHANGE, MEMBER,                       \
      "remove a member that is gone for good")                                                     \
    X(SITE_TAKEOVER, "SITE TAKEOVER", "name [CLUSTER name] [DRY RUN]", CHANGE, SITE,               \
      "promote a standby site, because the active one is lost")                                    \
    X(SITE_START, "SITE START", "name [CLUSTER name] [DRY RUN]", CHANGE, SITE,                     \
      "start the stopped replicas of a standby site, while the active one is lost")                \
    X(SITE_RELEASE, "SITE RELEASE", "name [CLUSTER name] [DRY RUN]", CHANGE, SITE,                 \
      "let a site that was down serve, although a standby site does not answer")                   \
    X(PAUSE, "PAUSE", "[database]", CHANGE, DATABASES,                                             \
      "hold new requests, and close server connections as they are released")                      \
    X(RESUME, "RESUME", "[database]", CHANGE, DATABASES, "undo PAUSE or KILL")                     \
    X(RECONNECT, "RECONNECT", "[database]", CHANGE, DATABASES,                                     \
      "close each server connection once it is released")                                          \
    X(WAIT_CLOSE, "WAIT_CLOSE", "[database]", CHANGE, DATABASES,                                   \
      "wait until RECONNECT has closed them all")                                                  \
    X(DISABLE, "DISABLE", "database", CHANGE, DATABASE, "refuse new clients of a database")        \
    X(ENABLE, "ENABLE", "database", CHANGE, DATABASE, "undo DISABLE")                              \
    X(KILL, "KILL", "[database]", CHANGE, DATABASES,                                               \
      "close all client and server connections, and PAUSE")                                        \
    X(CANCEL_CLIENT, "CANCEL_CLIENT", "client", CHANGE, CLIENT,                                    \
      "cancel the statement of a client of SHOW ACTIVITY")                                         \
    X(KILL_CLIENT, "KILL_CLIENT", "client", CHANGE, CLIENT,                                        \
      "disconnect a client of SHOW ACTIVITY, or an id of SHOW CLIENTS")                            \
    X(SHUTDOWN, "SHUTDOWN", "", CHANGE, NONE, "stop the daemon")                                   \
    X(RESTART, "RESTART", "", CHANGE, NONE,                                                        \
      "start a new process that takes over; TLS and pinned clients must connect again")            \
    X(TAKEOVER, "TAKEOVER", "", CHANGE, NONE,                                                      \
      "hand over to a new process; sent by tanist serve --takeover")                               \
    X(SELECT_VERSION, "SELECT VERSION", "", NOISE, ANY, NULL)                                      \
    X(SELECT_DATABASE, "SELECT CURRENT_DATABASE", "", NOISE, ANY, NULL)                            \
    X(SELECT, "SELECT", "", NOISE, LITERAL, NULL)                                                  \
    X(SHOW_ISOLATION, "SHOW TRANSACTION ISOLATION LEVEL", "", NOISE, NONE, NULL)                   \
    X(SHOW_SERVER_VERSION, "SHOW SERVER_VERSION", "", NOISE, NONE, NULL)                           \
    X(SET, "SET", "", NOISE, ANY, NULL)                                                            \
    X(RESET, "RESET", "", NOISE, ANY, NULL)                                                        \
    X(DISCARD, "DISCARD", "", NOISE, ANY, NULL)                                                    \
    X(DEALLOCATE, "DEALLOCATE", "", NOISE, ANY, NULL)                                              \
    X(BEGIN, "BEGIN", "", NOISE, ANY, NULL)                                                        \
    X(START_TRANSACTION, "START TRANSACTION", "", NOISE, ANY, NULL)                                \
    X(COMMIT, "COMMIT", "", NOISE, ANY, NULL)                                                      \
    X(END, "END", "", NOISE, ANY, NULL)                                                            \
    X(ROLLBACK, "ROLLBACK", "", NOISE, ANY, NULL)

enum console_id {
    CONSOLE_EMPTY = 0, /* nothing but white space and comments */
#define X(ID, words, usage, access, args, doc) CONSOLE_##ID,
    CONSOLE_COMMANDS(X)
#undef X
        CONSOLE_ID_NR
};

enum { CONSOLE_NAME_MAX = 64, CONSOLE_LITERAL_MAX = 256 };

struct console_command {
    const char *words;
    const char *usage; /* what follows the words */
    enum console_access access;
    enum console_args_kind args;
    const char *doc; /* NULL: not in SHOW HELP */
};

/* Parsed command. `sql` borrows from the text. */
struct console_parsed {
    enum console_id id;
    char node[CONSOLE_NAME_MAX], cluster[CONSOLE_NAME_MAX], from[CONSOLE_NAME_MAX];
    char database[CONSOLE_NAME_MAX], user[CONSOLE_NAME_MAX];
    char application[CONSOLE_NAME_MAX], address[CONSOLE_NAME_MAX], listener[CONSOLE_NAME_MAX];
    char floor[CONSOLE_NAME_MAX];      /* of EXPLAIN ROUTE */
    char literal[CONSOLE_LITERAL_MAX]; /* of SELECT; time of AT */
    bool dry_run, accept_data_loss, force, on, wait, in_place;
    bool tls, replication; /* of EXPLAIN LOGIN */
    bool all_members;
    /* A client's id. `node` is then its member, or empty for this one. If `direct` is set, they are
     * the process id and the node of a session that bypasses tanist. */
    uint64_t client;
    bool direct;
    const char *sql; /* of EXPLAIN ROUTE; what follows SET and other commands with any arguments */
};

/* Never NULL for an id between 1 and CONSOLE_ID_NR - 1. */
const struct console_command *console_command(enum console_id id);

/* Reads ID, MEMBER:ID or NODE/PID into out's client, node and direct. Returns 0 or ERR_INVALID. */
int console_parse_client(const char *text, struct console_parsed *out, struct err *e) MUST_CHECK;

/* 0, or ERR_INVALID with what is wrong; then *usage is the usage of the command that was meant, or NULL if it was not
 * recognised. */
int console_parse(const char *text, struct console_parsed *out,
                  const struct console_command **usage, struct err *e) MUST_CHECK;

#endif
