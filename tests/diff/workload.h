/* The requests of the concurrent mode (concurrent.h): mostly short reads of a few dozen shapes. An answer names the session and the
 * round that asked for it, and depends on the session's settings. No sockets: this file only makes bytes. */
#ifndef TANIST_DIFF_WORKLOAD_H
#define TANIST_DIFF_WORKLOAD_H

#include <stdio.h>

#include "buf.h"
#include "prng.h"
#include "step.h"

enum {
    /* Shape n reads table tn and no other, so a lock blocks one shape. */
    WORKLOAD_SHAPES = 35,
    /* This further shape reads the rows that the session has written. */
    SHAPE_OWN_ROWS = WORKLOAD_SHAPES,
    SHAPE_NONE = -1,
    /* A request was interrupted, so the two sides may have different unnamed statements. */
    SHAPE_UNKNOWN = -2,
    WORKLOAD_NAMES = 6
};

/* A group differs from the default in one setting, so each setting alone must keep sessions apart. */
enum group {
    GROUP_DEFAULT = 0,
    GROUP_TIME_ZONE,
    GROUP_DATE_STYLE,
    GROUP_SEARCH_PATH,
    GROUP_ROLE,
    GROUP_FLOAT_DIGITS,
    GROUP_CUSTOM,
    /* Sessions are in the last two only while a table is locked. */
    GROUP_LOCK_TIMEOUT,
    GROUP_STATEMENT_TIMEOUT,
    GROUP_NR
};

/* The kind decides which errors a request may get when a node is killed. */
enum request_kind { REQUEST_READ = 0, REQUEST_SET, REQUEST_WRITE, REQUEST_IN_TRANSACTION };

/* What the generator knows of one session. */
struct workload_session {
    /* The key of its rows. No two sessions of a run have the same. */
    unsigned owner;
    enum group group;
    /* The shapes of its prepared statements. */
    int unnamed, named[WORKLOAD_NAMES];
    /* The kind of its last request, and its group before that request. */
    enum request_kind kind;
    enum group group_before;
};

/* What all sessions of a run have in common. The caller keeps the fields current. */
struct workload {
    struct prng prng;
    unsigned round;
    /* The favourite shape and the groups in use follow from this number. */
    unsigned period;
    /* The shape that workload_next() must avoid, or SHAPE_NONE. */
    int locked;
    bool may_begin, may_pipeline;
    /* The number of reads outside of transactions so far. */
    uint64_t n_reads;
};

/* Appends the SQL that makes all objects in an empty database, for a superuser. */
void workload_schema(struct buf *sql);
/* Appends the text of a shape, with ordinary values. */
void workload_sample(struct buf *sql, int shape);
/* Returns the shape that nearly half of this period's reads have. */
int workload_favourite(const struct workload *w);

/* Starts the state of a session that has just logged in. */
void workload_login(struct workload_session *s, unsigned owner);
/* Prints the settings and prepared statements of the session. */
void workload_print(FILE *out, const struct workload_session *s);

/* Each of the following appends requests to out, and updates s as if they had succeeded. */

/* Anything but a rare value. tx is the status of the session's last ReadyForQuery. */
void workload_next(struct workload *w, struct workload_session *s, uint8_t tx, struct step *out);
/* One read of any shape that is not locked. */
void workload_read(struct workload *w, struct workload_session *s, struct step *out);
/* One read of the favourite shape that changes no named statement. A rare value makes it fail, raise a notice, return 100 kB or
 * run long, depending on the shape. */
void workload_read_favourite(struct workload *w, struct workload_session *s, bool rare,
                             struct step *out);
/* Reads whose answers are more than the buffers of a socket hold. */
void workload_flood(struct workload *w, struct workload_session *s, struct step *out);
/* RESET and SET that move the session to a group. */
void workload_join(struct workload_session *s, enum group group, struct step *out);
/* COMMIT, which also ends a failed transaction. */
void workload_commit(struct workload_session *s, struct step *out);

#endif
