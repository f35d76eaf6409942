#include "local_log.h"

#include <string.h>

#include "replication/base/bug.h"

static struct local_entry entry_at(const struct local_log *log, size_t at)
{
    struct local_entry e;
    memcpy(&e, log->p + at, sizeof(e));
    return e;
}

static size_t end_of(const struct local_log *log, size_t at)
{
    return at + sizeof(struct local_entry) + entry_at(log, at).size;
}

bool local_log_next(const struct local_log *log, size_t *at, struct local_entry *entry,
                    struct slice *messages)
{
    if (*at >= log->n)
        return false;
    *entry = entry_at(log, *at);
    *messages = (struct slice){(const char *)log->p + *at + sizeof(*entry), entry->size};
    *at = end_of(log, *at);
    BUG_ON(*at > log->n);
    return true;
}

/* Puts the entry at `from` to the offset `to`, with this fate. Returns its end there. */
static size_t move_entry(struct local_log *log, size_t to, size_t from, enum local_fate fate)
{
    struct local_entry e = entry_at(log, from);
    e.fate = fate;
    memmove(log->p + to + sizeof(e), log->p + from + sizeof(e), e.size);
    memcpy(log->p + to, &e, sizeof(e));
    return to + sizeof(e) + e.size;
}

static bool set_the_same(const struct local_log *log, size_t a, size_t b)
{
    const struct local_entry x = entry_at(log, a), y = entry_at(log, b);
    if (x.step.verb != LOCAL_SETS || y.step.verb != LOCAL_SETS || x.step.names != y.step.names)
        return false;
    return !((x.step.traits | y.step.traits) & LOCAL_RELATIVE) ||
           (x.size == y.size &&
            memcmp(log->p + a + sizeof(x), log->p + b + sizeof(y), x.size) == 0);
}

static bool depends_on(struct local_step later, struct local_step earlier)
{
    return (later.traits & LOCAL_RELATIVE) ||
           ((later.traits & LOCAL_USES_CONTEXT) && (earlier.traits & LOCAL_SETS_CONTEXT));
}

/* Sets *fate by the entries that follow. Returns false if these make the entry needless for good. */
static bool is_needed(const struct local_log *log, size_t at, enum local_fate *fate)
{
    const struct local_entry e = entry_at(log, at);
    bool has_savepoint = false;
    *fate = e.fate == LOCAL_UNDONE ? LOCAL_UNDONE : LOCAL_IN_FORCE;
    for (size_t next = end_of(log, at); e.step.verb == LOCAL_SETS && next < log->n;
         next = end_of(log, next)) {
        const struct local_entry later = entry_at(log, next);
        const bool is_same = set_the_same(log, at, next);
        if (e.fate == LOCAL_UNDONE && is_same)
            return false;
        if (e.fate == LOCAL_UNDONE)
            continue;
        if (depends_on(later.step, e.step) && !(is_same && (e.step.traits & LOCAL_RELATIVE)))
            break;
        if (is_same && later.fate != LOCAL_UNDONE) {
            *fate = LOCAL_HIDDEN;
            return has_savepoint;
        }
        has_savepoint |= later.step.verb == LOCAL_SAVEPOINT;
    }
    return true;
}

static void compact(struct local_log *log)
{
    size_t to = 0;
    for (size_t at = 0, end; at < log->n; at = end) {
        enum local_fate fate;
        end = end_of(log, at);
        if (is_needed(log, at, &fate))
            to = move_entry(log, to, at, fate);
    }
    log->n = to;
}

/* Applies RELEASE or ROLLBACK TO to the newest savepoint of that name. */
static bool unwind(struct local_log *log, struct local_step step)
{
    size_t found = SIZE_MAX;
    for (size_t at = 0; at < log->n; at = end_of(log, at)) {
        const struct local_step s = entry_at(log, at).step;
        found = s.verb == LOCAL_SAVEPOINT && s.names == step.names ? at : found;
    }
    if (found == SIZE_MAX)
        return false;
    const bool undoes = step.verb == LOCAL_ROLLBACK;
    size_t to = undoes ? end_of(log, found) : found;
    for (size_t at = to, end; at < log->n; at = end) {
        const struct local_entry e = entry_at(log, at);
        end = end_of(log, at);
        if (e.step.verb == LOCAL_SETS && (!undoes || (e.step.traits & LOCAL_CUSTOM)))
            to = move_entry(log, to, at, undoes ? LOCAL_UNDONE : e.fate);
    }
    log->n = to;
    return true;
}

bool local_log_apply(struct local_log *log, size_t from)
{
    BUG_ON(from < log->n);
    const struct local_step step = entry_at(log, from).step;
    if (step.verb == LOCAL_SETS || step.verb == LOCAL_SAVEPOINT)
        log->n = move_entry(log, log->n, from, LOCAL_IN_FORCE);
    else if (!unwind(log, step))
        return false;
    compact(log);
    return true;
}
