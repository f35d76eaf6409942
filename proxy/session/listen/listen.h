/* LISTEN that costs no server: one connection for each database listens for all sessions (replication/service/channels.h), and
 * what it hears goes to every session that wants it.
 *
 * A session's channels are learned from the server on which it ran LISTEN (session.c); when the shared connection has them
 * too, the session needs that server no more. Worker's thread, but for the hub's life. */
#ifndef TANIST_SESSION_LISTEN_H
#define TANIST_SESSION_LISTEN_H

#include <stddef.h>

#include "replication/base/attrs.h"
#include "replication/base/list.h"
#include "replication/base/str.h"

struct session;
struct hub;
struct proxy;

/* Manager's thread. */
struct hub *hub_new(struct proxy *p);
void hub_free(struct hub *h);

/* The session wants the channel. False: no memory, or too many. */
bool listen_add(struct session *ss, const char *channel) MUST_CHECK;
/* session.synced follows when the session has all that was sent until now: what it sent itself, what others sent that were
 * done before. New channels are heard then, if they can be (listen_ready). False: it does not. */
bool listen_sync(struct session *ss) MUST_CHECK;
/* It does not wait any more. Idempotent. */
void listen_sync_end(struct session *ss);
/* From now on it hears its channels. */
void listen_live(struct session *ss);
/* All of its channels are heard. */
bool listen_ready(const struct session *ss);
bool listen_any(const struct session *ss);
bool listen_has(const struct session *ss, struct slice channel);
bool listen_hears(const struct session *ss, struct slice channel); /* live */
/* All of its channels, one after the other; *at is NULL first. NULL: there are no more. */
const char *listen_next(const struct session *ss, struct list_node **at);
/* Channels that are put on the session's server, to see there what a request does with them. Those that are seen again
 * (listen_add) stay; the others are dropped by listen_drop_put. One that the session has; false: it has not. */
bool listen_put(struct session *ss, struct slice channel) MUST_CHECK;
/* All of them, one after the other; *at is NULL first. NULL: there are no more. */
const char *listen_put_next(struct session *ss, struct list_node **at);
void listen_put_none(struct session *ss);
void listen_drop_put(struct session *ss);
void listen_drop_new(struct session *ss); /* those that are not live */
void listen_drop(struct session *ss);     /* all */

#endif
