/* What a client receives besides the answers to its requests: notifications, and what its server says of settings. Worker's thread. */
#ifndef TANIST_CLIENT_NOTIFICATIONS_H
#define TANIST_CLIENT_NOTIFICATIONS_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct client;
struct session;
struct writer;

/* From its session (struct session_ops): a notification has arrived; notifications may have been missed. */
void client_on_notified(struct session *ss, const char *channel, const char *payload, int pid);
void client_on_missed(struct session *ss, unsigned ms);

/* Sends the waiting notifications if the client is idle, and disconnects one with missed_notifications. */
void client_deliver_notes(struct client *c);

/* Is a notification of the linked server for the client? Not one that comes from the hub, too. *pid: as the client knows it. */
bool client_receives(struct client *c, struct slice channel, uint32_t *pid) MUST_CHECK;

/* What its server says of settings and the client does not know yet, in front of ReadyForQuery: in w, REPORTS_ROOM at most. */
void client_write_reports(struct client *c, struct writer *w);

/* Drops the waiting notifications of the channels that a transaction has left, as PostgreSQL does.
 * Call it when the session's state has been read, before its transaction status changes. */
void client_drop_unlistened(struct client *c);

#endif
