/* What a server's error means for routing. Pure. Only fields that are never translated count. */
#ifndef TANIST_CORE_ERROR_MEANING_H
#define TANIST_CORE_ERROR_MEANING_H

#include "replication/base/str.h"

enum error_meaning {
    MEANS_TRY_PRIMARY = 1 << 0, /* of a replica: the primary may answer the same read */
    MEANS_NO_READ = 1 << 1,     /* no replica ever will */
    MEANS_RECOVERY = 1 << 2,    /* the primary would have done it even in a READ ONLY transaction */
    MEANS_SERVER_GOES = 1 << 3, /* as FATAL: not the session's fault, so it may go on elsewhere */
    MEANS_SERIALIZABLE = 1 << 4, /* of a replica: the session's default isolation allows no query */
    MEANS_HOST = 1 << 5,         /* the fault is in the files of that machine */
    /* The fault is in the machine's files if the primary can answer the statement. Otherwise it is
     * in the statement. */
    MEANS_MAYBE_HOST = 1 << 6,
    /* The disk is full. Another replica may answer, but the statement itself may have filled the
     * disk. */
    MEANS_DISK_FULL = 1 << 7,
    /* The whole server has ended without a shutdown. */
    MEANS_CRASH = 1 << 8,
    /* Only with MEANS_HOST: the node's own copy of the data is damaged. */
    MEANS_DAMAGE = 1 << 9,
    /* Of a replica: the statement was planned with a relation whose drop has been replayed since. */
    MEANS_DROPPED = 1 << 10
};

struct msg_error;

/* Bits of enum error_meaning. */
unsigned error_meaning_of(const struct msg_error *m);

/* Returns true if the message of a refused setting names TimeZone. That name is never translated. */
bool error_meaning_names_time_zone(struct slice message);

#endif
