/* Faults of level `acknowledged`, of the gate and of transactions that tests must find; TANIST_FAULT names one. The linker's --wrap
 * puts these functions in front of the product's, in tanist-test only. */
#include <stdlib.h>
#include <string.h>

#include "proxy/client/transaction/machine.h"
#include "proxy/core/route/positions.h"
#include "proxy/core/route/cutoff.h"
#include "proxy/core/route/gate.h"
#include "proxy/core/route/commit_effect.h"
#include "proxy/core/sql/locked_relations.h"
#include "proxy/pool/last_writes.h"
#include "proxy/graph/graph.h"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names */
typeof(graph_add_row) __real_graph_add_row, __wrap_graph_add_row;
typeof(last_writes_announce) __real_last_writes_announce, __wrap_last_writes_announce;
typeof(last_writes_finish) __real_last_writes_finish, __wrap_last_writes_finish;

static bool is_planted(const char *fault)
{
    const char *name = getenv("TANIST_FAULT");
    return name && strcmp(name, fault) == 0;
}

/* "cascade": a write does not reach the table named cascade_child. Relations come before edges. */
void __wrap_graph_add_row(struct graph *g, const char *const cells[GRAPH_COLUMNS])
{
    static char child[16];
    if (slice_eq(slice_of(cells[GRAPH_NAME]), "cascade_child")) {
        str_copy(child, sizeof(child), cells[GRAPH_NODE]);
        child[0] = 'w';
    }
    if (!is_planted("cascade") || !child[0] || !cells[GRAPH_USES] ||
        !strstr(cells[GRAPH_USES], child))
        __real_graph_add_row(g, cells);
}

/* "late": the slots of a commit are set after its answer, with the worker's next commit. */
void __wrap_last_writes_announce(struct last_writes *w, const struct slotset *slots)
{
    if (!is_planted("late"))
        __real_last_writes_announce(w, slots);
}

void __wrap_last_writes_finish(struct last_writes *w, const struct slotset *slots, usec_t now,
                               bool unflushed)
{
    static thread_local struct slotset before;
    static thread_local usec_t before_at;
    if (!is_planted("late")) {
        __real_last_writes_finish(w, slots, now, unflushed);
        return;
    }
    __real_last_writes_announce(w, &before);
    __real_last_writes_finish(w, &before, before_at, unflushed);
    before = *slots;
    before_at = now;
}

/* "no-begin": a BEGIN that tanist has answered does not reach the server. */
typeof(txn_send_begin) __real_txn_send_begin, __wrap_txn_send_begin;
bool __wrap_txn_send_begin(struct client *c)
{
    return is_planted("no-begin") || __real_txn_send_begin(c);
}

/* "no-locks": the primary does not take the locks that a lent read has taken on its replica. */
typeof(locked_relations_lock_sql) __real_locked_relations_lock_sql,
    __wrap_locked_relations_lock_sql;
void __wrap_locked_relations_lock_sql(const struct locked_relations *l, struct strbuf *out)
{
    if (is_planted("no-locks"))
        strbuf_adds(out, "SELECT 0");
    else
        __real_locked_relations_lock_sql(l, out);
}

/* "old-position": the newest position counts, although it was asked for before the read arrived. */
typeof(positions_after) __real_positions_after, __wrap_positions_after;
const struct position *__wrap_positions_after(const struct positions *h, usec_t moment)
{
    const struct position *p = __real_positions_after(h, moment);
    return !p && is_planted("old-position") ? positions_newest(h) : p;
}

/* "stream-behind": the last commits of tables count before the stream has reached the cutoff. */
typeof(cutoff_check) __real_cutoff_check, __wrap_cutoff_check;
struct cutoff_result __wrap_cutoff_check(struct cutoff c, const struct progress *node,
                                         const struct wal_facts *wal)
{
    struct wal_facts facts = *wal;
    if (facts.commits.seen && is_planted("stream-behind"))
        facts.commits.seen = UINT64_MAX;
    return __real_cutoff_check(c, node, &facts);
}

/* "missed-commit": the stream advances, but raises no slot of a single table. */
typeof(commit_effect_local) __real_commit_effect_local, __wrap_commit_effect_local;
struct commit_effect __wrap_commit_effect_local(const struct wal_commit *c,
                                                const struct file_map *m)
{
    struct commit_effect e = __real_commit_effect_local(c, m);
    if (!slotset_has(&e.slots, SLOT_ANY_TABLE) && is_planted("missed-commit"))
        e.slots = (struct slotset){0};
    return e;
}

/* "no-a": the stream need not reach the replica's position. "flush": nor need it reach more than the
 * primary has flushed. "flush-no-q": besides, the snapshot counts as seeing all commits below P. */
typeof(gate_judge) __real_gate_judge, __wrap_gate_judge;
enum gate_verdict __wrap_gate_judge(const struct gate_facts *facts)
{
    struct gate_facts f = *facts;
    if (is_planted("no-a") && f.after)
        f.after = 1;
    if (is_planted("flush") || is_planted("flush-no-q"))
        f.bound = 0;
    if (is_planted("flush-no-q"))
        f.first_unseen = UINT64_MAX;
    return __real_gate_judge(&f);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
