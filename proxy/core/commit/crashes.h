/* Decides whether a read may be the cause of its servers' crashes. Pure.
 *
 * One crashed server says nothing about the read. Two different ones in a short time do, so the
 * read is not sent to a third. A lost connection counts as a crash only if the server has said so,
 * or a probe has found it stopped or restarted: a pause or a reset says nothing. PostgreSQL warns the other sessions of a crashed server (57P02), but that
 * warning proves nothing: the read that caused the crash gets it too if its parallel worker was
 * killed. */
#ifndef TANIST_CORE_CRASHES_H
#define TANIST_CORE_CRASHES_H

#include <stdint.h>

#include "replication/base/clock.h"

struct topology;

/* A second crash counts against the read only if it comes within this time plus twice the duration
 * of the first run. */
enum { CRASHES_WITHIN = 20 * USEC_PER_SEC };
/* The probes mostly show a crash within the first time, and on an overloaded host within the
 * second. */
enum { CRASHES_SHOWN_WITHIN = 2 * USEC_PER_SEC, CRASHES_AWAITED = 10 * USEC_PER_SEC };

/* How a server connection has ended under a read. */
enum crash_sign {
    /* The connection has ended for no known reason. */
    CRASH_UNEXPLAINED = 0,
    /* tanist has ended it, because the node is down. That may be a mere pause. */
    CRASH_SILENT,
    /* The server has warned of the crash of another process. */
    CRASH_WARNED,
    /* The backend has reported a PANIC, an immediate shutdown or the death of its postmaster. */
    CRASH_REPORTED,
    /* The backend or tanist has ended the connection on purpose, so there was no crash. */
    CRASH_NONE
};

struct crash {
    int node;
    enum crash_sign sign;
    /* The read had run for this time. */
    usec_t ran;
    /* The node's incarnation at that time; 0: not known. */
    int64_t incarnation;
};

/* A server that was lost under the read. */
struct crash_suspect {
    int64_t incarnation;
    /* The node's index + 1; 0: none. */
    uint8_t node;
    bool crashed, silent;
};

/* The crashes that one read has met. It is zeroed at first. */
struct crashes {
    /* The read had run for this time at its last crash. */
    usec_t ran;
    /* The last lost server, and another that was lost shortly before it. */
    struct crash_suspect last, before;
};

/* Adds a lost server connection. */
void crashes_add(struct crashes *all, struct crash crash);
/* Takes the evidence of crashes that a topology has. t may be NULL. */
void crashes_observe(struct crashes *all, const struct topology *t);

/* Returns true if two servers have crashed under the read, so that it must not run again. */
static inline bool crashes_stop_read(const struct crashes *all)
{
    return all->before.crashed && all->last.crashed;
}

/* Returns true if the read may have crashed two servers, but that is not proven. It must not run
 * again either, but it is not blamed. */
bool crashes_are_unproven(const struct crashes *all);

#endif
