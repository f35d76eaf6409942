/* Positions that two histories of one timeline have used. Pure.
 *
 * A primary that is accepted from a disk snapshot keeps its timeline, and writes other WAL where the given-up WAL was. Copies of the
 * given-up history may come back at any time, and within this range no position tells them from a true replica. */
#ifndef TANIST_CORE_REUSED_LSNS_H
#define TANIST_CORE_REUSED_LSNS_H

#include "topology.h"

/* Zeroed: there are none. */
struct reused_lsns {
    uint32_t timeline;
    lsn_t from, to;
};

enum { REUSED_LSNS_TEXT_MAX = 64 };

/* Returns the range of a primary that has gone back to `kept`, after it was last known at `known`. */
struct reused_lsns reused_lsns_of(uint32_t timeline, lsn_t kept, lsn_t known);
/* Widens r by `more`, which replaces a range of another timeline. Returns true if r has changed. */
bool reused_lsns_add(struct reused_lsns *r, struct reused_lsns more);
/* Returns true if a node whose WAL ends at that position may have either history. */
bool reused_lsns_contain(const struct reused_lsns *r, uint32_t timeline, lsn_t lsn);

/* Writes the form for a file and for etcd: one line without its end. */
void reused_lsns_encode(const struct reused_lsns *r, char out[REUSED_LSNS_TEXT_MAX]);
/* Returns what that form says; zeroed if it is malformed. */
struct reused_lsns reused_lsns_decode(const char *text);

#endif
