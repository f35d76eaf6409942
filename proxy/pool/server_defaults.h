/* A server connection is asked for its defaults (core/session/answer_settings.h) at its login, and
 * again between two uses after its node has reloaded its configuration. Worker's thread. */
#ifndef TANIST_POOL_SERVER_DEFAULTS_H
#define TANIST_POOL_SERVER_DEFAULTS_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "login_record.h"

struct config;
struct login_reading;
struct params;
struct params_ref;
struct pool;
struct pool_group;
struct reader;
struct server;

/* This value changes when a backend reloads the configuration, and depends on no setting. */
#define SERVER_LOAD_TIME_SQL \
    "pg_catalog.encode(pg_catalog.timestamptz_send(pg_catalog.pg_conf_load_time()),'hex')"

/* The rows have this many columns, which tells them from the others of a login. */
enum { SERVER_DEFAULTS_COLUMNS = 4, SERVER_DEFAULTS_SQL_MAX = 20480 };

struct server_defaults {
    /* The values are valid while `version` is the pool's. 0 is no version. */
    struct params_ref *values;
    uint64_t version;
    /* A hash of SERVER_LOAD_TIME_SQL, and the time at which that has arrived. */
    uint64_t load_time;
    usec_t load_time_at;
    /* The node's defaults_hash when the last query was sent. */
    uint64_t node_hash;
    /* The result of equal_defaults_replayed_at when the connection was opened. */
    usec_t replayed_at;
    /* The rows so far, while a query is under way; else NULL. */
    struct params *incoming;
    /* The time, the pool's version and server.links when the last query was sent. */
    usec_t asked_at;
    uint64_t asked_version, asked_link;
    /* These belong to login_record.h. `reading` is NULL after the login. */
    struct login_record login;
    struct login_reading *reading;
};

/* This statement needs no privilege, and must come before those of server_defaults_begin. */
extern const char server_defaults_sql[];

/* Makes g->custom_key a hash of what decides which settings the group compares: its catalog and c.
 * Call it when either has changed. */
void server_defaults_update_key(struct pool_group *g, const struct config *c);
/* Adds the remaining statements, which may be denied, and prepares for the rows. */
void server_defaults_begin(struct server *s, uint64_t version, struct strbuf *sql);
/* Take a row, and the end of the answer. */
void server_defaults_row(struct server *s, struct reader values);
void server_defaults_end(struct server *s);
/* Sends the whole query, by unlinked_query_send. */
void server_defaults_ask(struct server *s, uint64_t version);
/* Takes an LSN and the value of SERVER_LOAD_TIME_SQL from the row of another query, and returns the LSN.
 * Returns 0, and outdates the defaults, if the backend has reloaded since it gave them. */
uint64_t server_defaults_next_lsn(struct server *s, struct reader *row);
/* Frees what a connection has of them. */
void server_defaults_free(struct server *s);

#endif
