#include "read_counts.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* A key may use any of this many consecutive rows. */
enum { PROBES = 8 };

void read_count_add(struct read_count *c, uint64_t n, usec_t now)
{
    const int64_t period = now / READ_PERIOD_US;
    BUG_ON(now < 0);
    for (int64_t p = period; p > c->newest && p > period - READ_PERIODS; p--)
        c->periods[p % READ_PERIODS] = 0;
    c->newest = period;
    c->periods[period % READ_PERIODS] += n;
    c->total += n;
}

static bool is_recent(int64_t period, usec_t now)
{
    return period > now / READ_PERIOD_US - READ_PERIODS;
}

uint64_t read_count_recent(const struct read_count *c, usec_t now)
{
    uint64_t sum = 0;
    for (int64_t p = c->newest; p >= 0 && is_recent(p, now); p--)
        sum += c->periods[p % READ_PERIODS];
    return sum;
}

static unsigned reason_index(const struct primary_call *why)
{
    BUG_ON(why->route >= RR_NR || why->cls >= REASON_NR || why->context >= PRIMARY_CONTEXT_NR);
    if (why->cls != REASON_NONE)
        return RR_NR + (unsigned)why->cls;
    if (!primary_context_decides(why))
        return why->route;
    const unsigned of_refusal =
        PRIMARY_CONTEXT_NR + 2U * why->refusal + (why->context == PRIMARY_UNWRITTEN);
    return RR_NR + REASON_NR + (why->refusal ? of_refusal : why->context);
}

static uint64_t row_key(const struct primary_reads *reads)
{
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t key = reason_index(&reads->why);
    key = key * odd ^ slice_hash(slice_of(reads->database));
    key = key * odd ^ slice_hash(slice_of(reads->object));
    return key * odd | 1;
}

static void replace_row(struct read_counts *c, struct read_row *row,
                        const struct primary_reads *reads)
{
    if (row->reason.count.total > 0) {
        struct reason_count *rest = &c->without_row[reason_index(&row->reason.why)];
        rest->why = row->reason.why;
        rest->count.total += row->reason.count.total;
        rest->time.total += row->reason.time.total;
    }
    *row = (struct read_row){0};
    str_copy(row->database, sizeof(row->database), reads->database);
    str_copy(row->object, sizeof(row->object), reads->object);
}

static struct reason_count *find_count(struct read_counts *c, const struct primary_reads *reads,
                                       usec_t now)
{
    const uint64_t key = row_key(reads);
    size_t usable = READ_ROWS;
    for (size_t i = 0; i < PROBES; i++) {
        const size_t at = ((key >> 32) + i) % READ_ROWS;
        if (c->keys[at] == key)
            return &c->rows[at].reason;
        if (c->keys[at] == 0 || !is_recent(c->rows[at].reason.count.newest, now))
            usable = at;
        /* No row becomes free again, so the key cannot be behind a free one. */
        if (c->keys[at] == 0)
            break;
    }
    if (usable == READ_ROWS)
        return &c->without_row[reason_index(&reads->why)];
    replace_row(c, &c->rows[usable], reads);
    c->keys[usable] = key;
    return &c->rows[usable].reason;
}

void read_counts_add_primary(struct read_counts *c, const struct primary_reads *reads, usec_t now)
{
    BUG_ON(!reads->database || !reads->object);
    struct reason_count *reason = find_count(c, reads, now);
    reason->why = reads->why;
    read_count_add(&reason->count, reads->n, now);
    read_count_add(&reason->time, reads->took > 0 ? (uint64_t)reads->took : 0, now);
    read_count_add(&c->on_primary, reads->n, now);
}
