#include "init_hba.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/networks.h"
#include "init_rule.h"
#include "init_settings.h"

enum { NETWORK_MAX = INIT_NAME_MAX + 4, PROBES_MAX = 20 };

/* The rules of one server, and those by which tanist judges its clients. */
struct hba_view {
    const struct init_facts *facts;
    const char *rules, *client_rules;
    /* tanist's connections to this server use TLS. */
    bool tls;
    /* A new rule for all databases and roles, without its network. */
    struct init_rule model;
    /* The addresses that log in as the role tanist. Those of the tanists come first. */
    char networks[2 * INIT_HOSTS_MAX][NETWORK_MAX];
    int n_networks, n_tanists;
};

static struct slice as_network(const char *address, char out[NETWORK_MAX])
{
    const char *mask = strchr(address, '/') ? "" : strchr(address, ':') ? "/128" : "/32";
    (void)snprintf(out, NETWORK_MAX, "%s%s", address, mask);
    return slice_of(out);
}

static bool is_own_network(const struct hba_view *v, struct slice network)
{
    for (int i = 0; i < v->n_networks; i++)
        if (slice_eq(network, v->networks[i]))
            return true;
    return false;
}

static void add_network(struct hba_view *v, const char *address)
{
    char network[NETWORK_MAX];
    if (is_own_network(v, as_network(address, network)))
        return;
    BUG_ON(v->n_networks == ARRAY_LEN(v->networks));
    (void)str_copy(v->networks[v->n_networks++], NETWORK_MAX, network);
}

static bool demands_tls(const char *rules)
{
    for (struct init_rule r; init_rule_next(&rules, &r);)
        if (slice_eq(r.type, init_rule_method(&r) == INIT_METHOD_REJECT ? "hostnossl" : "hostssl"))
            return true;
    return false;
}

static struct hba_view view_rules(const struct init_facts *f, const struct init_host *of)
{
    const struct init_host *primary = init_facts_primary(f);
    BUG_ON(!primary);
    struct hba_view v = {.facts = f,
                         .rules = init_host_text(of, INIT_TEXT_RULES),
                         .client_rules = init_host_text(primary, INIT_TEXT_RULES),
                         .tls = (init_facts_in_cluster(f, of) ? of : primary)->server.ssl};
    /* The method md5 uses SCRAM for each role that has such a password. */
    v.model = (struct init_rule){
        .type = slice_of(v.tls && demands_tls(v.client_rules) ? "hostssl" : "host"),
        .databases = slice_of("all"),
        .users = slice_of("all"),
        .method = slice_of(primary->server.md5_passwords ? "md5" : "scram-sha-256"),
        .options = slice_of("")};
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->runs_tanist && h->fate != INIT_FATE_LEAVES)
            add_network(&v, h->address);
    for (int i = 0; i < f->n_servers; i++)
        add_network(&v, f->hosts[i].source);
    v.n_tanists = v.n_networks;
    for (int i = 0; i < f->n_servers && f->n_servers > 1 && init_facts_owns_machines(f); i++)
        add_network(&v, f->hosts[i].address);
    return v;
}

/* ---- The rules that admit clients ---- */

static bool is_local(const struct init_rule *r)
{
    return slice_eq(r->network, "127.0.0.1/32") || slice_eq(r->network, "::1/128") ||
           slice_eq(r->network, "localhost") || slice_eq(r->network, "samehost");
}

/* Returns true if an earlier rule takes every login of r, which must be one of `rules`. */
static bool is_hidden(const char *rules, const struct init_rule *r)
{
    for (struct init_rule e; init_rule_next(&rules, &e) && e.type.p != r->type.p;)
        if (init_rule_covers(&e, r) && init_rule_contains(&e, r->network) &&
            init_rule_carries(&e, true) >= init_rule_carries(r, true) &&
            init_rule_carries(&e, false) >= init_rule_carries(r, false))
            return true;
    return false;
}

