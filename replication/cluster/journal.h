/* What must survive a restart, on disk: one small file for each cluster in state_dir, written whole (base/statefile.h)
 * before the step that it announces is taken. Encoding and decoding are pure.
 *
 * Manager thread. A store blocks the loop for the fsyncs, deliberately: nothing may be published before. */
#ifndef TANIST_JOURNAL_H
#define TANIST_JOURNAL_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/err.h"
#include "replication/core/coordination/location.h"
#include "replication/core/decide/decide.h"

enum { JOURNAL_TEXT_MAX = 32768 };

enum maintenance { MAINTENANCE_ON = 1, MAINTENANCE_HOLD = 2 };

struct journal_record {
    char cluster[TOPO_NAME_MAX];
    struct decide_memory memory;
    uint64_t version_reserved; /* versions below this may have been published */
    struct coord_mark mark;    /* with [coordination] only: of the state that memory is from */
    struct location location;  /* of that state */
    unsigned maintenance;      /* enum maintenance */
    /* A planned switchover: when, in microseconds since 1970 (0: none), and to whom (empty: choose then). */
    int64_t switchover_at;
    char switchover_to[TOPO_NAME_MAX];
    bool switchover_accepts_loss;
    int planned; /* enum planned_state */
    int n_drained;
    char drained[TOPO_NODES_MAX][TOPO_NAME_MAX];
    /* Replicas that were known to be on the writer's timeline, and how far. */
    int n_followers;
    struct journal_follower {
        lsn_t lsn;
        char name[TOPO_NAME_MAX];
    } followers[TOPO_NODES_MAX];
};

/* Returns the length, or ERR_LIMIT. */
int journal_encode(const struct journal_record *r, char *out, size_t cap, struct err *e) MUST_CHECK;
/* ERR_PROTO when the text is not a whole, unchanged record. */
int journal_decode(const char *text, size_t n, struct journal_record *out, struct err *e)
    MUST_CHECK;

/* ERR_NOTFOUND when there is none. */
int journal_load(const char *dir, const char *cluster, struct journal_record *out, struct err *e)
    MUST_CHECK;
int journal_store(const char *dir, const struct journal_record *r, struct err *e) MUST_CHECK;

#endif
