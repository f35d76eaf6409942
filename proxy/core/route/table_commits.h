/* What the primary's WAL stream says about the tables of one read. Pure. */
#ifndef TANIST_CORE_TABLE_COMMITS_H
#define TANIST_CORE_TABLE_COMMITS_H

#include <stdint.h>

#include "replication/core/topology.h"
#include "proxy/core/slotset.h"

/* The slots of a read, and the id of the table map that gave them (0: there was no map). */
struct table_reads {
    struct slotset slots;
    uint64_t map_id;
    /* The read may use more than rows of these tables: a sequence, for example. */
    bool incomplete;
};

/* No commit that ends above `last` and at or below `seen` has changed what the read uses. `last`
 * may lie above `seen`. All members are 0 without a stream. */
struct table_commits {
    /* The positions count on this timeline, in this incarnation of the primary. */
    uint32_t timeline;
    int64_t incarnation;
    lsn_t seen, last;
    /* The newest commit that is known to concern the read ends here. That is below `last` if the
     * stream does not show all that the read uses. */
    lsn_t committed;
};

#endif
