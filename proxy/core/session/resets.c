#include "resets.h"

#include <string.h>

#include "replication/base/bug.h"
#include "login_defaults.h"
#include "settings.h"

/* A start-up packet has 10000 bytes, and names the user and the database too. */
enum { LOGIN_BYTES_MAX = 9500 };

enum mark {
    /* The last change is a reset; the last one that outlasts the transaction is. */
    MARK_CURRENT = 1,
    MARK_LASTING = 2,
    MARK_DOUBTFUL = 4,
    /* There was a reset, which a rollback of later changes would uncover. */
    MARK_EVER = 8,
    MARK_EMPTIED = 16
};

/* settings_outcome decides about tanist.*. */
static bool is_tracked_as(const char *entry, struct slice name)
{
    return strchr(entry, '.') && !settings_has_prefix(slice_of(entry)) &&
           (name.n == 0 || slice_ieq(name, entry));
}

bool resets_concern(const struct params *base, struct slice name)
{
    BUG_ON(!base);
    uint32_t at = 0;
    for (const char *n, *v; params_next(base, &at, &n, &v);)
        if (is_tracked_as(n, name))
            return true;
    return false;
}

static unsigned doubted(unsigned marks)
{
    return (marks & (MARK_EVER | MARK_EMPTIED)) | (marks & MARK_EVER ? MARK_DOUBTFUL : 0U);
}

static unsigned marks_after(unsigned marks, const struct setting_step *step)
{
    const unsigned reach = step->local ? MARK_CURRENT : MARK_CURRENT | MARK_LASTING;
    if (step->action == SETTING_RESETS)
        return marks | MARK_EVER | (step->certain ? reach : MARK_DOUBTFUL);
    marks |= step->action == SETTING_MAY_EMPTY ? MARK_EMPTIED : 0U;
    return step->certain ? marks & ~reach : doubted(marks);
}

void resets_note(struct resets *r, const struct params *base, const struct setting_step *step)
{
    BUG_ON(base->n > PARAMS_MAX);
    const char *n, *v;
    for (uint32_t at = 0, i = 0; params_next(base, &at, &n, &v); i++)
        if (is_tracked_as(n, step->name))
            r->marks[i] = (uint8_t)marks_after(r->marks[i], step);
}

void resets_doubt(struct resets *r)
{
    for (size_t i = 0; i < PARAMS_MAX; i++)
        r->marks[i] = (uint8_t)doubted(r->marks[i]);
}

void resets_forget(struct resets *r)
{
    for (size_t i = 0; i < PARAMS_MAX; i++)
        r->marks[i] &= MARK_EMPTIED;
}

const struct params *resets_select(struct resets *r, const struct params *base,
                                   const struct params *before, bool ended)
{
    BUG_ON(base->n > PARAMS_MAX);
    const char *n, *v;
    params_copy(&r->selected, base);
    for (uint32_t at = 0, i = 0; params_next(base, &at, &n, &v); i++) {
        const unsigned marks = r->marks[i];
        if (!is_tracked_as(n, slice_of(NULL)) || (marks & (ended ? MARK_LASTING : MARK_CURRENT)))
            continue;
        const char *had = params_get(before, n);
        if (!(marks & MARK_DOUBTFUL) || (marks & MARK_EMPTIED) || (had && !*had))
            params_remove(&r->selected, n);
    }
    return &r->selected;
}

/* Most drivers send these with the server's own values, and then share backends with all others. */
static bool is_usual(const struct params *record, const char *name, const char *value)
{
    static const char *const names[] = {"client_encoding", "datestyle",
                                        "standard_conforming_strings"};
    const char *usual = slice_ieq_any(slice_of(name), names, ARRAY_LEN(names))
                            ? login_defaults_value(record, name)
                            : NULL;
    return usual && strcmp(usual, value) == 0;
}

static bool needs_login(const struct params *base, const char *name)
{
    /* The right to a role depends on the session user, which is not set at a login. */
    if (strcmp(name, "role") == 0 || strcmp(name, "session_authorization") == 0)
        return !params_get(base, "session_authorization");
    /* Programs put their process id into application_name, so each would need its own backends. */
    return !login_defaults_omit(name) && strcmp(name, "application_name") != 0;
}

void resets_select_for_login(const struct params *base, const struct params *record,
                             struct params *out)
{
    BUG_ON(!base || base == out);
    bool has_protocol_option = false;
    uint32_t at = 0;
    params_copy(out, base);
    for (const char *n, *v; params_next(base, &at, &n, &v);) {
        has_protocol_option |= slice_starts(slice_of(n), "_pq_.");
        if (!needs_login(base, n) || is_usual(record, n, v))
            params_remove(out, n);
    }
    if (has_protocol_option || out->len > LOGIN_BYTES_MAX)
        params_init(out);
}
