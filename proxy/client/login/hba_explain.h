/* The line that would decide a login, for the console. Manager's thread. */
#ifndef TANIST_CLIENT_HBA_EXPLAIN_H
#define TANIST_CLIENT_HBA_EXPLAIN_H

#include "replication/base/err.h"
#include "hba_choice.h"

struct proxy;

/* Either the choice, whose outcome is never HBA_NEEDS_ROLES, or NULL and e: ERR_NOTFOUND if no rules apply to this client; any other code
 * if the rules or the memberships cannot be read, so that the login would get 57P03. Both are lent for the call. */
typedef void (*hba_explain_cb)(void *arg, const struct hba_choice *choice, const struct err *e);

/* Copies the request, and looks up what the rules need. Calls done exactly once, possibly from within this call. */
void hba_explain(struct proxy *p, const struct hba_request *request, hba_explain_cb done,
                 void *arg);

#endif
