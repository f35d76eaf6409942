#include "loan_choice.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/client/state/client.h"
#include "gated_reads.h"
#include "machine.h"
#include "table_locks.h"
#include "transaction.h"

/* A larger answer could not be held, and its time is mostly that of sending it. */
enum { ANSWER_MAX = WORKER_BUF * 3 / 4 };

static struct gate_baseline *baseline_of(const struct client *c)
{
    return &c->w->transactions.gates[c->group->cluster].baseline;
}

struct gate_history *loan_choice_history(const struct client *c)
{
    return c->batch->n_statements > 0 ? statements_gate(&c->w->costs, c->batch->cost) : NULL;
}

static bool can_be_proven(const struct client *c)
{
    const struct batch *b = c->batch;
    const struct catalog_ref *catalog = c->group->catalog;
    const unsigned begins = txn_is_at(&c->txn, TXN_OPENING);
    if (b->n_statements != 1 + begins || b->primary || !catalog ||
        (catalog->cat.facts & CATALOG_FACT_NO_GATE) || (b->footprint.facts & FOOTPRINT_CATALOGS) ||
        (batch_locks_more(b) && !table_locks_can_list(c)))
        return false;
    const struct table_reads tables = track_writes_own_tables(c);
    return !tables.incomplete && !slotset_has(&tables.slots, SLOT_ANY_WRITE) &&
           !slotset_empty(&tables.slots) && track_writes_commits(c, &tables).seen != 0;
}

static enum loan_refusal judge_read(const struct client *c, const struct gate_history *h)
{
    const enum loan_refusal by_cost =
        h ? gate_history_judge(h, baseline_of(c), 1 + batch_locks_more(c->batch)) : REFUSAL_CHEAP;
    if (LIKELY(by_cost != REFUSAL_NONE))
        return by_cost;
    if (h->skips > 0)
        return h->missed ? h->missed : REFUSAL_BUSY_TABLE;
    return can_be_proven(c) ? REFUSAL_NONE : REFUSAL_UNPROVEN;
}

bool loan_choice_pays(const struct client *c)
{
    return (c->batch->others & CLASS_READ) && judge_read(c, loan_choice_history(c)) == REFUSAL_NONE;
}

bool loan_choice_is_brief(const struct client *c)
{
    const struct gate_history *h = loan_choice_history(c);
    return h && gate_is_brief(h, baseline_of(c));
}

bool loan_choice_pays_for_locks(const struct client *c)
{
    const struct gate_history *h = batch_locks_more(c->batch) ? loan_choice_history(c) : NULL;
    return LIKELY(!h) || gate_pays_for_locks(h, baseline_of(c));
}

void loan_choice_missed(struct client *c, enum loan_refusal why)
{
    struct gate_history *h = loan_choice_history(c);
    if (h)
        gate_history_missed(h, why);
}

static enum loan_refusal refusal_of(const struct client *c)
{
    if (txn_has(&c->txn, TXN_UNREPEATABLE))
        return REFUSAL_AFTER_WRITE;
    if (txn_lending(c) != LENDS_GATED)
        return REFUSAL_NONE;
    if (c->batch->facts & FACT_TELLS_TIME)
        return REFUSAL_TIME;
    if (c->batch->answer_bytes > ANSWER_MAX)
        return REFUSAL_LARGE;
    const enum loan_refusal why = judge_read(c, loan_choice_history(c));
    if (why != REFUSAL_NONE)
        return why;
    /* A read that has had its gate has found no free connection. */
    return c->txn.request == REQUEST_NEW ? REFUSAL_UNPROVEN : REFUSAL_NO_REPLICA;
}

void loan_choice_explain(struct client *c)
{
    struct batch *b = c->batch;
    BUG_ON(c->on_replica);
    if (!(b->others & CLASS_READ) || !txn_is_kept(&c->txn))
        return;
    if (txn_lending(c) == LENDS_FRESH && !loan_choice_pays_for_locks(c))
        b->refusal = REFUSAL_LOCKS;
    if (b->refusal || txn_read_only(&c->txn))
        return;
    b->refusal = (uint8_t)refusal_of(c);
    b->movable = b->refusal >= REFUSAL_CHEAP && !txn_lasts(&c->txn) && !b->primary &&
                 !(b->others & ~(unsigned)(CLASS_READ | CLASS_TX_BEGIN)) && !txn_will_write(c);
}

/* Returns true if the answer was too large for the read to be lent to a replica. A suspended portal
 * alone does not prove that, because its rows may just fit the row limit. It counts only if an
 * attempt to lend this read has failed because of the answer's size. */
static bool was_too_large(const struct client *c, const struct gate_history *h)
{
    const struct batch *b = c->batch;
    return b->answer_bytes > ANSWER_MAX ||
           (b->completed < b->n_statements && c->txn.request == REQUEST_TRIED &&
            h->missed == REFUSAL_LARGE);
}

void loan_choice_learn(struct client *c)
{
    const struct batch *b = c->batch;
    const bool lent = c->session.loan != LOAN_NONE;
    const struct lock_report report = table_locks_take_report(c);
    if (b->error != BATCH_FINE || (lent ? !b->was_held && !report.all_locks : c->on_replica))
        return;
    const usec_t took = c->activity.ready_at - b->started;
    /* Several reads in a batch share one list of locks, which is attributed to the last read. */
    const bool lists = batch_locks_more(b) && txn_lending(c) == LENDS_FRESH;
    const bool is_query =
        b->others == CLASS_READ && (lists || (b->n_statements == 1 && b->selects == b->completed));
    struct gate_history *h = is_query ? loan_choice_history(c) : NULL;
    if (!lent)
        gate_baseline_add(baseline_of(c), took,
                          !(b->others & ~(unsigned)CLASS_TX) && txn_is_repeatable(&c->txn));
    if (!h)
        return;
    /* A read that has run on the primary may still have a lock report, from a failed attempt to
     * lend it. */
    if (report.all_locks && batch_locks_more(b))
        gate_history_listed(h, baseline_of(c), &report);
    if (!lent)
        gate_history_ran(h, baseline_of(c), took, was_too_large(c, h));
    else if (report.all_locks)
        gate_history_lent(h, took, report.worked);
    else
        gate_history_lent(h, took, c->session.loan == LOAN_GATED ? gated_reads_worked(c) : 0);
}
