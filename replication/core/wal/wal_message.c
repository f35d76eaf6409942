#include "wal_message.h"

#include "replication/base/bug.h"

/* PostgreSQL counts time from the year 2000. */
static const usec_t POSTGRES_EPOCH = 946684800 * USEC_PER_SEC;

static uint64_t read_u64(struct reader *r)
{
    const uint64_t high = read_u32(r);
    return high << 32 | read_u32(r);
}

static void write_u64(struct writer *w, uint64_t value)
{
    write_u32(w, (uint32_t)(value >> 32));
    write_u32(w, (uint32_t)value);
}

int wal_message_read(struct reader in, lsn_t position, struct wal_message *out, struct err *e)
{
    const uint8_t type = read_u8(&in);
    const lsn_t start = type == 'w' ? read_u64(&in) : position;
    const lsn_t primary = read_u64(&in);
    out->sent_at = (usec_t)(read_u64(&in) & INT64_MAX);
    out->wants_reply = type == 'k' && read_u8(&in) != 0;
    out->wal = in;
    if (!(type == 'w' && !in.bad) && !(type == 'k' && reader_done(&in)))
        return err_set(e, ERR_PROTO, "the walsender sent a malformed message");
    if (start != position)
        return err_set(e, ERR_PROTO, "the walsender did not continue where it had ended");
    if (primary > position && primary - position > (lsn_t)WAL_BEHIND_MAX_MB << 20)
        return err_set(e, ERR_LIMIT, "the stream is more than %d MB behind the primary",
                       WAL_BEHIND_MAX_MB);
    return 0;
}

void wal_message_feedback(usec_t unix_time, uint8_t out[WAL_FEEDBACK_BYTES])
{
    const uint64_t no_xmin = 0, no_catalog_xmin = 0;
    struct writer w = writer_of(out, WAL_FEEDBACK_BYTES);
    write_u8(&w, 'h');
    write_u64(&w, (uint64_t)(unix_time - POSTGRES_EPOCH));
    write_u64(&w, no_xmin);
    write_u64(&w, no_catalog_xmin);
    BUG_ON(w.n != WAL_FEEDBACK_BYTES);
}

bool wal_message_shows_shutdown(const struct wal_message *m, usec_t asked_at)
{
    return m->wants_reply && asked_at > 0 && m->sent_at >= asked_at &&
           m->sent_at - asked_at < WAL_SENDER_TIMEOUT / 4;
}
