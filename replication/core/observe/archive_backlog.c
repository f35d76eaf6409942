#include "archive_backlog.h"

#include <string.h>

#include "replication/base/embed_sql.h"

static const usec_t LATE_AFTER = 15 * USEC_PER_SEC;
static const usec_t INTERVAL_MIN = 900 * USEC_PER_MS;
static const usec_t INTERVAL_MAX = 60 * USEC_PER_SEC;

EMBED_SQL(ARCHIVE_BACKLOG_SQL, SQL_FILE("archive_backlog"));

struct archive_backlog archive_backlog_parse(const char *const fields[ARCHIVE_BACKLOG_COLUMNS])
{
    uint64_t segments = 0, seconds = 0;
    if (!fields[0] || !fields[1] || !str_to_u64(fields[0], &segments) ||
        !str_to_u64(fields[1], &seconds) || segments > UINT32_MAX || seconds > UINT32_MAX)
        return (struct archive_backlog){0};
    return (struct archive_backlog){.known = true,
                                    .segments = segments,
                                    .wait = (usec_t)seconds * USEC_PER_SEC,
                                    .failing = fields[2] && strcmp(fields[2], "t") == 0};
}

bool archive_backlog_is_late(const struct archive_backlog *b)
{
    return b->segments > 0 && (b->failing || b->wait >= LATE_AFTER);
}

usec_t archive_backlog_interval(const struct archive_backlog *b)
{
    const usec_t interval = INTERVAL_MIN + (usec_t)b->segments * USEC_PER_MS;
    return b->known && interval < INTERVAL_MAX ? interval : INTERVAL_MAX;
}

void archive_backlog_text(const struct archive_backlog *b, const char *node, struct strbuf *out)
{
    strbuf_addf(out, "%llu WAL %s on %s for the archive, the oldest for %lld s",
                (unsigned long long)b->segments,
                b->segments == 1 ? "segment waits" : "segments wait", node,
                (long long)(b->wait / USEC_PER_SEC));
    if (b->failing)
        strbuf_addf(out, "; archiving fails: see the log of %s", node);
}
