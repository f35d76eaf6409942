#include "node_address.h"

#include <string.h>

#include "replication/base/log.h"
#include "replication/base/str.h"

static const usec_t LOOKUP_INTERVAL = USEC_PER_SEC;
static const usec_t CHECK_INTERVAL = 2 * USEC_PER_SEC;
static const usec_t CHECK_INTERVAL_MIN = 250 * USEC_PER_MS;

/* ---- addresses ---- */

static bool is_numeric(const char *host)
{
    struct sockaddr_in a4;
    struct sockaddr_in6 a6;
    return uv_ip4_addr(host, 0, &a4) == 0 || uv_ip6_addr(host, 0, &a6) == 0;
}

static bool has_name(const struct node_address *a)
{
    return !a->observed.is_socket && !is_numeric(a->observed.host) && !a->conf->found_at[0];
}

static const char *in_use(const struct node_address *a)
{
    return a->observed.addrs[0];
}

static bool is_listed(const struct node_address *a, const char *addr)
{
    for (int i = 0; i < a->listed.n; i++)
        if (strcmp(a->listed.addrs[i], addr) == 0)
            return true;
    return a->observed.is_socket;
}

/* Appends addr if it is new to the target and fewer than max are there. */
static void target_add(struct probe_target *t, const char *addr, int max)
{
    for (int i = 0; i < t->n_addrs; i++)
        if (strcmp(t->addrs[i], addr) == 0)
            return;
    if (addr[0] && t->n_addrs < max)
        str_copy(t->addrs[t->n_addrs++], PROBE_ADDR_LEN, addr);
}

/* Orders the addresses for a probe that has to connect. An address in use that is no longer listed comes last, so that a wrong
 * answer of the name server does not make a running node look down. */
static void order_addresses(struct node_address *a)
{
    struct probe_target *t = a->probes;
    const bool listed = is_listed(a, in_use(a));
    t->n_addrs = t->at = 0;
    if (is_listed(a, a->chosen))
        target_add(t, a->chosen, PROBE_ADDRS_MAX);
    if (listed)
        target_add(t, in_use(a), PROBE_ADDRS_MAX);
    for (int i = 0; i < a->listed.n; i++)
        target_add(t, a->listed.addrs[i], listed ? PROBE_ADDRS_MAX : PROBE_ADDRS_MAX - 1);
    target_add(t, in_use(a), PROBE_ADDRS_MAX);
    if (listed)
        a->unlisted_since = 0;
    else if (!a->unlisted_since)
        a->unlisted_since = clock_now(a->clock);
}

static void use_address(struct node_address *a, const char *addr)
{
    a->observed.n_addrs = 0;
    target_add(&a->observed, addr, 1);
}

static struct address_node node_facts(const struct node_address *a)
{
    return (struct address_node){
        .answers = a->answers,
        .replica = a->replica,
        .listed = !a->unlisted_since,
        .unlisted_for = a->unlisted_since ? clock_now(a->clock) - a->unlisted_since : 0,
    };
}

static struct address_found found_facts(const struct node_address *a,
                                        const struct pgconn_peer *peer)
{
    return (struct address_found){.same_address = strcmp(peer->addr, in_use(a)) == 0,
                                  .same_server = peer->server == a->observed.server,
                                  .replica = peer->in_recovery};
}

/* ---- checks ---- */

static void check_connect(struct node_address *a)
{
    const struct pgconn_target to = probe_place(&a->check.candidates, a->conf->name);
    if (to.addr[0] || a->observed.is_socket)
        pgcontrol_connect(&a->control, &to, a->check_timeout);
}

