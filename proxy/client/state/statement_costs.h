/* What a client's statements cost: SHOW STATEMENTS, and the log of slow ones. Worker's thread.
 *
 * What a batch takes is counted for the statement that came last in it; all of them are counted as calls. */
#ifndef TANIST_CLIENT_STATEMENT_COSTS_H
#define TANIST_CLIENT_STATEMENT_COSTS_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "replication/base/clock.h"
#include "replication/base/str.h"

struct classification;
struct client;
struct share_history;

/* A statement is about to run. */
void cost_begin(struct client *c, const struct classification *k, struct slice sql);
/* With these parameters: the rest of its Bind. */
void cost_parameters(struct client *c, const uint8_t *rest, size_t n);
/* All of the batch was answered by its server, which is still linked. */
void cost_end(struct client *c, usec_t now);
/* Counts the reads of the batch that the linked server has answered, for SHOW READS. cost_end
 * includes this, so only a batch that continues on another node needs the call. */
void cost_count_reads(struct client *c, usec_t now);

/* Returns the recent calls of the inspected batch's last statement if they were short reads
 * (core/route/sharing.h), or NULL. The result is borrowed for this event. */
const struct share_history *cost_short_calls(const struct client *c);

/* Returns true if the command tag of n bytes is that of a query. */
static inline bool cost_is_select(const char *tag, size_t n)
{
    return n > strlen("SELECT") && memcmp(tag, "SELECT", strlen("SELECT")) == 0;
}

/* The number of rows at the end of a command's tag, such as "INSERT 0 5"; n is with its NUL. */
static inline uint64_t cost_rows(const char *tag, size_t n)
{
    uint64_t rows = 0, unit = 1;
    for (size_t i = n > 0 ? n - 1 : 0; i > 0 && tag[i - 1] >= '0' && tag[i - 1] <= '9';
         i--, unit *= 10)
        rows += unit * (uint64_t)(tag[i - 1] - '0');
    return rows;
}

#endif
