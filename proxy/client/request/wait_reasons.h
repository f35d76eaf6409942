/* What each reason of a wait (context/wait.h) means for a client. Worker's thread. */
#ifndef TANIST_CLIENT_WAIT_REASONS_H
#define TANIST_CLIENT_WAIT_REASONS_H

#include "proxy/context/wait.h"

struct client;
struct worker;

/* The operations for waits_start. */
extern const struct wait_ops wait_reasons_ops;

/* Applies the time limits of a configuration that the worker has just adopted. */
void wait_reasons_reload(struct worker *w);
/* Returns true if the wait of a client in CLIENT_READY has taken a cancel request. */
bool wait_reasons_cancel(struct client *c);
/* Returns the column `waits_for` of SHOW CLIENTS, for any client. */
const char *wait_reasons_name(const struct client *c);

#endif