static void check_end(struct node_address *a)
{
    const struct node_address_check *k = &a->check;
    const struct address_node node = node_facts(a);
    if (k->rank == 0 || !address_moves(&node, &k->found))
        return;
    if (k->found.same_address)
        LOG_AT(LOG_NOTICE, "node.moved",
               LOG_KV({"cluster", a->conf->cluster}, {"node", a->conf->name}, {"from", in_use(a)},
                      {"to", in_use(a)}),
               "another server answers at the address of %s", a->conf->name);
    str_copy(a->chosen, sizeof(a->chosen), k->found_at);
    order_addresses(a);
    a->events.on_move(a->events.arg);
}

static void on_check_attempt(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct node_address *a = arg;
    struct node_address_check *k = &a->check;
    const struct address_node node = node_facts(a);
    (void)e;
    if (fail == PGCONN_OK) {
        const struct address_found found = found_facts(a, &a->control.peer);
        if (address_rank(&node, &found) > k->rank) {
            k->rank = address_rank(&node, &found);
            k->found = found;
            str_copy(k->found_at, sizeof(k->found_at), a->control.peer.addr);
        }
    }
    pgcontrol_close(&a->control);
    const bool has_next = k->candidates.at + 1 < k->candidates.n_addrs;
    const bool repeats = fail == PGCONN_OK && --k->attempts_left > 0;
    if ((k->rank > 0 && k->found.same_server) || !(has_next || repeats)) {
        check_end(a);
        return;
    }
    k->candidates.at += has_next;
    check_connect(a);
}

static void on_check_connected(void *arg)
{
    on_check_attempt(arg, NULL, PGCONN_OK);
}

/* A working address that is still listed is checked for another server behind it. Otherwise the other addresses are tried. */
static void check_start(struct node_address *a)
{
    struct node_address_check *k = &a->check;
    const struct address_node node = node_facts(a);
    const bool same_address = node.answers && node.listed;
    *k = (struct node_address_check){.candidates = a->observed,
                                     .attempts_left = same_address ? address_attempts(&node) : 1,
                                     .started_at = clock_now(a->clock)};
    k->candidates.server = 0;
    if (!same_address) {
        k->candidates.n_addrs = 0;
        for (int i = 0; i < a->listed.n; i++)
            if (strcmp(a->listed.addrs[i], in_use(a)) != 0)
                target_add(&k->candidates, a->listed.addrs[i], PROBE_ADDRS_MAX);
    }
    if (same_address || k->candidates.n_addrs > 0)
        check_connect(a);
}

static void check_if_wanted(struct node_address *a)
{
    const struct node_address_check *k = &a->check;
    if (k->wanted && a->control.state == PGCONTROL_CLOSED &&
        clock_now(a->clock) - k->started_at >= CHECK_INTERVAL_MIN)
        check_start(a);
}

void node_address_suspect(struct node_address *a)
{
    a->check.wanted = true;
    check_if_wanted(a);
}

/* ---- lookups ---- */

/* A failed lookup changes nothing: the last addresses stay. */
static void on_answer(void *arg, const struct resolver_answer *answer)
{
    struct node_address *a = arg;
    if (answer->error && !a->lookup_failed && a->listed.n > 0)
        LOG_AT(LOG_WARNING, "node.unresolved",
               LOG_KV({"cluster", a->conf->cluster}, {"node", a->conf->name}),
               "cannot resolve host name \"%s\", keeping address %s: %s", a->observed.host,
               in_use(a), answer->error);
    a->lookup_failed = answer->error != NULL;
    if (!answer->error) {
        a->listed = *answer;
        if (!in_use(a)[0] || (!a->observed.server && !is_listed(a, in_use(a))))
            use_address(a, answer->addrs[0]);
        /* A probe that is connecting keeps its place in an unchanged list. */
        const struct probe_target before = *a->probes;
        order_addresses(a);
        if (before.n_addrs == a->probes->n_addrs &&
            memcmp(before.addrs, a->probes->addrs, sizeof(before.addrs)) == 0)
            a->probes->at = before.at;
    }
    if (a->unlisted_since)
        node_address_suspect(a);
    a->events.on_lookup(a->events.arg, answer->error);
}

