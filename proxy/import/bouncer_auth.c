/* Who may log in. pgbouncer knows the users of auth_file, and those of PostgreSQL only where
 * auth_user is set. tanist knows the users of PostgreSQL unless auth_query is empty. */
#include "bouncer.h"

#include <string.h>
#include <strings.h>

#include "replication/base/str.h"
#include "draft.h"

/* For which databases pgbouncer looks users up in PostgreSQL. */
enum lookup { LOOKUP_NONE = 1, LOOKUP_SOME, LOOKUP_ALL };

static enum lookup find_lookup(const struct bouncer *b)
{
    char user[BOUNCER_TEXT_MAX];
    int n = 0;
    if (*pairs_value(&b->settings, "auth_user"))
        return LOOKUP_ALL;
    for (int i = 0; i < b->databases.n; i++)
        n += bouncer_option(&b->databases.all[i], "auth_user", user);
    return n == 0 ? LOOKUP_NONE : n < b->databases.n ? LOOKUP_SOME : LOOKUP_ALL;
}

static const struct source_line *line_of(const struct bouncer *b, const char *name)
{
    const struct pair *p = pairs_find(&b->settings, name);
    return p ? p->at : NULL;
}

static void take_auth_file(struct bouncer *b)
{
    const struct pair *file = pairs_find(&b->settings, "auth_file");
    if (file)
        access_set_file(b->d, "auth", "auth_file", file->value, file->at);
}

/* Says where the passwords come from. */
static void take_lookup(struct bouncer *b)
{
    char user[BOUNCER_TEXT_MAX];
    const enum lookup lookup = find_lookup(b);
    const char *query = pairs_value(&b->settings, "auth_query");
    if (lookup == LOOKUP_NONE && *pairs_value(&b->settings, "auth_file")) {
        draft_comment(b->d, "auth",
                      "As in pgbouncer without auth_user, only the users in auth_file may log in. "
                      "Remove auth_query to admit the roles of PostgreSQL, too.");
        (void)draft_set(b->d, "auth", "auth_query", "", NULL);
        return;
    }
    (void)draft_set(b->d, "auth", "auth_query", *query ? query : ACCESS_AUTH_QUERY,
                    line_of(b, "auth_query"));
    if (*query && !*pairs_value(&b->settings, "auth_dbname"))
        draft_note(b->d, line_of(b, "auth_query"), false,
                   "pgbouncer runs this query in the client's database. tanist runs it in the "
                   "database that `monitor` names: make sure that it works there.");
    if (lookup == LOOKUP_NONE)
        draft_restrict(b->d, line_of(b, "auth_type"),
                       "Without auth_file and auth_user pgbouncer knows no users. tanist admits "
                       "the roles of PostgreSQL with their passwords.");
    for (int i = 0; lookup == LOOKUP_SOME && i < b->databases.n; i++)
        if (bouncer_option(&b->databases.all[i], "auth_user", user)) {
            draft_restrict(b->d, b->databases.all[i].at,
                           "Databases without auth_user are only for the users in auth_file. "
                           "tanist looks roles up for all databases alike: use REVOKE CONNECT, or "
                           "set auth_query = '' in section [auth].");
            return;
        }
}

/* Returns tanist's method for auth_type trust or any, or NULL if none admits as few clients. */
static const char *method_without_password(struct bouncer *b)
{
    const struct source_line *at = line_of(b, "auth_type");
    const enum lookup lookup = find_lookup(b);
    const char *why = "there is no auth_file, and with trust tanist would admit every role";
    if (!*pairs_value(&b->settings, "listen_addr")) {
        why = "tanist has a TCP port, which no file permissions protect";
    } else if (pairs_is(&b->settings, "auth_type", "any")) {
        draft_note(b->d, at, false,
                   "method = trust is the nearest: no client is asked for a password. Prefer "
                   "scram-sha-256.");
        return "trust";
    } else if (*pairs_value(&b->settings, "auth_file")) {
        if (lookup != LOOKUP_NONE)
            draft_note(b->d, at, false,
                       "method = trust-listed does not use auth_query. Add the users that it "
                       "found to auth_file.");
        return "trust-listed";
    }
    draft_note(b->d, at, false, "Clients are asked for a password: %s.", why);
    return NULL;
}

/* Returns tanist's method for an auth_type that is not trust or any. */
static const char *method_with_password(struct bouncer *b)
{
    const struct source_line *at = line_of(b, "auth_type");
    const char *type = pairs_value(&b->settings, "auth_type");
    if (strcasecmp(type, "md5") == 0)
        return "md5";
    if (strcasecmp(type, "plain") == 0)
        return "password";
    if (strcasecmp(type, "cert") == 0) {
        (void)draft_set(b->d, "listen main", "tls", "verify-full", at);
        draft_note(b->d, at, false,
                   "Clients need their certificate and their password. For the certificate alone, "
                   "set auth_hba_file to a file with the line: hostssl all all all cert");
    } else if (strcasecmp(type, "pam") == 0 || strcasecmp(type, "ldap") == 0) {
        bouncer_note_server_method(b->d, at, type);
        return "server";
    } else if (*type && strcasecmp(type, "scram-sha-256") != 0 && strcasecmp(type, "hba") != 0) {
        draft_refuse(b->d, at, "pgbouncer has no auth_type \"%.40s\"", type);
    }
    return "scram-sha-256";
}

void bouncer_take_auth(struct bouncer *b)
{
    const struct pair *hba = pairs_find(&b->settings, "auth_hba_file");
    const bool trusts =
        pairs_is(&b->settings, "auth_type", "trust") || pairs_is(&b->settings, "auth_type", "any");
    const char *method = trusts ? method_without_password(b) : method_with_password(b);
    (void)draft_set(b->d, "auth", "method", method ? method : "scram-sha-256", NULL);
    take_auth_file(b);
    if (!trusts || !method)
        take_lookup(b);
    if (pairs_is(&b->settings, "auth_type", "hba"))
        bouncer_take_hba(b);
    else if (hba && *hba->value)
        draft_note(b->d, hba->at, false,
                   "pgbouncer uses these rules only with auth_type = hba, so they are left out. To "
                   "apply them, set auth_hba_file in section [auth].");
}