static bool next_admitting(const struct hba_view *v, const char **list, struct init_rule *r)
{
    const bool ssl = init_facts_primary(v->facts)->server.ssl;
    while (init_rule_next(list, r))
        if (init_rule_method(r) != INIT_METHOD_REJECT && !slice_eq(r->databases, "replication") &&
            !slice_eq(r->users, "tanist") && (ssl || !slice_eq(r->type, "hostssl")) &&
            !is_hidden(v->client_rules, r))
            return true;
    return false;
}

/* Returns the rule that tanist needs at that address for the clients of r. For a local client that
 * the primary trusts, tanist asks for the password. */
static struct init_rule copy_for(const struct hba_view *v, const struct init_rule *r,
                                 const char *network)
{
    const enum init_method method = init_rule_method(r);
    struct init_rule copy = *r;
    copy.type = v->model.type;
    copy.network = slice_of(network);
    if (method == INIT_METHOD_STORED || (method == INIT_METHOD_TRUST && is_local(r)))
        copy.method = v->model.method;
    return copy;
}

/* ---- The fate of a wanted rule ---- */

enum hba_verdict { HBA_HOLDS = 1, HBA_MISSING, HBA_BLOCKED };

/* Returns true if tanist can pass r with what a client of `wanted` gives it. */
static bool passes(const struct init_rule *r, const struct init_rule *wanted)
{
    const enum init_method method = init_rule_method(r);
    return method == INIT_METHOD_TRUST ||
           (method == init_rule_method(wanted) && method != INIT_METHOD_OTHER);
}

/* Finds the first rule that takes all logins of `wanted`. Without one, *first is zeroed. */
static enum hba_verdict judge_wanted(const struct hba_view *v, const struct init_rule *wanted,
                                     struct init_rule *first)
{
    const enum init_method method = init_rule_method(wanted);
    /* A copy of a trusting rule would admit every local user of those hosts. */
    const bool may_add = method == INIT_METHOD_STORED || method == INIT_METHOD_EXTERNAL;
    for (const char *list = v->rules; init_rule_next(&list, first);) {
        if (!init_rule_carries(first, v->tls) || !init_rule_covers(first, wanted) ||
            !init_rule_contains(first, wanted->network))
            continue;
        if (passes(first, wanted))
            return HBA_HOLDS;
        return may_add && first->line && init_rule_method(first) == INIT_METHOD_REJECT
                   ? HBA_MISSING
                   : HBA_BLOCKED;
    }
    *first = (struct init_rule){0};
    return may_add ? HBA_MISSING : HBA_BLOCKED;
}

static void add_if_missing(const struct hba_view *v, struct init_rule wanted, struct strbuf *b)
{
    struct init_rule r;
    if (judge_wanted(v, &wanted, &r) != HBA_MISSING)
        return;
    wanted.line = r.line;
    for (const char *added = b->p; init_rule_next(&added, &r);)
        if (r.line == wanted.line && init_rule_covers(&r, &wanted) &&
            init_rule_contains(&r, wanted.network))
            return;
    init_rule_append(&wanted, b);
}

/* ---- New rules ---- */

/* The role's rule goes before all others, unless it is there and nothing stands in its way. */
static void add_role_rule(const struct hba_view *v, const char *network, struct strbuf *b)
{
    struct init_rule wanted = v->model, r;
    wanted.databases = slice_of("all,replication");
    wanted.users = slice_of("tanist");
    wanted.network = slice_of(network);
    for (const char *list = v->rules; init_rule_next(&list, &r);) {
        const bool contains = init_rule_contains(&r, wanted.network);
        if (!init_rule_carries(&r, v->tls) || !init_rule_overlaps(&r, &wanted) ||
            !(contains || init_rule_is_by_name(&r)))
            continue;
        if (!passes(&r, &wanted))
            break;
        if (contains && init_rule_covers(&r, &wanted))
            return;
    }
    const char *list = v->rules;
    wanted.line = init_rule_next(&list, &r) && r.line ? r.line : 1;
    init_rule_append(&wanted, b);
}

