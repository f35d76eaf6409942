/* Applies the rule for settings (pool/equal_defaults.h) to a client's batch. Worker's thread.
 *
 * A read that must see every commit from before its arrival must also notice every reload from
 * before then. A node's position that was asked for later proves that the worker's snapshot has
 * those reloads (pool/position_query.h). The read needs the primary's position anyway, and this
 * module adds that of its replica, unless the read asks for it itself (position_ahead.h). An
 * unconfirmed read is judged again when it has both. */
#ifndef TANIST_CLIENT_EQUAL_SETTINGS_H
#define TANIST_CLIENT_EQUAL_SETTINGS_H

#include "proxy/pool/equal_defaults.h"
#include "fresh_reads.h"

struct client;
struct server;

/* Returns the replicas that are known not to suit the batch, as bits. */
uint64_t equal_settings_differing(const struct client *c, const struct topology *t);
/* Returns true if the batch needs a position of its replica from after its arrival. */
bool equal_settings_need_position(const struct client *c);
/* Requests the replicas' positions for a read that waits before it is sent. */
void equal_settings_await(const struct client *c, const struct topology *t);
/* Judges the connection that the batch is about to use, and requests a position if that is missing.
 * c->on_replica must be set. */
enum defaults_verdict equal_settings_judge(const struct client *c, const struct server *s);
/* Judges the connection of a transaction that stays on its replica, for a further batch that has
 * arrived at that time. DEFAULTS_OUTDATED says that a position is missing, and has been requested. */
enum defaults_verdict equal_settings_judge_further(const struct client *c, usec_t arrived);
/* Takes in that the client's linked connection has failed that check, and is about to be given back. */
void equal_settings_refuse(const struct client *c);
/* Judges the linked connection of an unconfirmed read, whose freshness has the verdict `fresh`.
 * Returns the verdict of both checks, and requests what is pending. While the statement ahead of the
 * read is unanswered, the verdict is provisional, and the read must be judged again after that answer. */
enum confirmation equal_settings_confirm(struct client *c, enum confirmation fresh, usec_t now);

#endif
