/* A returned old primary: can it follow the writer as it is, or has it WAL that the writer's history does not? Pure. */
#ifndef TANIST_CORE_REJOIN_H
#define TANIST_CORE_REJOIN_H

#include "replication/core/observe/view.h"

enum rejoin {
    REJOIN_UNKNOWN = 0, /* the writer's history is not known (or not of this lineage) */
    REJOIN_FOLLOW,      /* a replica with nothing of its own */
    REJOIN_REWIND, /* it wrote past the fork, or will when it is stopped: pg_rewind, or a copy */
    REJOIN_NR
};

/* Of node i, against view.lineage. */
enum rejoin rejoin_need(const struct view *v, int i);
/* The WAL that a rewind throws away, as far as it is there already; false if that is not known. */
bool rejoin_own_wal(const struct view *v, int i, lsn_t *from, lsn_t *to);
const char *
rejoin_name(enum rejoin r); /* "unknown", "no", "yes": the answer to "is a rewind needed" */
const char *rejoin_text(enum rejoin r);

#endif
