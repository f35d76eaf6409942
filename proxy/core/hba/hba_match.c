/* Matches a login against the rules, and a system user against a map, as src/backend/libpq/hba.c of PostgreSQL does. */
#include "hba.h"

#include "replication/base/bug.h"
#include "hba_set.h"

/* The answer for a list is the highest answer of its items. */
enum answer { ANSWER_NO, ANSWER_UNDECIDED, ANSWER_NEEDS_ROLES, ANSWER_YES };

struct matching {
    const struct hba_login *login;
    struct hba_regex_memory memory;
    const char *why_undecided;
};

static enum answer answer_of(bool yes)
{
    return yes ? ANSWER_YES : ANSWER_NO;
}

static enum answer answer_undecided(struct matching *m, const char *why)
{
    m->why_undecided = why;
    return ANSWER_UNDECIDED;
}

static enum answer match_member(const struct hba_login *login, const char *role)
{
    if (!login->roles)
        return ANSWER_NEEDS_ROLES;
    for (int i = 0; i < login->roles->n; i++)
        if (strcmp(login->roles->names[i], role) == 0)
            return ANSWER_YES;
    return ANSWER_NO;
}

static enum answer answer_of_regex(struct matching *m, int rc)
{
    if (rc < 0)
        return answer_undecided(m, "the regular expression gives no clear result for this name "
                                   "within the limit of steps; simplify it");
    return answer_of(rc > 0);
}

static enum answer match_kind(struct matching *m, const struct hba_name *name, const char *value)
{
    switch (name->kind) {
    case HBA_NAME_LITERAL:
        return answer_of(strcmp(name->text, value) == 0);
    case HBA_NAME_ALL:
        return ANSWER_YES;
    case HBA_NAME_SAMEUSER:
        return answer_of(strcmp(m->login->user, value) == 0);
    case HBA_NAME_SAMEROLE:
        return match_member(m->login, value);
    case HBA_NAME_REPLICATION:
        return ANSWER_NO;
    case HBA_NAME_GROUP:
        return match_member(m->login, name->text + 1);
    case HBA_NAME_REGEX:
        return answer_of_regex(m, hba_regex_test(name->regex, value, &m->memory));
    case HBA_NAME_UNKNOWN:
        return ANSWER_UNDECIDED;
    }
    BUG("unknown kind of name");
}

/* A value of NULL is the database of a physical replication connection, which only the keyword matches. */
static enum answer match_name(struct matching *m, const struct hba_name *name, const char *value)
{
    const enum answer a =
        value ? match_kind(m, name, value) : answer_of(name->kind == HBA_NAME_REPLICATION);
    if (!name->maybe_literal || a == ANSWER_NEEDS_ROLES ||
        a == answer_of(value && strcmp(name->text, value) == 0))
        return a;
    return answer_undecided(m, "a database or role is named like a keyword of this line, and the "
                               "server's view hides quotes; rename it, or use auth_hba_file");
}

static enum answer match_names(struct matching *m, const struct hba_names *names, const char *value)
{
    enum answer best = ANSWER_NO;
    for (int i = 0; i < names->n && best != ANSWER_YES; i++) {
        const enum answer a = match_name(m, &names->all[i], value);
        best = a > best ? a : best;
    }
    return best;
}

static bool interface_has(const struct hba_interface *i, const struct hba_address *a, bool network)
{
    const size_t n = a->family == HBA_IPV4 ? 4 : 16;
    if (i->address.family != a->family)
        return false;
    for (size_t k = 0; k < n; k++)
        if ((i->address.bytes[k] ^ a->bytes[k]) & (network ? i->mask.bytes[k] : 0xff))
            return false;
    return true;
}

/* Of a server on another host, only one address is known. Its network is that of an interface of this host which contains it. */
static bool is_beside_server(const struct hba_entry *entry, const struct hba_login *login)
{
    if (interface_has(&(struct hba_interface){.address = entry->server}, &login->address, false))
        return true;
    for (int i = 0; entry->hosts == HBA_HOSTS_SAMENET && i < login->n_interfaces; i++)
        if (interface_has(&login->interfaces[i], &login->address, true) &&
            interface_has(&login->interfaces[i], &entry->server, true))
            return true;
    return false;
}

static enum answer match_hosts(struct matching *m, const struct hba_entry *entry)
{
    const struct hba_login *login = m->login;
    const enum hba_hosts hosts = entry->hosts;
    if (hosts == HBA_HOSTS_ANY)
        return ANSWER_YES;
    if (hosts == HBA_HOSTS_LOOPBACK)
        return answer_of(hba_address_is_loopback(&login->address));
    if (!login->interfaces)
        return answer_undecided(m, "the network interfaces for samehost and samenet are not "
                                   "known; write the addresses");
    if (entry->of_other_host && !hba_address_is_loopback(&login->address)) {
        const bool beside = is_beside_server(entry, login);
        if (beside || entry->rule.method != HBA_REJECT)
            return answer_of(beside);
    }
    for (int i = 0; i < login->n_interfaces; i++)
        if (interface_has(&login->interfaces[i], &login->address, hosts == HBA_HOSTS_SAMENET))
            return ANSWER_YES;
    return ANSWER_NO;
}

