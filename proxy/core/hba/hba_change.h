/* What a node's change from one set of rules to another means for a login that must go on working.
 * Any thread. */
#ifndef TANIST_CORE_HBA_CHANGE_H
#define TANIST_CORE_HBA_CHANGE_H

#include "hba.h"

struct hba_change {
    /* NULL: the old rules are not known. */
    const struct hba *before;
    const struct hba *after;
};

enum hba_change_verdict {
    HBA_CHANGE_ADMITS = 1,
    HBA_CHANGE_LOCKS_OUT,
    /* The new rule demands another proof than the old one, and it is not just a password. */
    HBA_CHANGE_DEMANDS_MORE,
    /* The login is refused, but nothing shows that it has worked. */
    HBA_CHANGE_STILL_REFUSES,
    /* Only the server can tell, as for a rule with a host name. */
    HBA_CHANGE_UNDECIDED
};

/* `in_use` says that the node has such a session, so its loaded rules admit the login whatever its
 * files say. The login's roles must have been looked up. */
enum hba_change_verdict hba_change_judge(const struct hba_change *c, const struct hba_login *login,
                                         bool in_use);

#endif
