/* WAL segments that wait for the archive on the primary. Pure: the shell runs the SQL given here
 * and passes the text columns back. */
#ifndef TANIST_CORE_ARCHIVE_BACKLOG_H
#define TANIST_CORE_ARCHIVE_BACKLOG_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/str.h"

/* Zeroed: nothing is known. */
struct archive_backlog {
    bool known;
    uint64_t segments;
    /* For how long the oldest one has waited. */
    usec_t wait;
    /* The archiver's last attempt failed. */
    bool failing;
};

/* One row. It reads a directory, so it is too costly for a probe. */
extern const char ARCHIVE_BACKLOG_SQL[];
enum { ARCHIVE_BACKLOG_COLUMNS = 3 };

/* Returns what the row says, with NULL for SQL NULL. A malformed row says nothing. */
struct archive_backlog archive_backlog_parse(const char *const fields[ARCHIVE_BACKLOG_COLUMNS]);
/* Returns true if segments wait longer than a working archive lets them. */
bool archive_backlog_is_late(const struct archive_backlog *b);
/* Returns the time until the next query, which grows with the directory. */
usec_t archive_backlog_interval(const struct archive_backlog *b);
/* Appends a sentence about the segments that wait on the node of this name. */
void archive_backlog_text(const struct archive_backlog *b, const char *node, struct strbuf *out);

#endif