void node_address_lookup(struct node_address *a)
{
    if (resolver_busy(&a->resolver))
        return;
    a->lookup_started_at = clock_now(a->clock);
    resolver_start(&a->resolver, a->observed.host);
}

void node_address_tick(struct node_address *a, usec_t timeout, bool periodic)
{
    const usec_t now = clock_now(a->clock);
    a->check_timeout = timeout;
    if (has_name(a) && now - a->lookup_started_at >= LOOKUP_INTERVAL)
        node_address_lookup(a);
    if (periodic && a->answers && !a->replica && now - a->check.started_at >= CHECK_INTERVAL)
        a->check.wanted = true;
    check_if_wanted(a);
}

/* ---- probes ---- */

bool node_address_observed(struct node_address *a, const struct pgconn_peer *peer, bool replica)
{
    const struct address_node node = node_facts(a);
    const struct address_found found = found_facts(a, peer);
    if (a->observed.server && !address_accepts(&node, &found))
        return false;
    if (a->observed.server && !found.same_address)
        LOG_AT(LOG_NOTICE, "node.moved",
               LOG_KV({"cluster", a->conf->cluster}, {"node", a->conf->name}, {"from", in_use(a)},
                      {"to", peer->addr}),
               "%s has moved from %s to %s (%s)", a->conf->name, in_use(a), peer->addr,
               found.same_server ? "the same server" : "another server");
    /* A check compares with the node as it was when the check began. */
    if (!found.same_address || !found.same_server)
        pgcontrol_close(&a->control);
    use_address(a, peer->addr);
    a->observed.server = peer->server;
    a->answers = true;
    a->replica = replica;
    a->chosen[0] = '\0';
    order_addresses(a);
    return true;
}

void node_address_missed(struct node_address *a)
{
    a->answers = false;
    order_addresses(a);
    node_address_suspect(a);
}

/* ---- life ---- */

void node_address_init(struct node_address *a, uv_loop_t *loop, const struct clock *clock,
                       struct probe_target *probes, const struct node_address_events *events)
{
    static const struct pgcontrol_kind kind = {.on_connected = on_check_connected,
                                               .on_failed = on_check_attempt};
    *a = (struct node_address){.control = {.kind = &kind, .loop = loop, .clock = clock, .arg = a},
                               .clock = clock,
                               .events = *events,
                               .probes = probes,
                               .check = {.started_at = clock_now(clock)},
                               .check_timeout = USEC_PER_SEC};
    resolver_init(&a->resolver, loop, on_answer, a);
}

void node_address_configure(struct node_address *a, const struct node_conf *conf,
                            const char *monitor)
{
    const int64_t server = a->observed.server;
    struct probe_target *t = a->probes;
    resolver_cancel(&a->resolver);
    pgcontrol_close(&a->control);
    *t = (struct probe_target){.port = (uint16_t)conf->port, .is_socket = conf->host[0] == '/'};
    str_copy(t->conninfo, sizeof(t->conninfo), monitor);
    str_copy(t->host, sizeof(t->host), conf->host);
    a->conf = conf;
    a->observed = *t;
    a->observed.server = server;
    a->chosen[0] = '\0';
    a->listed.n = 0;
    /* A found node keeps the host name for TLS and the password file. */
    const char *fixed = conf->found_at[0]        ? conf->found_at
                        : is_numeric(conf->host) ? conf->host
                                                 : NULL;
    if (fixed) {
        str_copy(a->listed.addrs[a->listed.n++], RESOLVER_ADDR_LEN, fixed);
        use_address(a, fixed);
    }
    order_addresses(a);
}

static void on_resolver_closed(void *arg)
{
    const struct node_address *a = arg;
    a->events.on_closed(a->events.arg);
}

void node_address_close(struct node_address *a)
{
    pgcontrol_close(&a->control);
    resolver_close(&a->resolver, on_resolver_closed);
}