/* Returns true if the operator has decided already who may log in from the network of --clients. */
static bool has_client_rules(const struct hba_view *v)
{
    const char *list = v->client_rules, *clients = v->facts->clients;
    for (struct init_rule r; next_admitting(v, &list, &r);)
        if (!is_local(&r) && !is_own_network(v, r.network) &&
            (init_rule_is_by_name(&r) || init_rule_contains(&r, slice_of(clients)) ||
             networks_contain(clients, r.network)))
            return true;
    return false;
}

static bool has_external_method(const char *rules)
{
    for (struct init_rule r; init_rule_next(&rules, &r);)
        if (init_rule_method(&r) == INIT_METHOD_EXTERNAL)
            return true;
    return false;
}

static void add_copies(const struct hba_view *v, const struct init_rule *r, struct strbuf *b)
{
    for (int i = 0; i < v->n_tanists; i++)
        add_if_missing(v, copy_for(v, r, v->networks[i]), b);
}

static void add_all_copies(const struct hba_view *v, bool of_local_rules, struct strbuf *b)
{
    const char *list = v->client_rules;
    for (struct init_rule r; next_admitting(v, &list, &r);)
        if (is_local(&r) == of_local_rules)
            add_copies(v, &r, b);
}

void init_hba_missing(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    const struct hba_view v = view_rules(f, h);
    char network[NETWORK_MAX];
    BUG_ON(b->n > 0);
    for (int i = 0; i < v.n_networks; i++)
        add_role_rule(&v, v.networks[i], b);
    /* The widest rules go first, and make most copies needless. But they would hide a copy that has
     * another method. */
    if (has_external_method(v.client_rules))
        add_all_copies(&v, false, b);
    if (*f->clients && !has_client_rules(&v)) {
        struct init_rule clients = v.model;
        clients.network = as_network(f->clients, network);
        add_if_missing(&v, clients, b);
        add_copies(&v, &clients, b);
    }
    add_all_copies(&v, true, b);
    add_all_copies(&v, false, b);
}

/* ---- Plain words ---- */

static void add_names(struct slice names, const char *noun, struct strbuf *b)
{
    if (slice_eq(names, "all"))
        strbuf_addf(b, "every %s", noun);
    else
        strbuf_addf(b, "the %s %.*s", noun, (int)names.n, names.p);
}

/* Describes r, and takes the rules from the list that differ from it only in the address. */
static void explain_new_rule(const struct hba_view *v, const struct init_rule *r, const char **list,
                             struct strbuf *b)
{
    const bool own = is_own_network(v, r->network);
    struct init_rule next;
    strbuf_adds(b, "Warning: pg_hba.conf will let ");
    add_names(r->users, "role", b);
    strbuf_adds(b, slice_eq(r->users, "all") ? ", superusers too, log in to " : " log in to ");
    add_names(r->databases, "database", b);
    strbuf_addf(b, " from %.*s", (int)r->network.n, r->network.p);
    for (const char *p = *list; own && init_rule_next(&p, &next); *list = p) {
        if (!init_rule_covers(r, &next) || !init_rule_covers(&next, r))
            break;
        strbuf_addf(b, ", %.*s", (int)next.network.n, next.network.p);
    }
    strbuf_addf(b, ", with its password and %s TLS. %s\n",
                slice_eq(r->type, "hostssl") ? "only with" : "also without",
                own ? "tanist logs in from there for the clients that the rules admit."
                    : "To admit fewer, write your own rules for that network first.");
}

