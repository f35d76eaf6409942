#include "hba_change.h"

#include <string.h>

#include "replication/base/bug.h"

/* A method that tanist lacks makes a rule unsupported, but the server has it. */
static bool is_undecided(const struct hba_result *r)
{
    return r->outcome == HBA_UNSUPPORTED && r->rule->method != HBA_OTHER;
}

static bool may_admit(const struct hba_result *r)
{
    return r->rule && r->rule->method != HBA_REJECT;
}

static bool demands_more(const struct hba_rule *after, const struct hba_rule *before)
{
    const bool password_suffices = after->method == HBA_TRUST || after->method == HBA_SCRAM ||
                                   after->method == HBA_MD5 || after->method == HBA_PASSWORD;
    return after->clientcert > before->clientcert ||
           (!password_suffices && strcmp(after->method_name, before->method_name) != 0);
}

enum hba_change_verdict hba_change_judge(const struct hba_change *c, const struct hba_login *login,
                                         bool in_use)
{
    BUG_ON(!c->after);
    BUG_ON(!login->roles);
    const struct hba_result none = {.outcome = HBA_NO_MATCH};
    const struct hba_result before = c->before ? hba_match(c->before, login) : none;
    const struct hba_result after = hba_match(c->after, login);
    if (is_undecided(&after))
        return HBA_CHANGE_UNDECIDED;
    if (!may_admit(&after))
        return in_use || may_admit(&before) ? HBA_CHANGE_LOCKS_OUT : HBA_CHANGE_STILL_REFUSES;
    return may_admit(&before) && demands_more(after.rule, before.rule) ? HBA_CHANGE_DEMANDS_MORE
                                                                       : HBA_CHANGE_ADMITS;
}
