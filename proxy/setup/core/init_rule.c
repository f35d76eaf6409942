#include "init_rule.h"

#include <string.h>

#include "replication/base/networks.h"

#define PART(s) (int)(s).n, (s).p

static struct slice take_field(const char **p)
{
    const struct slice field = {*p, strcspn(*p, "\t\n")};
    *p += field.n + (field.p[field.n] == '\t');
    return field;
}

bool init_rule_next(const char **list, struct init_rule *r)
{
    uint64_t line = 0;
    if (!**list)
        return false;
    r->line = slice_to_u64(take_field(list), &line) ? (unsigned)line : 0;
    r->type = take_field(list);
    r->databases = take_field(list);
    r->users = take_field(list);
    r->network = take_field(list);
    r->method = take_field(list);
    r->options = (struct slice){*list, strcspn(*list, "\n")};
    *list += r->options.n + (r->options.p[r->options.n] == '\n');
    return true;
}

void init_rule_append(const struct init_rule *r, struct strbuf *list)
{
    strbuf_addf(list, "%u\t%.*s\t%.*s\t%.*s\t%.*s\t%.*s\t%.*s\n", r->line, PART(r->type),
                PART(r->databases), PART(r->users), PART(r->network), PART(r->method),
                PART(r->options));
}

void init_rule_format(const struct init_rule *r, struct strbuf *b)
{
    strbuf_addf(b, "%.*s %.*s %.*s %.*s %.*s", PART(r->type), PART(r->databases), PART(r->users),
                PART(r->network), PART(r->method));
}

enum init_method init_rule_method(const struct init_rule *r)
{
    static const char *const stored[] = {"scram-sha-256", "md5", "password"};
    static const char *const external[] = {"ldap", "pam", "radius", "bsd"};
    if (slice_eq(r->method, "reject"))
        return INIT_METHOD_REJECT;
    if (slice_eq(r->method, "trust"))
        return INIT_METHOD_TRUST;
    if (slice_eq_any(r->method, stored, ARRAY_LEN(stored)))
        return INIT_METHOD_STORED;
    return slice_eq_any(r->method, external, ARRAY_LEN(external)) ? INIT_METHOD_EXTERNAL
                                                                  : INIT_METHOD_OTHER;
}

bool init_rule_carries(const struct init_rule *r, bool tls)
{
    return !slice_eq(r->type, "hostgssenc") && !slice_eq(r->type, tls ? "hostnossl" : "hostssl");
}

/* ---- Addresses ---- */

static bool is_ipv6(struct slice network)
{
    return memchr(network.p, ':', network.n) != NULL;
}

bool init_rule_contains(const struct init_rule *r, struct slice network)
{
    char outer[64];
    /* For PostgreSQL, ::/0 contains no address of IPv4. */
    return slice_eq(r->network, "all") ||
           (is_ipv6(r->network) == is_ipv6(network) &&
            slice_copy(outer, sizeof outer, r->network) && networks_contain(outer, network));
}

bool init_rule_is_by_name(const struct init_rule *r)
{
    return !init_rule_contains(r, r->network);
}

/* ---- Databases and roles ---- */

static struct slice take_name(struct slice *list)
{
    struct slice name = {list->p, 0};
    for (bool quoted = false; name.n < list->n && (quoted || name.p[name.n] != ','); name.n++)
        quoted ^= name.p[name.n] == '"';
    const size_t used = name.n + (name.n < list->n);
    *list = (struct slice){list->p + used, list->n - used};
    return name;
}

static bool has_name(struct slice list, struct slice wanted)
{
    while (list.n) {
        const struct slice name = take_name(&list);
        if (slice_same(name, wanted))
            return true;
        if (slice_eq(name, "all") && !slice_eq(wanted, "replication"))
            return true;
    }
    return false;
}

/* A group, a regular expression or a keyword may stand for any name. */
static bool is_pattern(struct slice name)
{
    static const char *const keywords[] = {"all", "sameuser", "samerole", "samegroup"};
    return slice_starts(name, "+") || slice_starts(name, "\"/") ||
           slice_eq_any(name, keywords, ARRAY_LEN(keywords));
}

static bool has_all_names(struct slice list, struct slice inner)
{
    while (inner.n)
        if (!has_name(list, take_name(&inner)))
            return false;
    return true;
}

static bool may_have_a_name(struct slice list, struct slice other)
{
    while (other.n) {
        const struct slice name = take_name(&other);
        if (has_name(list, name) || (is_pattern(name) && !slice_eq(list, "replication")))
            return true;
    }
    return false;
}

static bool may_share_a_name(struct slice a, struct slice b)
{
    return may_have_a_name(a, b) || may_have_a_name(b, a);
}

bool init_rule_covers(const struct init_rule *r, const struct init_rule *inner)
{
    return has_all_names(r->databases, inner->databases) && has_all_names(r->users, inner->users);
}

bool init_rule_overlaps(const struct init_rule *a, const struct init_rule *b)
{
    return may_share_a_name(a->databases, b->databases) && may_share_a_name(a->users, b->users);
}

/* PostgreSQL chooses the rule before it looks whether the role and the database exist. */
static bool sample_name(struct slice *list)
{
    const struct slice name = take_name(list);
    *list = slice_eq(name, "all") ? slice_of("tanist_probe") : name;
    return !is_pattern(*list) && !slice_starts(name, "\"") && !slice_eq(name, "replication");
}

bool init_rule_sample(struct init_rule *r)
{
    return sample_name(&r->databases) && sample_name(&r->users);
}