/* An undecided part may still be overruled by the roles, so they are asked for first. */
static enum answer answer_all(enum answer a, enum answer b)
{
    const enum answer lowest = a < b ? a : b;
    const bool needs_roles = a == ANSWER_NEEDS_ROLES || b == ANSWER_NEEDS_ROLES;
    return lowest == ANSWER_UNDECIDED && needs_roles ? ANSWER_NEEDS_ROLES : lowest;
}

static enum answer match_entry(struct matching *m, const struct hba_entry *entry)
{
    const char *database = m->login->physical_replication ? NULL : m->login->database;
    enum answer a = match_hosts(m, entry);
    if (a != ANSWER_NO)
        a = answer_all(a, match_names(m, &entry->databases, database));
    if (a != ANSWER_NO)
        a = answer_all(a, match_names(m, &entry->users, m->login->user));
    return a;
}

/* Completes the result for a line whose answer is not ANSWER_NO. */
static void set_outcome(struct hba_result *r, const struct matching *m, enum answer a,
                        const char *unsupported)
{
    if (a == ANSWER_NEEDS_ROLES) {
        r->outcome = HBA_NEEDS_ROLES;
    } else if (a == ANSWER_YES && !unsupported) {
        r->outcome = HBA_MATCH;
    } else {
        r->outcome = HBA_UNSUPPORTED;
        r->reason = unsupported ? unsupported : m->why_undecided;
        BUG_ON(!r->reason);
    }
}

static struct hba_result match_set(const struct hba *h, const struct hba_login *login)
{
    BUG_ON(!login->user);
    BUG_ON(!login->database && !login->physical_replication);
    struct matching m = {.login = login};
    struct hba_result r = {.outcome = HBA_NO_MATCH};
    struct hba_index_key key;
    hba_index_key_init(&key, login);
    for (int first = 0; first < h->n_entries && !r.rule; first += HBA_INDEX_RULES) {
        uint64_t candidates = hba_index_candidates(&h->indexes[first / HBA_INDEX_RULES], &key);
        for (; candidates && !r.rule; candidates &= candidates - 1) {
            const struct hba_entry *entry = &h->entries[first + __builtin_ctzll(candidates)];
            const struct hba_rule *rule = &entry->rule;
            const enum answer a = match_entry(&m, entry);
            if (a == ANSWER_NO)
                continue;
            r = (struct hba_result){.file = rule->file, .line = rule->line, .rule = rule};
            set_outcome(&r, &m, a, rule->unsupported);
        }
    }
    hba_regex_memory_fini(&m.memory);
    return r;
}

bool hba_result_admits(const struct hba_result *r)
{
    return r->outcome == HBA_MATCH && r->rule->method != HBA_REJECT;
}

/* Returns true if whoever satisfies rule a also satisfies b. */
static bool implies(const struct hba_rule *a, const struct hba_rule *b)
{
    const bool by_scram =
        a->method == HBA_SCRAM && (b->method == HBA_MD5 || b->method == HBA_PASSWORD);
    const bool checks_name = b->method == HBA_PEER || b->clientcert == HBA_CLIENTCERT_VERIFY_FULL;
    const bool same_name = a->clientname_dn == b->clientname_dn &&
                           (a->map && b->map ? strcmp(a->map, b->map) == 0 : a->map == b->map);
    return (a->method == b->method || b->method == HBA_TRUST || by_scram) &&
           a->clientcert >= b->clientcert && (a->needs_crl || !b->needs_crl) &&
           (same_name || !checks_name);
}

struct hba_result hba_match(const struct hba *h, const struct hba_login *login)
{
    struct hba_result own = match_set(h, login);
    if (!h->other || !hba_result_admits(&own))
        return own;
    const struct hba_result other = match_set(h->other, login);
    if (!hba_result_admits(&other) || implies(other.rule, own.rule))
        return other;
    if (!implies(own.rule, other.rule)) {
        own.outcome = HBA_UNSUPPORTED;
        own.reason = "the line's method was changed after the last reload; run SELECT "
                     "pg_reload_conf() on the primary";
    }
    return own;
}

/* A search for a database tries this many names at most. */
enum { DATABASES_TRIED_MAX = 256 };

struct database_search {
    const struct hba *rules;
    struct hba_login login;
    struct hba_result best;
    int tried;
};

