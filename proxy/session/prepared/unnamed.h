/* The unnamed statement. It lives in the session, since other sessions overwrite that of a server connection. Session and connection
 * each have two versions: the one when all that was sent is done, and the one that answers have confirmed. Worker's thread.
 * names.h declares what other folders may call. */
#ifndef TANIST_SESSION_UNNAMED_H
#define TANIST_SESSION_UNNAMED_H

#include <stdbool.h>

struct pstmt;
struct session;

/* Returns true if the session has one, and the linked connection will have the same when it comes to the next message. */
bool unnamed_is_on_server(const struct session *ss);
/* Records a request to the linked connection that makes p the unnamed statement; NULL: that drops it. */
void unnamed_sent(struct session *ss, struct pstmt *p);

#endif
