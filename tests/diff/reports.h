/* ParameterStatus messages in the form of PostgreSQL 14 and 15, which tanist uses: only real changes, sorted by name, right before
 * ReadyForQuery. PostgreSQL 13 reports each assignment at once, and 16 and later have another order. */
#ifndef TANIST_DIFF_REPORTS_H
#define TANIST_DIFF_REPORTS_H

#include <stdint.h>

#include "buf.h"

enum { REPORTS_MAX = 32 };

/* The settings that one connection reports. All zero: messages stay as they come. */
struct reports {
    int n;
    struct report {
        /* Whole messages: the last one that was passed on, and the last one that came. */
        struct buf passed, latest;
    } of[REPORTS_MAX];
};

/* Starts with the messages of a login. Does nothing for a server of version 14 or 15, whose messages are compared exactly. */
void reports_start(struct reports *r, const struct buf *hello);

/* Returns true if the whole message m is a ParameterStatus that is now held until reports_flush(). */
bool reports_hold(struct reports *r, const uint8_t *m);

/* Appends the messages of the settings that have changed to out, and returns their number. */
unsigned reports_flush(struct reports *r, struct buf *out);

/* Frees all, and leaves r all zero. */
void reports_free(struct reports *r);

#endif
