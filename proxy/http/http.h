/* tanist by HTTP: status, health checks, metrics, events and commands. Runs on the manager's thread, never on a worker's. Owner: the
 * proxy.
 *
 * A thin shell around the console (admin/console.h): whatever SHOW shows is under /api/v1 by itself. routes.c has every path. */
#ifndef TANIST_PROXY_HTTP_HTTP_H
#define TANIST_PROXY_HTTP_HTTP_H

#include "replication/base/err.h"

struct config;
struct http;
struct proxy;

/* Listens if the configuration asks for it, and answers from http_commit and http_move on. ERR_IO says which address and why. */
int http_new(struct proxy *p, struct http **out, struct err *e) MUST_CHECK;

/* A reload, in two steps because others may refuse it: opens a new port and reads the token and the TLS files; then takes them over. */
int http_prepare(struct http *h, const struct config *c, struct err *e) MUST_CHECK;
void http_commit(struct http *h);
void http_abort(struct http *h);
/* If a commit has changed the address, port or certificate, the loop's next turn closes the present socket, with
 * the requests that have no answer by then. Clients of the new socket wait in its backlog so long. */
void http_move(struct http *h);

/* Takes a certificate and key whose files have changed. Returns 1 if it did, 0 if nothing has changed,
 * or an error, once for each change; the old ones then stay in service. */
int http_renew_tls(struct http *h, struct err *e) MUST_CHECK;
/* Returns false while the server does not use the present content of its TLS files. */
bool http_tls_is_current(const struct http *h);

/* Its socket, for another process; -1: none. And: that one answers from now on. */
int http_fd(const struct http *h);
void http_leave(struct http *h);

/* Closes everything. NULL is allowed, here and below. */
void http_close(struct http *h);
/* After the loop has ended. */
void http_free(struct http *h);

#endif
