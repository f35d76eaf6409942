#include "weak.h"

#include <string.h>

bool weak_is(const struct weak_look *l)
{
    if (l->text == COMMIT_RAISED || l->text >= COMMIT_MAYBE)
        return l->text != COMMIT_RAISED;
    if (l->session != COMMIT_KEPT)
        return l->session != COMMIT_RAISED;
    return l->initial >= COMMIT_MAYBE;
}

static bool next_part(const char **at, char end, struct slice *out)
{
    const char *stop = strchr(*at, end);
    out->p = *at;
    out->n = stop ? (size_t)(stop - *at) : strlen(*at);
    *at += out->n + (stop != NULL);
    return stop != NULL;
}

/* Lines of role, database and value, between tabs. Of both counts more than of the role, that more than of the database. */
enum classify_commit weak_default(const char *defaults, const char *user, const char *dbname)
{
    enum classify_commit found = COMMIT_KEPT;
    int rank = -1;
    while (*defaults) {
        struct slice line, role, db;
        const bool whole = next_part(&defaults, '\n', &line);
        const char *at = line.p;
        if (!whole) /* cut: what is missing may be about anybody */
            return rank == 3 ? found : COMMIT_MAYBE;
        next_part(&at, '\t', &role);
        next_part(&at, '\t', &db);
        const struct slice value = {at, (size_t)(line.p + line.n - at)};
        const int now = (role.n ? 2 : 0) + (db.n ? 1 : 0);
        if ((role.n && !slice_eq(role, user)) || (db.n && !slice_eq(db, dbname)) || now < rank)
            continue;
        rank = now;
        found = classify_commit_value(value);
    }
    return found;
}
