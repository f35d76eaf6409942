/* A session written down, so that another process goes on with it: what it is between two transactions, and nothing of any server. Pure.
 *
 * The form is binary, big-endian, and belongs to one version of it: who reads another one refuses it, and the session stays where it is.
 * Numbers whose meaning is the program's (facts of statements, hashes of results) go as they are, so the version grows with any change of
 * these, too. First comes struct carried; then its statements, named ones before those made by PREPARE, and the unnamed one; then the channels,
 * the record of the session's defaults, and the place among the notifications. A session may lack the last two. */
#ifndef TANIST_CORE_CARRIED_H
#define TANIST_CORE_CARRIED_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/bytes.h"
#include "replication/base/err.h"
#include "replication/base/str.h"
#include "proxy/core/route/freshness.h"

enum {
    CARRIED_VERSION = 1,
    CARRIED_MAX = 16 * 1024 * 1024, /* bytes; a session that needs more stays */
    CARRIED_NAME_MAX = 63,
    CARRIED_KEY_MAX = 32,
    CARRIED_SECRET_MAX = 1024,
    CARRIED_STATEMENTS_MAX = 65536
};

/* Texts are borrowed from the serializing caller, or from the bytes that were read; they have no NUL in them. */
struct carried {
    struct slice user, database, application, peer;
    uint32_t pid; /* that its client has received, with the key: for cancel requests */
    uint8_t key_len;
    uint8_t key[CARRIED_KEY_MAX];
    uint8_t minor; /* of the protocol */
    uint8_t route_mode;
    uint32_t role; /* OID; 0: not known */
    usec_t connected_at;
    /* SET tanist.* */
    uint8_t level, route;
    bool has_max_lag;
    usec_t max_lag;
    /* Settings: now, those that it began with, and what its client has received. name NUL value NUL, one after another. */
    struct slice params, base, told;
    struct freshness floor;
    struct slice min_lsn_node; /* name of floor.node, if floor.open */
    /* struct session_prepared */
    uint32_t touches, releases, facts;
    uint8_t defines;
    bool wrote;
    /* With which servers log in for its user; of any form. */
    struct slice secret;
    uint32_t n_named, n_made, n_unnamed, n_channels;
};

struct carried_statement {
    struct slice name, sql;
    struct slice types; /* four bytes each, as in Parse */
    struct slice takes; /* a ParameterDescription; empty: not known */
    uint64_t settings, result;
    bool own, backslash;
};

/* The session has received all notifications up to a marker, and `skip` after it (core/backlog.h).
 * The marker 0 means no place, which takes no bytes. */
struct carried_place {
    uint32_t marker;
    uint64_t skip;
};

void carried_write(struct writer *w, const struct carried *c);
void carried_write_statement(struct writer *w, const struct carried_statement *s);
void carried_write_channel(struct writer *w, const char *name);
/* The record has the form of the settings. An empty one takes no bytes. */
void carried_write_defaults(struct writer *w, struct slice record);
void carried_write_place(struct writer *w, const struct carried_place *place);

/* Is all of it right, to the last byte? ERR_PROTO says what is not. The functions below are for what has passed. */
int carried_check(const void *p, size_t n, struct err *e) MUST_CHECK;
void carried_read(struct reader *r, struct carried *out);
void carried_read_statement(struct reader *r, struct carried_statement *out);
struct slice carried_read_channel(struct reader *r); /* with a NUL behind it */
struct slice carried_read_defaults(struct reader *r);
struct carried_place carried_read_place(struct reader *r);

#endif