static void explain_new_rules(const struct hba_view *v, const struct init_host *h, struct strbuf *b)
{
    const char *list = init_host_text(h, INIT_TEXT_NEW_RULES);
    for (struct init_rule r; init_rule_next(&list, &r);) {
        char text[INIT_HOSTS_MAX * NETWORK_MAX];
        struct strbuf one;
        strbuf_init(&one, text, sizeof text);
        if (!slice_eq(r.users, "tanist"))
            explain_new_rule(v, &r, &list, &one);
        if (!strstr(b->p, text))
            strbuf_addf(b, "%s%s", text, one.truncated ? "\n" : "");
    }
}

/* Finds a rule that stops tanist at that address, but not the clients of r themselves. */
static bool find_obstacle(const struct hba_view *v, const struct init_rule *r, const char *network,
                          struct init_rule *e)
{
    const struct init_rule wanted = copy_for(v, r, network);
    struct init_rule first;
    const enum hba_verdict verdict = judge_wanted(v, &wanted, &first);
    for (const char *list = v->rules; init_rule_next(&list, e);) {
        const bool refuses_md5 = slice_eq(e->method, "scram-sha-256") &&
                                 slice_eq(r->method, "md5") && slice_eq(wanted.method, "md5");
        if (e->type.p == first.type.p)
            return verdict == HBA_BLOCKED || refuses_md5;
        if (!passes(e, &wanted) && init_rule_carries(e, v->tls) && init_rule_overlaps(e, r) &&
            !slice_eq(e->users, "tanist") && init_rule_contains(e, wanted.network) &&
            !(e->type.p < r->type.p && init_rule_contains(e, r->network)))
            return true;
    }
    *e = *r;
    return verdict == HBA_BLOCKED;
}

static void explain_obstacle(const struct hba_view *v, const struct init_rule *r, struct strbuf *b)
{
    struct init_rule obstacle = *r;
    bool found = slice_eq(r->type, "hostgssenc") ||
                 (init_rule_is_by_name(r) && !is_local(r) && !slice_eq(r->network, "samenet"));
    for (int i = 0; i < v->n_tanists && !found; i++)
        found = find_obstacle(v, r, v->networks[i], &obstacle);
    if (!found)
        return;
    strbuf_adds(b, "Warning: clients of \"");
    init_rule_format(r, b);
    strbuf_adds(b, "\" may be refused through tanist, ");
    if (obstacle.type.p == r->type.p) {
        strbuf_adds(b, "which cannot pass such a login on by itself");
    } else {
        strbuf_adds(b, "whose own login for them meets \"");
        init_rule_format(&obstacle, b);
        strbuf_addc(b, '"');
    }
    strbuf_adds(b, ". See doc/authentication.md before you move them.\n");
}

/* ---- Rules that listen_addresses has kept from having an effect ---- */

/* Returns true if the command lets the server of h, or a tanist in front of it, listen everywhere. */
static bool listens_everywhere(const struct init_facts *f, const struct init_host *h)
{
    if (init_facts_owns_machines(f) && !h->admits && !init_settings_listens_at(h, h->address))
        return true;
    return h == init_facts_primary(f) &&
           (f->file == INIT_FILE_NONE ? !init_settings_keeps_loopback(f)
                                      : init_settings_opens_listener(f));
}

/* Returns true if the host has an address at which its server does not listen. Unless r is NULL, the
 * address must lie in that rule's network. */
static bool is_deaf(const struct init_host *h, const struct init_rule *r)
{
    char address[INIT_NAME_MAX];
    for (const char *p = h->machine.addresses; *p; p += strspn(p, " ")) {
        const struct slice word = {p, strcspn(p, " ")};
        if (slice_copy(address, sizeof address, word) && !init_settings_listens_at(h, address) &&
            (!r || init_rule_contains(r, word) || slice_eq(r->network, "samenet")))
            return true;
        p += word.n;
    }
    return false;
}

