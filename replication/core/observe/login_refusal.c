#include "login_refusal.h"

#include <string.h>

#include "replication/base/attrs.h"

/* A directory that is moved away for a moment, or a storage that hesitates, is no failure. */
static const usec_t DOWN_AFTER = 4 * USEC_PER_SEC;
enum { DOWN_ROUNDS = 3 };

static bool is_path_char(char c)
{
    return str_is_alnum(c) || c == '/' || c == '_';
}

/* Translations keep a path as it is, and the server names its files relative to the data
 * directory. */
static bool names_data_file(struct slice text)
{
    static const char *const folders[] = {"base/", "global/", "pg_tblspc/"};
    for (size_t at = 0; at < text.n; at++) {
        const struct slice rest = {text.p + at, text.n - at};
        if (at > 0 && is_path_char(text.p[at - 1]))
            continue;
        for (size_t i = 0; i < ARRAY_LEN(folders); i++) {
            const size_t n = strlen(folders[i]);
            if (rest.n > n && slice_starts(rest, folders[i]) &&
                (str_is_digit(rest.p[n]) || rest.p[n] == 'p'))
                return true;
        }
    }
    return false;
}

/* InitPostgres() reports a missing directory as 3D000 like a dropped database, a missing
 * PG_VERSION as 22023, and EACCES as 42501 like a missing privilege. Only the path tells them
 * apart. The first row whose prefix fits applies. */
static const struct {
    const char *prefix;
    enum login_result with_path, without_path;
} states[] = {
    {"XX001", LOGIN_DAMAGE, LOGIN_DAMAGE},    {"XX002", LOGIN_DAMAGE, LOGIN_DAMAGE},
    {"XX", LOGIN_DAMAGE, LOGIN_FAULT},        {"58", LOGIN_DAMAGE, LOGIN_FAULT},
    {"3D000", LOGIN_DAMAGE, LOGIN_DENIED},    {"42501", LOGIN_DAMAGE, LOGIN_DENIED},
    {"42809", LOGIN_DAMAGE, LOGIN_UNDECIDED}, {"22023", LOGIN_DAMAGE, LOGIN_UNDECIDED},
    {"28", LOGIN_DENIED, LOGIN_DENIED},       {"55000", LOGIN_DENIED, LOGIN_DENIED},
};

static enum login_result result_of_state(const char *sqlstate, bool with_path)
{
    for (size_t i = 0; i < ARRAY_LEN(states); i++)
        if (slice_starts(slice_of(sqlstate), states[i].prefix))
            return with_path ? states[i].with_path : states[i].without_path;
    return LOGIN_UNDECIDED;
}

enum login_result login_refusal_classify(const char *sqlstate, struct slice text)
{
    return result_of_state(sqlstate, names_data_file(text));
}

bool login_refusal_possible(const char *sqlstate)
{
    return result_of_state(sqlstate, true) == LOGIN_DAMAGE;
}

/* Logins to one database do not speak for those that the monitoring role may not use, and a fault
 * may come from that role's own settings. In both cases clients must have been refused, too. */
static enum login_scope scope_of(const int *results, bool clients_refused)
{
    const int damaged = results[LOGIN_DAMAGE], failed = damaged + results[LOGIN_FAULT];
    if (failed == 0 || (damaged == 0 && !clients_refused))
        return REFUSES_NONE;
    if (results[LOGIN_ACCEPTED] > 0 || results[LOGIN_UNDECIDED] > 0)
        return REFUSES_SOME;
    return damaged > 1 || clients_refused ? REFUSES_ALL : REFUSES_SOME;
}

void login_refusal_take(struct login_refusal *r, const struct login_round *round, usec_t now)
{
    const int *results = round->results;
    const bool failed = results[LOGIN_DAMAGE] + results[LOGIN_FAULT] > 0;
    r->clients_refused = failed && (r->clients_refused || round->clients_refused);
    r->scope = scope_of(results, r->clients_refused);
    if (r->scope != REFUSES_ALL || results[LOGIN_FAULT] > 0)
        r->damaged_rounds = 0;
    else if (r->damaged_rounds == 0)
        *r = (struct login_refusal){.scope = r->scope,
                                    .clients_refused = r->clients_refused,
                                    .damaged_rounds = 1,
                                    .damaged_since = now};
    else if (r->damaged_rounds < DOWN_ROUNDS)
        r->damaged_rounds++;
    r->down = r->damaged_rounds == DOWN_ROUNDS && now - r->damaged_since >= DOWN_AFTER;
}
