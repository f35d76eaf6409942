/* Commands that show who uses what: each takes the call and answers it later. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_COSTS_H
#define TANIST_PROXY_ADMIN_COSTS_H

struct console_call;

void costs_statements(struct console_call *call); /* those that took the most time first */
void costs_users(struct console_call *call);

#endif
