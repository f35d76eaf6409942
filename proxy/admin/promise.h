/* What reads are promised by the settings of [routing], and the state of the WAL stream, for people. */
#ifndef TANIST_ADMIN_PROMISE_H
#define TANIST_ADMIN_PROMISE_H

#include "replication/base/attrs.h"

struct proxy;
struct routing_conf;
struct table;

struct promise {
    const char *name, *text;
};

/* Returns a token and a sentence, which are constants. */
struct promise promise_of(const struct routing_conf *conf, bool has_stream);

/* Returns a new table with the columns of `clusters`, followed by those of the promise and the
 * stream, or NULL without memory. The rows must be in the order of the clusters. Manager's thread. */
struct table *promise_add_columns(const struct proxy *p, const struct table *clusters) MUST_CHECK;

#endif
