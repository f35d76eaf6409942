/* What a client receives besides the answers to its requests: notifications, and what its server says of settings. Worker's thread. */
#ifndef TANIST_CLIENT_NOTIFICATIONS_H
#define TANIST_CLIENT_NOTIFICATIONS_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "proxy/session/listen/listen.h"

struct client;
struct session;
struct writer;

/* The callbacks of struct session_ops. Only client_on_deliver may close the client. */
bool client_has_room(const struct session *ss);
bool client_on_notified(struct session *ss, const struct listen_notification *m);
void client_on_missed(struct session *ss, enum listen_loss why);
void client_on_deliver(struct session *ss);

/* If the client is idle, sends the waiting notifications, and closes it if it has missed some. */
void client_deliver_notes(struct client *c);

/* Is a notification of the linked server for the client? Not one that comes from the hub, too. *pid: as the client knows it. */
bool client_receives(struct client *c, struct slice channel, uint32_t *pid) MUST_CHECK;

/* What its server says of settings and the client does not know yet, in front of ReadyForQuery: in w, REPORTS_ROOM at most. */
void client_write_reports(struct client *c, struct writer *w);

/* Sends the waiting notifications in front of a ReadyForQuery that ends a transaction. Call it when
 * the session's state has been read, before its transaction status changes. */
void client_send_notes_after_batch(struct client *c);

#endif
