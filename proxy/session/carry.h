/* A session as a value: written down between two transactions (core/takeover/carried.h), and taken up by another process. Worker's thread. */
#ifndef TANIST_SESSION_CARRY_H
#define TANIST_SESSION_CARRY_H

#include "replication/base/attrs.h"
#include "replication/base/bytes.h"

struct carried;
struct carried_place;
struct session;

/* Does nothing tie it to a server or a request at this moment? */
bool session_is_idle(const struct session *ss);

/* Behind what its client has put into c. The place is that of listen_place. w->bad: no room. */
void session_carry(const struct session *ss, struct carried *c, const struct carried_place *place,
                   struct writer *w);

/* A new one, whose group is known, becomes that. r: behind c, which has passed carried_check. False: no memory, or its settings are none. */
bool session_take_up(struct session *ss, const struct carried *c, struct reader *r) MUST_CHECK;

#endif
