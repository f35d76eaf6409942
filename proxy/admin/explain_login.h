/* EXPLAIN LOGIN: the rule that would decide about a login now. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_EXPLAIN_LOGIN_H
#define TANIST_PROXY_ADMIN_EXPLAIN_LOGIN_H

struct console_call;

/* Takes the call and answers it, perhaps later, with rows of (item, value, explanation). The items are always file, line, method and
 * verdict; a value that does not apply is NULL. */
void explain_login(struct console_call *call);

#endif