static bool admits_strangers(const struct hba_view *v, const struct init_rule *r)
{
    return init_rule_method(r) != INIT_METHOD_REJECT && (v->tls || !slice_eq(r->type, "hostssl")) &&
           !is_local(r) && !networks_contain("127.0.0.0/8", r->network) &&
           !is_own_network(v, r->network) && !networks_contain(v->facts->clients, r->network) &&
           !is_hidden(v->rules, r);
}

void init_hba_refusal(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    if (!init_facts_in_cluster(f, h) || !h->server.running || !listens_everywhere(f, h))
        return;
    const struct hba_view v = view_rules(f, h);
    const char *list = v.rules;
    for (struct init_rule r; init_rule_next(&list, &r);) {
        if (!admits_strangers(&v, &r) || !(init_settings_is_local(h) || is_deaf(h, &r)))
            continue;
        strbuf_addf(why,
                    "the server on %s listens only on '%s', which alone keeps out clients of \"",
                    h->host, h->server.listen_addresses);
        init_rule_format(&r, why);
        strbuf_adds(why, "\". They would get in at every address. Remove that line of pg_hba.conf, "
                         "narrow it to the network of --clients, or set listen_addresses = '*' "
                         "yourself\n");
    }
}

void init_hba_explain(const struct init_facts *f, struct strbuf *b)
{
    const struct init_host *primary = init_facts_primary(f);
    const struct hba_view v = view_rules(f, primary);
    const char *list = v.client_rules;
    bool remote = *f->clients;
    for (int i = 0; i < f->n_servers; i++)
        if (init_facts_in_cluster(f, &f->hosts[i]))
            explain_new_rules(&v, &f->hosts[i], b);
    for (struct init_rule r; next_admitting(&v, &list, &r);) {
        explain_obstacle(&v, &r, b);
        if (is_local(&r) || is_own_network(&v, r.network))
            continue;
        remote = true;
        if (!listens_everywhere(f, primary) || !is_deaf(primary, NULL) ||
            networks_contain("127.0.0.0/8", r.network))
            continue;
        strbuf_addf(b, "Warning: the server listens only on %s, but clients of \"",
                    primary->server.listen_addresses);
        init_rule_format(&r, b);
        strbuf_adds(b, "\" will get in at every address of the hosts.\n");
    }
    if (*f->clients && has_client_rules(&v))
        strbuf_addf(b, "pg_hba.conf has rules for %s already, so --clients adds none.\n",
                    f->clients);
    else if (f->file == INIT_FILE_NONE && init_settings_keeps_loopback(f))
        strbuf_adds(b,
                    "The server listens only on the loopback, so tanist does too. To admit other "
                    "machines, name their network with --clients.\n");
    else if (!remote && f->file == INIT_FILE_NONE)
        strbuf_adds(b, "pg_hba.conf admits no client of another machine. To admit some, add a "
                       "rule, or name their network with --clients.\n");
}

/* A trusted login goes on, and fails for a role that does not exist. */
static bool may_be_trusted(const char *rules, const struct init_rule *login)
{
    for (struct init_rule r; init_rule_next(&rules, &r);)
        if (init_rule_method(&r) == INIT_METHOD_TRUST && init_rule_overlaps(&r, login) &&
            (init_rule_is_by_name(&r) || init_rule_contains(&r, login->network)))
            return true;
    return false;
}

void init_hba_probes(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    const struct hba_view v = view_rules(f, h);
    const char *list = v.client_rules;
    int n = 0;
    for (struct init_rule r; n < PROBES_MAX && next_admitting(&v, &list, &r);) {
        struct init_rule login = copy_for(&v, &r, h->source), first;
        if (!init_rule_sample(&login) || judge_wanted(&v, &login, &first) != HBA_HOLDS ||
            init_rule_method(&first) != INIT_METHOD_STORED || may_be_trusted(v.rules, &login))
            continue;
        strbuf_addf(b, "user=%.*s dbname=%.*s\n", (int)login.users.n, login.users.p,
                    (int)login.databases.n, login.databases.p);
        n++;
    }
}
