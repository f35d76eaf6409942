#include "mark.h"

#include "replication/base/bug.h"

#define NO  MARK_NO
#define IF  MARK_IF
#define YES MARK_YES

/* A row is a mark, which says how a node's WAL may differ from the primary's. A column is an action
 * that the node may take, in the order of enum mark_verb; mark.h defines each of them. */
/* clang-format off */
static const struct mark_row rows[HISTORY_NR] = {
    /*                        serve read quorum follow promote overwrite testify send relay succeed catch up use slot repoint */
    [HISTORY_SHARED]     = {{ YES,  YES, YES,   YES,   YES,    YES,      YES,    YES, YES,  YES,    YES,     YES,     YES },
                            .end = MARK_END_NONE},
    [HISTORY_UNCOMPARED] = {{ YES,  IF,  YES,   IF,    YES,    IF,       YES,    YES, NO,   YES,    NO,      IF,      NO  },
                            .end = MARK_END_COMPARISON},
    [HISTORY_UNVERIFIED] = {{ YES,  YES, YES,   YES,   YES,    IF,       YES,    YES, NO,   YES,    YES,     YES,     NO  },
                            .end = MARK_END_VERIFICATION},
    [HISTORY_PROMOTED]   = {{ NO,   NO,  NO,    YES,   NO,     YES,      NO,     NO,  NO,   IF,     NO,      YES,     NO  },
                            .end = MARK_END_REWIND},
    [HISTORY_DIVERGED]   = {{ NO,   NO,  NO,    NO,    NO,     NO,       NO,     NO,  NO,   IF,     NO,      IF,      NO  },
                            .end = MARK_END_COPY, .other_wal = true},
    [HISTORY_ABANDONED]  = {{ NO,   NO,  NO,    IF,    NO,     NO,       NO,     NO,  NO,   NO,     NO,      YES,     NO  },
                            .end = MARK_END_REJOIN, .site_lost = true},
};
/* clang-format on */

const struct mark_row *mark_row(enum node_history mark)
{
    BUG_ON((unsigned)mark >= HISTORY_NR);
    return &rows[mark];
}
