/* SHOW ACTIVITY. It asks the workers, the other members and all nodes at the same time, and waits a
 * second at most for the last two. Manager's thread. */
#ifndef TANIST_PROXY_ADMIN_ACTIVITY_H
#define TANIST_PROXY_ADMIN_ACTIVITY_H

struct console_call;

/* Takes the call, and answers it later. Another member gets only the rows of activity_clients.h. */
void activity_show(struct console_call *call);

#endif
