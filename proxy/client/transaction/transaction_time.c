#include "transaction_time.h"

#include "replication/base/bug.h"
#include "proxy/core/sql/txlocal.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/client/state/client.h"
#include "machine.h"

void txn_time_note_values(struct client *c, const uint8_t *rest, size_t n)
{
    struct msg_bind_rest values;
    struct slice value;
    if ((!txn_may_use_replica(c) && !txn_lost_time(&c->txn)) ||
        decode_bind_rest(rest, n, &values) < 0)
        return;
    for (unsigned i = 0; i < values.n_params && decode_value_next(&values.params, &value); i++)
        c->batch->facts |= txlocal_value_tells_time(value) ? FACT_TELLS_TIME : 0U;
}

const struct classification *txn_time_reclassify(const struct client *c, struct slice sql,
                                                 const struct classify_opts *opts,
                                                 const struct classification *k,
                                                 struct classification *copy)
{
    const struct txn *t = &c->txn;
    BUG_ON(!t->read_only);
    if (k->reason == REASON_NONE || t->progress < TXN_QUERIED || !c->on_replica ||
        c->session.deferred || !c->group->catalog || sql.n > CLIENT_INSPECT_MAX)
        return k;
    if (!txn_lasts(t) && txlocal_asks_node_setting(sql, opts->backslash)) {
        *copy = *k;
        copy->facts |= FACT_NODAL;
        return copy;
    }
    if (!txlocal_is_harmless(sql, k, &c->group->catalog->cat, opts))
        return k;
    *copy = *k;
    copy->bits = copy->each = copy->first = CLASS_READ;
    copy->facts &= ~(unsigned)FACT_NODAL;
    copy->reason = REASON_NONE;
    return copy;
}
