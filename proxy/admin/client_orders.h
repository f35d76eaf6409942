/* CANCEL_CLIENT and KILL_CLIENT, for a client of any member or a session that bypasses tanist.
 * Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_CLIENT_ORDERS_H
#define TANIST_PROXY_ADMIN_CLIENT_ORDERS_H

struct console_call;

/* Takes the call, and answers it once the order has reached the client's worker or node. */
void client_orders_run(struct console_call *call);

#endif
