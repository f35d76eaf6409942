#include "primary_changes.h"

#include <inttypes.h>
#include <string.h>

#include "replication/base/bug.h"

/* ---- merging ---- */

static bool is_same_change(const struct primary_change *a, const struct primary_change *b)
{
    if (a->began == b->began)
        return true;
    return (a->kind == CHANGE_SEEN || b->kind == CHANGE_SEEN) && a->state == CHANGE_DONE &&
           b->state == CHANGE_DONE && a->timeline == b->timeline && strcmp(a->to, b->to) == 0;
}

enum { MERITS = 6 };

/* The first that differs decides. Of two guesses, the earlier one has seen fewer later changes. */
static void list_merits(const struct primary_change *c, int64_t merits[MERITS])
{
    const int64_t all[MERITS] = {c->kind != CHANGE_SEEN,
                                 !primary_change_is_open(c),
                                 (int64_t)c->revision,
                                 c->loss.at != 0,
                                 -c->took,
                                 -c->began};
    memcpy(merits, all, sizeof(all));
}

static bool is_better(const struct primary_change *a, const struct primary_change *b)
{
    int64_t of_a[MERITS], of_b[MERITS];
    list_merits(a, of_a);
    list_merits(b, of_b);
    for (int i = 0; i < MERITS; i++)
        if (of_a[i] != of_b[i])
            return of_a[i] > of_b[i];
    return false;
}

bool primary_changes_put(struct primary_changes *list, const struct primary_change *c)
{
    const struct primary_change record = *c;
    int kept = 0, at = 0;
    for (int i = 0; i < list->n; i++)
        if (is_same_change(&list->of[i], &record) && !is_better(&record, &list->of[i]))
            return false;
    for (int i = 0; i < list->n; i++)
        if (!is_same_change(&list->of[i], &record))
            list->of[kept++] = list->of[i];
    list->n = kept;
    while (at < list->n && list->of[at].began < record.began)
        at++;
    if (list->n == PRIMARY_CHANGES_MAX) {
        if (at == 0)
            return false;
        memmove(&list->of[0], &list->of[1], (size_t)--list->n * sizeof(record));
        at--;
    }
    memmove(&list->of[at + 1], &list->of[at], (size_t)(list->n++ - at) * sizeof(record));
    list->of[at] = record;
    return true;
}

usec_t primary_changes_next_time(const struct primary_changes *list, usec_t wall)
{
    const usec_t last = list->n > 0 ? list->of[list->n - 1].began : 0;
    return wall > last ? wall : last + 1;
}

struct primary_change primary_changes_conclude(const struct primary_changes *list, int i,
                                               const struct primary_now *now)
{
    BUG_ON(i < 0 || i >= list->n);
    struct primary_change c = list->of[i];
    const bool is_last = i == list->n - 1;
    const char *after = is_last ? now->name : list->of[i + 1].from;
    c.state = strcmp(after, c.from) != 0 ? CHANGE_DONE : CHANGE_ABORTED;
    c.revision = 0;
    c.took = now->wall > c.began ? now->wall - c.began : 0;
    if (c.state == CHANGE_DONE) {
        (void)str_copy(c.to, sizeof(c.to), after);
        c.timeline = is_last ? now->timeline : 0;
    }
    (void)str_copy(c.reason, sizeof(c.reason),
                   "the tanist that ran it was stopped, or lost the lead, before the end");
    return c;
}

/* ---- text ---- */

enum { NUMBERS = 10 };

/* Tabs separate the numbers and the three texts. */
static void add_text_field(struct strbuf *b, const char *text)
{
    strbuf_addc(b, '\t');
    for (; *text; text++)
        strbuf_addc(b, str_is_space(*text) ? ' ' : *text);
}

void primary_change_encode(const struct primary_change *c, char out[PRIMARY_CHANGE_TEXT_MAX])
{
    const uint64_t numbers[NUMBERS] = {(uint64_t)c->began, c->revision,          c->kind,
                                       c->state,           c->timeline,          (uint64_t)c->held,
                                       (uint64_t)c->took,  (uint64_t)c->loss.at, c->loss.from,
                                       c->loss.to};
    struct strbuf b;
    strbuf_init(&b, out, PRIMARY_CHANGE_TEXT_MAX);
    for (int i = 0; i < NUMBERS; i++)
        strbuf_addf(&b, "%s%" PRIu64, i ? "\t" : "", numbers[i]);
    add_text_field(&b, c->from);
    add_text_field(&b, c->to);
    add_text_field(&b, c->reason);
}

static struct slice next_field(struct slice *line)
{
    const char *tab = line->n ? memchr(line->p, '\t', line->n) : NULL;
    const struct slice field = {line->p, tab ? (size_t)(tab - line->p) : line->n};
    const size_t used = field.n + (tab != NULL);
    *line = (struct slice){line->p + used, line->n - used};
    return field;
}

bool primary_change_decode(struct slice line, struct primary_change *out)
{
    uint64_t n[NUMBERS];
    for (int i = 0; i < NUMBERS; i++)
        if (!slice_to_u64(next_field(&line), &n[i]) || n[i] > INT64_MAX / 2)
            return false;
    if (!n[2] || n[2] >= CHANGE_KIND_NR || !n[3] || n[3] >= CHANGE_STATE_NR || n[8] > n[9])
        return false;
    *out = (struct primary_change){.began = (usec_t)n[0],
                                   .revision = n[1],
                                   .kind = (enum primary_change_kind)n[2],
                                   .state = (enum primary_change_state)n[3],
                                   .timeline = (uint32_t)n[4],
                                   .held = (usec_t)n[5],
                                   .took = (usec_t)n[6],
                                   .loss = {.at = (usec_t)n[7], .from = n[8], .to = n[9]}};
    return slice_copy(out->from, sizeof(out->from), next_field(&line)) &&
           slice_copy(out->to, sizeof(out->to), next_field(&line)) &&
           slice_copy(out->reason, sizeof(out->reason), next_field(&line));
}

const char *primary_change_kind_name(enum primary_change_kind kind)
{
    static const char *const names[CHANGE_KIND_NR] = {[CHANGE_SWITCHOVER] = "switchover",
                                                      [CHANGE_FAILOVER] = "failover",
                                                      [CHANGE_SEEN] = "promotion"};
    BUG_ON(kind < CHANGE_SWITCHOVER || kind >= CHANGE_KIND_NR);
    return names[kind];
}

const char *primary_change_state_name(enum primary_change_state state)
{
    static const char *const names[CHANGE_STATE_NR] = {[CHANGE_PREPARING] = "preparing",
                                                       [CHANGE_RUNNING] = "running",
                                                       [CHANGE_DONE] = "done",
                                                       [CHANGE_ABORTED] = "aborted"};
    BUG_ON(state < CHANGE_PREPARING || state >= CHANGE_STATE_NR);
    return names[state];
}
