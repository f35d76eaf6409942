#include "details.h"

#include "replication/base/bug.h"
#include "replication/base/fnv.h"

/* Returns a number that changes with a node's walsenders, slots or pg_hba.conf, as `which` says. It
 * includes settings_version, which changes at a reload and with the node's role. */
static uint64_t detail_version(enum detail which, const struct observation *o)
{
    const uint64_t own[DETAIL_NR] = {
        [DETAIL_SENDERS] = o->senders_version, [DETAIL_SLOTS] = o->slots_version};
    BUG_ON((unsigned)which >= DETAIL_NR);
    return fnv_add(fnv_add(o->settings_version, (uint64_t)o->postmaster_start), own[which]);
}

void details_record(struct details *d, enum detail which, const struct observation *o)
{
    const uint64_t version = detail_version(which, o);
    d->read[which].version = version;
    d->read[which].sent_at = o->sent_at;
}

void details_forget(struct details *d, enum detail which)
{
    BUG_ON((unsigned)which >= DETAIL_NR);
    d->read[which].sent_at = 0;
}

bool details_are_current(const struct details *d, enum detail which, const struct observation *o)
{
    const uint64_t version = detail_version(which, o);
    const usec_t at = d->read[which].sent_at;
    return !o->no_positions && at != 0 && o->sent_at - at < DETAIL_EVERY &&
           d->read[which].version == version;
}

bool details_senders_rest(const struct observe_peers *senders, const struct observation *o)
{
    BUG_ON(senders->n > TOPO_NODES_MAX);
    for (int i = 0; i < senders->n; i++)
        if (senders->peers[i].flush_lsn != o->flush_lsn ||
            senders->peers[i].replay_lsn != o->flush_lsn)
            return false;
    return !senders->more;
}

bool details_slots_are_recent(const struct details *d, const struct observe_slots *slots,
                              const struct observation *o)
{
    BUG_ON(slots->n < 0 || slots->n > OBSERVE_SLOTS_MAX);
    return slots->n == 0 ||
           o->sent_at - d->read[DETAIL_SLOTS].sent_at < DETAIL_SLOT_POSITIONS_EVERY;
}
