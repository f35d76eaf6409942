/* Faults of level `acknowledged` that tests/t/331_acknowledged_history.t must find; TANIST_FAULT names one. The linker's --wrap
 * puts these functions in front of the product's, in tanist-test only. */
#include <stdlib.h>
#include <string.h>

#include "proxy/pool/last_writes.h"
#include "proxy/pool/table_map_build.h"
#include "replication/base/bug.h"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names */
__typeof__(table_map_build) __real_table_map_build, __wrap_table_map_build;
__typeof__(last_writes_announce) __real_last_writes_announce, __wrap_last_writes_announce;
__typeof__(last_writes_finish) __real_last_writes_finish, __wrap_last_writes_finish;

static bool is_planted(const char *fault)
{
    const char *name = getenv("TANIST_FAULT");
    return name && strcmp(name, fault) == 0;
}

/* "cascade": a write does not reach the table named cascade_child. */
struct table_map *__wrap_table_map_build(const struct table_row *rows, size_t n)
{
    struct table_row *kept = calloc(n + 1, sizeof(*kept));
    size_t n_kept = 0;
    BUG_ON(!kept);
    for (size_t i = 0; i < n; i++)
        if (!is_planted("cascade") || rows[i].kind != TABLE_ROW_WRITES_THROUGH ||
            !slice_eq(rows[i].other, "cascade_child"))
            kept[n_kept++] = rows[i];
    struct table_map *map = __real_table_map_build(kept, n_kept);
    free(kept);
    return map;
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
    static _Thread_local struct slotset before;
    static _Thread_local usec_t before_at;
    if (!is_planted("late")) {
        __real_last_writes_finish(w, slots, now, unflushed);
        return;
    }
    __real_last_writes_announce(w, &before);
    __real_last_writes_finish(w, &before, before_at, unflushed);
    before = *slots;
    before_at = now;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
