/* Whether a read may be what crashes its servers. Pure.
 *
 * One lost server says nothing about the read. Two different ones in a short time do, so the read
 * gets no third. PostgreSQL warns the other sessions of a crashed server (57P02), but that warning
 * never acquits a read: the culprit gets it too if its parallel worker was killed. */
#ifndef TANIST_CORE_CRASHES_H
#define TANIST_CORE_CRASHES_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/clock.h"

/* A second run may last this long, and twice as long as the first, and still count as a crash. */
enum { CRASHES_WITHIN = 20 * USEC_PER_SEC };

/* How a server connection has ended under a read. */
enum crash_sign {
    /* Nothing tells who has caused it. */
    CRASH_UNEXPLAINED = 0,
    /* The server has warned of the crash of another process. */
    CRASH_WARNED,
    /* The backend or tanist has ended it on purpose, so there was no crash. */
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
    /* These are the index + 1 of the node of the last crash, and of the one before it, or 0. */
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