static bool needs_only_password(const struct hba_result *r)
{
    return hba_result_admits(r) && r->rule->clientcert == HBA_CLIENTCERT_OFF &&
           r->rule->method != HBA_SERVER;
}

static bool search_goes_on(const struct database_search *s)
{
    return s->tried < DATABASES_TRIED_MAX && s->best.outcome != HBA_NEEDS_ROLES &&
           !needs_only_password(&s->best);
}

/* Returns a database that the item matches, or NULL if none can be named. */
static const char *example_of(const struct hba_name *name, const char *user)
{
    if (name->kind == HBA_NAME_SAMEUSER || name->kind == HBA_NAME_SAMEROLE)
        return user;
    return name->kind == HBA_NAME_LITERAL ? name->text
           : name->kind == HBA_NAME_ALL   ? "postgres"
                                          : NULL;
}

static void try_databases(struct database_search *s, const struct hba_names *names)
{
    for (int i = 0; i < names->n && search_goes_on(s); i++) {
        s->login.database = example_of(&names->all[i], s->login.user);
        if (!s->login.database)
            continue;
        const struct hba_result r = hba_match(s->rules, &s->login);
        s->tried++;
        if (r.outcome == HBA_NEEDS_ROLES || needs_only_password(&r) ||
            (hba_result_admits(&r) && !hba_result_admits(&s->best)))
            s->best = r;
    }
}

struct hba_result hba_match_any_database(const struct hba *h, const struct hba_login *login)
{
    BUG_ON(login->physical_replication);
    struct database_search s = {.rules = h, .login = *login, .best = hba_match(h, login)};
    struct matching m = {.login = login};
    for (int i = 0; i < h->n_entries && search_goes_on(&s); i++) {
        const struct hba_entry *entry = &h->entries[i];
        const struct hba_interface network = {entry->network, entry->mask};
        const bool has_address =
            entry->network.family == HBA_UNIX || interface_has(&network, &login->address, true);
        if (has_address && entry->rule.method != HBA_REJECT &&
            match_names(&m, &entry->users, login->user) != ANSWER_NO)
            try_databases(&s, &entry->databases);
    }
    hba_regex_memory_fini(&m.memory);
    return s.best;
}

/* The user must be the mapped name with the captured text in place of its \1. The result is never a keyword. */
static enum answer match_substitution(struct matching *m, const struct hba_map_entry *entry,
                                      const char *system_user)
{
    struct slice group;
    const int rc = hba_regex_capture(entry->system_user.regex, system_user, &m->memory, &group);
    if (rc == ERR_NOTFOUND)
        return answer_undecided(m, "the regular expression captured nothing for \\1; put "
                                   "parentheses around the user's name");
    if (rc <= 0)
        return answer_of_regex(m, rc);
    const char *user = m->login->user;
    const size_t before = (size_t)(entry->backreference - entry->user.text);
    return answer_of(strncmp(user, entry->user.text, before) == 0 &&
                     strncmp(user + before, group.p, group.n) == 0 &&
                     strcmp(user + before + group.n, entry->backreference + 2) == 0);
}

static enum answer match_mapping(struct matching *m, const struct hba_map_entry *entry,
                                 const char *system_user)
{
    if (entry->backreference && entry->system_user.kind == HBA_NAME_REGEX)
        return match_substitution(m, entry, system_user);
    const enum answer a = match_name(m, &entry->system_user, system_user);
    if (a == ANSWER_NO || entry->backreference)
        return a;
    return answer_all(a, match_name(m, &entry->user, m->login->user));
}

static struct hba_result map_in_set(const struct hba *h, const char *map, const char *system_user,
                                    const struct hba_login *login)
{
    BUG_ON(!system_user);
    BUG_ON(!login->user);
    struct matching m = {.login = login};
    struct hba_result r = {.outcome = HBA_NO_MATCH};
    if (!map) {
        r.outcome = strcmp(system_user, login->user) == 0 ? HBA_MATCH : HBA_NO_MATCH;
        return r;
    }
    for (int i = 0; i < h->n_maps; i++) {
        const struct hba_map_entry *entry = &h->maps[i];
        if (entry->map && strcmp(entry->map, map) != 0)
            continue;
        const enum answer a = match_mapping(&m, entry, system_user);
        if (a == ANSWER_NO)
            continue;
        r = (struct hba_result){.file = entry->mapping.file, .line = entry->mapping.line};
        set_outcome(&r, &m, a, entry->mapping.unsupported);
        break;
    }
    hba_regex_memory_fini(&m.memory);
    return r;
}

struct hba_result hba_map_user(const struct hba *h, const char *map, const char *system_user,
                               const struct hba_login *login)
{
    const struct hba_result r = map_in_set(h, map, system_user, login);
    return h->other && r.outcome == HBA_MATCH ? map_in_set(h->other, map, system_user, login) : r;
}
