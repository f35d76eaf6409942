/* The messages by which pipelined setup runs statements that stay prepared. Worker's thread. */
#ifndef TANIST_SESSION_OWN_MESSAGES_H
#define TANIST_SESSION_OWN_MESSAGES_H

#include "replication/base/str.h"

struct session;
struct writer;

/* Writes Bind and Execute of the statement with this id (prepared/prepare.h), and its Parse if the
 * linked connection lacks it. A failure of these messages must close the connection. */
void own_messages_add(const struct session *ss, struct writer *w, uint64_t sid, const char *sql,
                      const char *const *values, unsigned n_values);

#endif
