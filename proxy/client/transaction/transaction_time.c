#include "transaction_time.h"

#include "replication/base/bug.h"
#include "proxy/core/sql/catalog_names.h"
#include "proxy/core/sql/txlocal.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/client/state/client.h"
#include "machine.h"

bool txn_time_in_values(struct slice rest)
{
    struct msg_bind_rest values;
    struct slice value;
    if (rest.n == 0 || decode_bind_rest((const uint8_t *)rest.p, rest.n, &values) < 0)
        return false;
    for (unsigned i = 0; i < values.n_params && decode_value_next(&values.params, &value); i++)
        if (catalog_names_time_literal(value))
            return true;
    return false;
}

const struct classification *txn_time_reclassify(const struct client *c, struct slice sql,
                                                 const struct classify_opts *opts,
                                                 const struct classification *k,
                                                 struct classification *copy)
{
    const struct txn *t = &c->txn;
    BUG_ON(!t->read_only);
    const bool lends = txn_lending(c) == LENDS_FRESH;
    const bool on_replica = t->place == TXN_REPLICA && t->progress >= TXN_QUERIED;
    if (k->reason == REASON_NONE || !(lends || on_replica) || !c->group->catalog ||
        sql.n > CLIENT_INSPECT_MAX)
        return k;
    const struct catalog *cat = &c->group->catalog->cat;
    const bool nodal = !txn_lasts(t) && txlocal_asks_node_setting(sql, opts->syntax);
    const bool harmless = txlocal_is_harmless(sql, k, cat, opts, false);
    /* A descriptor of a large object lasts to the end of the transaction. */
    const bool ties = !harmless && on_replica && txlocal_is_harmless(sql, k, cat, opts, true);
    if (!nodal && !harmless && !ties)
        return k;
    *copy = *k;
    if (nodal && !(lends && harmless)) {
        copy->facts |= FACT_NODAL;
        return copy;
    }
    copy->bits = copy->each = copy->first = CLASS_READ;
    copy->facts &= ~(unsigned)FACT_NODAL;
    if (!nodal)
        copy->facts |= ties ? BATCH_TIES : BATCH_PREFERS_PRIMARY;
    else if (!c->batch->primary)
        c->batch->primary = RR_WRITE;
    copy->reason = REASON_NONE;
    return copy;
}
