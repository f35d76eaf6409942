/* The latest changes of a cluster's primary, as operators are told of them. Nothing decides by them. Pure.
 *
 * Each member has a list, and puts into it what any other member knows. Two records of one change
 * become the better one, whatever their order, so all lists come to agree. The leader that runs a
 * change writes its record. If that leader is lost, a later one ends the record by what it finds. */
#ifndef TANIST_CORE_PRIMARY_CHANGES_H
#define TANIST_CORE_PRIMARY_CHANGES_H

#include "replication/core/topology.h"
#include "lost_commits.h"

/* Files and etcd have the numbers of both enums. */
enum primary_change_kind {
    CHANGE_SWITCHOVER = 1,
    CHANGE_FAILOVER,
    /* A member has only seen the result, as of another manager or an operator's own promotion. */
    CHANGE_SEEN,
    CHANGE_KIND_NR
};
enum primary_change_state {
    /* Writes go on. */
    CHANGE_PREPARING = 1,
    CHANGE_RUNNING,
    CHANGE_DONE,
    CHANGE_ABORTED,
    CHANGE_STATE_NR
};

enum { PRIMARY_CHANGES_MAX = 32, CHANGE_REASON_MAX = 160, PRIMARY_CHANGE_TEXT_MAX = 480 };

struct primary_change {
    /* This time of the wall clock also identifies the change. */
    usec_t began;
    /* The leader that runs the change counts its edits. It is 0 in a record that it has not ended. */
    uint64_t revision;
    enum primary_change_kind kind;
    enum primary_change_state state;
    /* The new primary's timeline, once the change is done. */
    uint32_t timeline;
    /* How long writes were held, and how long it all took. */
    usec_t held, took;
    struct lost_commits loss;
    /* `to` is empty while there is no candidate. */
    char from[TOPO_NAME_MAX], to[TOPO_NAME_MAX];
    /* What it waits for, or why it has ended as it has; may be empty. */
    char reason[CHANGE_REASON_MAX];
};

/* Zeroed: empty. The oldest comes first, and goes when the list is full. */
struct primary_changes {
    int n;
    struct primary_change of[PRIMARY_CHANGES_MAX];
};

static inline bool primary_change_is_open(const struct primary_change *c)
{
    return c->state < CHANGE_DONE;
}

/* Adds the record, or lets it replace a worse one of the same change. Returns true if it is taken. */
bool primary_changes_put(struct primary_changes *list, const struct primary_change *c);
/* Returns a time for a new record: `wall`, unless the clock of an earlier leader was ahead. */
usec_t primary_changes_next_time(const struct primary_changes *list, usec_t wall);

struct primary_now {
    const char *name;
    uint32_t timeline;
    usec_t wall;
};
/* Returns the ending of the open record i, whose leader is gone. It is done if the next change began
 * with another primary or, for the last one, if another node is the primary now. */
struct primary_change primary_changes_conclude(const struct primary_changes *list, int i,
                                               const struct primary_now *now);

/* Writes one line without its end. */
void primary_change_encode(const struct primary_change *c, char out[PRIMARY_CHANGE_TEXT_MAX]);
/* Reads such a line. Returns false if it is malformed, or of a later version. */
bool primary_change_decode(struct slice line, struct primary_change *out) MUST_CHECK;

/* Both return the word for SHOW CHANGES. */
const char *primary_change_kind_name(enum primary_change_kind kind);
const char *primary_change_state_name(enum primary_change_state state);

#endif
