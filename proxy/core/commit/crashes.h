/* Decides whether a read may be the cause of its servers' crashes. Pure.
 *
 * One lost server says nothing about the read. Two different ones in a short time do, so the read
 * is not sent to a third. PostgreSQL warns the other sessions of a crashed server (57P02), but that
 * warning proves nothing: the read that caused the crash gets it too if its parallel worker was
 * killed. */
#ifndef TANIST_CORE_CRASHES_H
#define TANIST_CORE_CRASHES_H

#include <stdint.h>

#include "replication/base/clock.h"

/* A second crash counts against the read only if it comes within this time plus twice the duration
 * of the first run. */
enum { CRASHES_WITHIN = 20 * USEC_PER_SEC };

/* How a server connection has ended under a read. */
enum crash_sign {
    /* The cause is not known. */
    CRASH_UNEXPLAINED = 0,
    /* The server has warned of the crash of another process. */
    CRASH_WARNED,
    /* The backend or tanist has ended the connection on purpose, so there was no crash. */
    CRASH_NONE
};

struct crash {
    int node;
    enum crash_sign sign;
    /* The read had run for this time. */
    usec_t ran;
};

/* The crashes that one read has met. It is zeroed at first. */
struct crashes {
    /* The read had run for this time at its last crash. */
    usec_t ran;
    /* The nodes of the last crash and of the one before it, each as index + 1; 0: none. */
    uint8_t last, before;
};

/* Adds a lost server connection. */
void crashes_add(struct crashes *all, struct crash crash);

/* Returns true if the read must not run again. */
static inline bool crashes_stop_read(const struct crashes *all)
{
    return all->before != 0;
}

#endif
