#include "wal_parser.h"

#include "replication/base/bug.h"

int wal_parser_init(struct wal_parser *p, const struct wal_start *start, struct err *e)
{
    p->start = start->lsn;
    wal_tracker_init(&p->tracker, start->next_xid);
    const int rc =
        wal_reader_init(&p->reader, start->lsn, start->page_bytes, start->segment_bytes, e);
    p->usable = rc == 0;
    return rc;
}

/* Consumes input up to the end of a record. Returns 1 if that sets `commit`, else 0 or an error. */
static int parse_record(struct wal_parser *p, struct reader *bytes, struct wal_commit *commit,
                        struct err *e)
{
    struct wal_record record;
    const int rc = wal_reader_next(&p->reader, bytes, &record, e);
    if (rc == WAL_READ_RECORD)
        return wal_tracker_apply(&p->tracker, &record, commit, e);
    if (rc != WAL_READ_TAIL)
        return rc < 0 ? rc : 0;
    *commit = (struct wal_commit){.end = record.end, .gap = WAL_GAP_OLDER, .invalidates = true};
    return 1;
}

int wal_parser_feed(struct wal_parser *p, struct reader bytes, struct err *e, wal_commit_cb cb,
                    void *arg)
{
    BUG_ON(!p->usable);
    while (reader_left(&bytes)) {
        struct wal_commit commit;
        const int rc = parse_record(p, &bytes, &commit, e);
        if (rc < 0) {
            const lsn_t at = p->reader.position;
            p->usable = false;
            err_wrap(e, "WAL before %X/%X", (uint32_t)(at >> 32), (uint32_t)at);
            return rc;
        }
        if (rc && commit.end > p->start)
            cb(&commit, arg);
    }
    return 0;
}

lsn_t wal_parser_position(const struct wal_parser *p)
{
    return p->usable ? p->reader.position : 0;
}
