#include "init_links.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/networks.h"
#include "init_rule.h"

/* Why the links to one server cannot be verified. */
enum link_obstacle {
    LINK_CLEAR = 0,
    LINK_FOREIGN,
    LINK_UNMANAGED,
    LINK_RULES,
    LINK_HIDDEN,
    LINK_NR
};

/* clang-format off */
static const char *const obstacles[LINK_NR] = {
    [LINK_FOREIGN] = "has a certificate that clients may verify, so init keeps it. If it has "
        "that host's name, name its authority with --ca FILE",
    [LINK_UNMANAGED] = "belongs to another program, so init gives it no certificate. Give it one "
        "with that host's name, and name its authority with --ca FILE",
    [LINK_RULES] = "has rules in pg_hba.conf that would admit other logins if all used TLS. "
        "Turn ssl on, and let no login depend on a hostnossl line",
    [LINK_HIDDEN] = "cannot read the folder of tanist.conf, where the authority's certificate "
        "belongs. Let its owner enter that folder",
};
/* clang-format on */

static bool crosses_hosts(const struct init_facts *f)
{
    const struct init_host *h = f->hosts;
    return f->n_hosts > 1 || !(f->sql_only ? init_facts_is_loopback(h->address) : h->machine.here);
}

/* TLS wakes the hostssl rules of a server that has none, and takes logins from the hostnossl rules. */
static bool rules_forbid_tls(const struct init_host *h)
{
    const char *list = init_host_text(h, INIT_TEXT_RULES);
    for (struct init_rule r; init_rule_next(&list, &r);) {
        const bool plain = !init_rule_carries(&r, true) && init_rule_carries(&r, false);
        if (h->server.ssl ? plain && init_rule_method(&r) != INIT_METHOD_REJECT
                          : plain || slice_eq(r.type, "hostssl"))
            return true;
    }
    return false;
}

static bool lacks_certificate(const struct init_host *h)
{
    return init_facts_lists("none outdated", h->machine.tls);
}

static enum link_obstacle obstacle_at(const struct init_facts *f, const struct init_host *h)
{
    const struct init_host *ruler = init_facts_in_cluster(f, h) ? h : init_facts_primary(f);
    BUG_ON(!ruler);
    if (!lacks_certificate(h) && !init_facts_lists("issued signed", h->machine.tls))
        return LINK_FOREIGN;
    if (lacks_certificate(h) && !init_facts_owns_machines(f))
        return LINK_UNMANAGED;
    if (f->links == INIT_LINKS_OPEN && rules_forbid_tls(ruler))
        return LINK_RULES;
    return h->machine.hides_folder ? LINK_HIDDEN : LINK_CLEAR;
}

/* A repair changes no link that works. */
static bool may_begin_to_verify(const struct init_facts *f)
{
    return f->links == INIT_LINKS_OPEN && !f->sql_only && crosses_hosts(f) &&
           (f->command == INIT_SET_UP || f->command == INIT_ADD);
}

bool init_links_verified(const struct init_facts *f)
{
    if (!may_begin_to_verify(f))
        return f->links == INIT_LINKS_VERIFIED;
    for (int i = 0; i < f->n_servers; i++)
        if (obstacle_at(f, &f->hosts[i]) != LINK_CLEAR)
            return false;
    return true;
}

/* A copy gets a certificate even where nothing verifies it yet, or it might show the primary's. */
bool init_links_issues(const struct init_facts *f, const struct init_host *h)
{
    if (!init_facts_owns_machines(f) || !lacks_certificate(h) ||
        f->links == INIT_LINKS_OWN_VERIFIED)
        return false;
    if (!init_facts_in_cluster(f, h) && init_facts_primary(f)->server.ssl)
        return true;
    /* A replica may verify even Debian's certificate, and its stream would stay as it is. */
    for (int i = 0; i < f->n_servers && !init_links_verified(f); i++)
        if (f->hosts[i].machine.has_own_roots)
            return false;
    return (f->links == INIT_LINKS_VERIFIED || may_begin_to_verify(f)) &&
           obstacle_at(f, h) == LINK_CLEAR;
}

bool init_links_use_authority(const struct init_facts *f)
{
    for (int i = 0; i < f->n_servers; i++)
        if (init_links_issues(f, &f->hosts[i]) ||
            (f->links == INIT_LINKS_OPEN && strcmp(f->hosts[i].machine.tls, "issued") == 0))
            return true;
    return !f->sql_only && init_links_verified(f);
}

void init_links_refusal(const struct init_facts *f, const struct init_host *h, struct strbuf *why)
{
    if (f->sql_only || (h->listed && init_facts_in_cluster(f, h)))
        return;
    if (f->links == INIT_LINKS_OWN_VERIFIED && !init_facts_lists("issued signed", h->machine.tls))
        strbuf_addf(
            why,
            "the server on %s lacks a certificate%s from an authority of %s. Give it its own, at "
            "the paths of the primary's or by its postgresql.conf",
            h->host, f->any_name ? "" : " with that name", f->roots);
    else if (f->links == INIT_LINKS_VERIFIED && obstacle_at(f, h) != LINK_CLEAR)
        strbuf_addf(why, "the links of this cluster are verified, but the server on %s %s", h->host,
                    obstacles[obstacle_at(f, h)]);
}

void init_links_explain(const struct init_facts *f, struct strbuf *b)
{
    const size_t before = b->n;
    if (f->links != INIT_LINKS_OPEN || !crosses_hosts(f) || init_links_verified(f))
        return;
    if (f->sql_only) {
        if (!slice_starts(slice_of(f->sslmode), "verify"))
            strbuf_adds(b, "Warning: the links to the servers are not verified. To verify them, "
                           "give monitor sslmode=verify-full and sslrootcert. A new file takes "
                           "them from the connection string.\n");
        return;
    }
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++)
        if (obstacle_at(f, h) != LINK_CLEAR)
            strbuf_addf(b, "Warning: the links to %s stay unverified. The server on %s %s.\n",
                        h->node, h->host, obstacles[obstacle_at(f, h)]);
    if (b->n > before && f->n_servers > 1)
        strbuf_adds(b, "So do those to the other servers, because one sslmode holds for all.\n");
}

/* ---- ssh ---- */

static void add_addresses(const char *list, struct strbuf *b)
{
    char address[INIT_NAME_MAX];
    for (const char *p = list + strspn(list, " "); *p; p += strspn(p, " ")) {
        const struct slice word = {p, strcspn(p, " ")};
        if (slice_copy(address, sizeof address, word) && networks_contain(address, word))
            strbuf_addf(b, "%s%s", b->n ? " " : "", address);
        p += word.n;
    }
}

/* A host may reach another from any of its addresses. The servers log in to each other in a major
 * upgrade. */
void init_links_ssh_sources(const struct init_facts *f, struct strbuf *b)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        if (h->fate == INIT_FATE_LEAVES)
            continue;
        add_addresses(h->address, b);
        add_addresses(h->machine.addresses, b);
        if (!init_facts_departs_here(f))
            add_addresses(h->source, b);
    }
}
