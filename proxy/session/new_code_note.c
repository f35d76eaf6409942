/* The record of a transaction's statements that new_code.c judges at its end. */
#include "new_code.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proxy/context/worker.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "new_code_private.h"

/* The texts of a transaction that are kept take at most this many bytes. */
enum { TEXTS_MAX = 64 * 1024 };

enum code_reach new_code_reach_of(const struct classification *k)
{
    const unsigned facts = k->footprint.facts;
    const bool may_write = k->each & (CLASS_WRITE | CLASS_UNKNOWN);
    if (LIKELY(!may_write))
        return facts & FOOTPRINT_USER_CODE ? CODE_REACH_CALLS : CODE_REACH_NONE;
    /* The definition of a function names it like a call. */
    if ((k->defines & DEFINES_CODE) && k->n_statements == 1 &&
        (slice_ieq(k->token, "create") || slice_ieq(k->token, "alter") ||
         slice_ieq(k->token, "drop")))
        return CODE_REACH_NONE;
    if ((facts & FOOTPRINT_USER_CODE) || !(facts & FOOTPRINT_KNOWN) ||
        (k->touches & TOUCH_ANY) == TOUCH_ANY || k->reason == REASON_PREPARED)
        return CODE_REACH_CALLS;
    return k->each & CLASS_WRITE ? CODE_REACH_WRITES : CODE_REACH_NONE;
}

bool new_code_make_room(struct session *ss, size_t n)
{
    struct new_code *old = ss->code.kept;
    const size_t n_bytes = old ? old->n_bytes : 0;
    struct new_code *kept =
        n_bytes + n <= TEXTS_MAX ? realloc(old, sizeof(*kept) + n_bytes + n) : NULL;
    if (!kept)
        return false;
    if (!old)
        memset(kept, 0, sizeof(*kept));
    ss->code.kept = kept;
    return true;
}

static bool has_text(const struct new_code *kept, struct slice sql)
{
    for (size_t at = 0; kept && at < kept->n_bytes; at += strlen(kept->texts + at) + 1)
        if (slice_eq(sql, kept->texts + at))
            return true;
    return false;
}

static bool keep_text(struct session *ss, struct slice sql)
{
    if (has_text(ss->code.kept, sql))
        return true;
    if (sql.n == 0 || !new_code_make_room(ss, sql.n + 1))
        return false;
    struct new_code *kept = ss->code.kept;
    memcpy(kept->texts + kept->n_bytes, sql.p, sql.n);
    kept->n_bytes += sql.n;
    kept->texts[kept->n_bytes++] = '\0';
    return true;
}

void new_code_note(struct session *ss, const struct classification *k, struct slice sql)
{
    const enum code_reach reach = new_code_reach_of(k);
    if (!ss->group)
        return;
    if (LIKELY(reach == CODE_REACH_NONE)) {
        if (UNLIKELY(group_catalog_lacks_code(ss->group)) &&
            (k->footprint.facts & FOOTPRINT_SEES_DATA) && k->bits == CLASS_READ)
            ss->code.lacks_texts |= !keep_text(ss, sql);
        return;
    }
    if (ss->code.reach == CODE_REACH_NONE)
        ss->code.catalog_id = ss->group->catalog ? ss->group->catalog->cat.id : 0;
    ss->code.reach = MAX(ss->code.reach, reach);
    ss->code.reached_at = worker_now();
    /* While the stream vouches for the catalog, hardly any write needs its text again. */
    const bool is_needed = reach == CODE_REACH_CALLS || !group_catalog_is_vouched(ss->group);
    ss->code.lacks_texts |= !is_needed || !keep_text(ss, sql);
}

void new_code_note_reads(struct session *ss)
{
    const struct batch *b = ss->batch;
    const bool has_read = (b->each & CLASS_READ) && (b->footprint.facts & FOOTPRINT_SEES_DATA);
    if (LIKELY(!group_catalog_lacks_code(ss->group)) || ss->code.reach != CODE_REACH_NONE ||
        !(has_read || ss->code.kept))
        return;
    ss->code.reach = CODE_REACH_WRITES;
    ss->code.reached_at = worker_now();
    ss->code.catalog_id = ss->group->catalog->cat.id;
    ss->code.lacks_texts |= !ss->code.kept;
}

void new_code_free(struct session *ss)
{
    free(ss->code.kept);
    ss->code.kept = NULL;
}

void new_code_forget(struct session *ss)
{
    ss->code.reach = CODE_REACH_NONE;
    ss->code.check = CODE_CHECK_NOTHING;
    ss->code.reads_settings = ss->code.has_failed = false;
    if (UNLIKELY(ss->code.awaits_catalog))
        return;
    ss->code.lacks_texts = false;
    new_code_free(ss);
}

void new_code_leave(const struct session *ss, struct server *s, bool is_cut)
{
    /* Nobody asks such a backend any more. A read that runs again elsewhere is asked about there. */
    const bool is_unasked = is_cut && ss->code.reach == CODE_REACH_CALLS && !ss->loan &&
                            ss->batch->confirmation != BATCH_REFUTED &&
                            group_catalog_judge(s->pool, worker_now(), 0) == CODE_UNWATCHED;
    s->close_after |= ss->code.awaits_catalog || is_unasked;
}
