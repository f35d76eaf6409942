/* Converts payloads for listeners whose client_encoding is not their database's. The backlog holds
 * them as the database has them, so a character that an encoding lacks concerns only the listeners
 * that would receive it.
 *
 * PostgreSQL does the conversion. A worker has one query under way, for a batch of payloads, and
 * all its readers share the last answer. Worker's thread. */
#ifndef TANIST_SESSION_LISTEN_CONVERT_H
#define TANIST_SESSION_LISTEN_CONVERT_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "replication/base/str.h"

struct channels_source;
struct worker;

enum convert_result { CONVERT_DONE = 1, CONVERT_UNKNOWN, CONVERT_IMPOSSIBLE };

/* Looks up the payload at a position of the backlog. With CONVERT_DONE, *out is valid until the
 * worker returns to its loop. */
enum convert_result convert_find(const struct worker *w, uint64_t at, const char *encoding,
                                 struct slice *out);

/* Begins a batch, unless a query is under way or there is no memory. Returns true if it did. */
bool convert_begin(struct worker *w, const struct channels_source *source, const char *encoding)
    MUST_CHECK;
/* Adds a payload of one chunk of the backlog, in the order of positions. Returns false if the batch is full. */
bool convert_add(struct worker *w, uint64_t at, struct slice payload) MUST_CHECK;
/* Sends the batch. feed_on_converted follows with the answer. */
void convert_send(struct worker *w);

/* Gives up a query whose answer was lost. Call it several times a second. */
void convert_tick(struct worker *w, usec_t now);
/* Frees the worker's batches. */
void convert_fini(struct worker *w);

#endif
