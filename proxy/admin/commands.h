/* Commands that change something, and EXPLAIN ROUTE: each takes the call and answers it, perhaps later. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_COMMANDS_H
#define TANIST_PROXY_ADMIN_COMMANDS_H

#include <stdint.h>

struct console;
struct console_call;

void commands_shutdown(struct console_call *call);
void commands_restart(struct console_call *call);
void commands_takeover(struct console_call *call);
/* Answers DASHBOARD with one row: the link, and advice on its use or NULL. */
void commands_dashboard(struct console_call *call);
void commands_manager(
    struct console_call *call); /* SWITCHOVER, FAILOVER, DRAIN, UNDRAIN, MAINTENANCE */
void commands_control(struct console_call *call); /* PAUSE and the like */
void commands_explain(struct console_call *call);

/* The client with this serial has sent a cancel request: its ROLL ends as by CANCEL. */
void commands_cancel(struct console *c, uint64_t client);

#endif
