/* The console as a client sees it. Commands run on the manager's thread, one at a time for each
 * client, and the answer returns to the client's worker as protocol bytes. */
#ifndef TANIST_PROXY_ADMIN_CONSOLE_CLIENT_H
#define TANIST_PROXY_ADMIN_CONSOLE_CLIENT_H

#include "proxy/context/console_ops.h"

extern const struct console_ops console_client_ops;

#endif
