#include "routing_rules.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "replication/base/networks.h"
#include "replication/conf/repl_conf_discover.h"

enum { LABEL_MAX = RULE_NAME_MAX + 8, AUTO = 1 };

/* -- groups ---------------------------------------------------------------------------------------------------------- */

static int find_group(const struct config *c, struct slice name)
{
    for (int i = 0; i < c->n_groups; i++)
        if (slice_eq(name, c->groups[i]))
            return i;
    return -1;
}

static void add_node_groups(struct config *c, int node, struct conf_diags *diags)
{
    const char *list = c->repl.nodes[node].group;
    char label[LABEL_MAX];
    snprintf(label, sizeof label, "node %s", c->repl.nodes[node].name);
    for (struct slice name; rules_next_item(&list, &name);) {
        int at = find_group(c, name);
        if (slice_eq(name, "primary") || name.n >= CONF_NAME_MAX) {
            conf_diag_add(diags, false, label, "group",
                          "\"%.*s\" is reserved or too long; choose another name", (int)name.n,
                          name.p);
            return;
        }
        if (at < 0 && c->n_groups == RULE_GROUPS_MAX) {
            conf_diag_add(diags, false, label, "group", "makes more than %d groups",
                          RULE_GROUPS_MAX);
            return;
        }
        if (at < 0) {
            at = c->n_groups++;
            snprintf(c->groups[at], CONF_NAME_MAX, "%.*s", (int)name.n, name.p);
        }
        c->node_groups[node] |= UINT32_C(1) << at;
    }
    if (!c->node_groups[node])
        c->node_groups[node] = UINT32_C(1) << RULE_GROUP_DEFAULT;
}

void routing_rules_group_nodes(const struct config *c, const struct topology *t,
                               uint64_t out[RULE_GROUPS_MAX])
{
    memset(out, 0, RULE_GROUPS_MAX * sizeof *out);
    if (c->n_groups == 1)
        out[RULE_GROUP_DEFAULT] = UINT64_MAX;
    for (int node = 0; t && node < t->n_nodes; node++) {
        const int i = repl_conf_section_of(&c->repl, t->nodes[node].name);
        for (int g = 0; i >= 0 && g < c->n_groups; g++)
            out[g] |= (uint64_t)(c->node_groups[i] >> g & 1) << node;
    }
}

static void check_unused_nodes(const struct config *c, struct conf_diags *diags)
{
    uint32_t used = UINT32_C(1) << RULE_GROUP_DEFAULT;
    for (int i = 0; i < c->rules.n; i++)
        for (int k = 0; k < c->rules.rules[i].n_preferences; k++)
            used |= UINT32_C(1) << c->rules.rules[i].preferences[k];
    for (int i = 0; i < c->repl.n_nodes; i++) {
        char label[LABEL_MAX];
        snprintf(label, sizeof label, "node %s", c->repl.nodes[i].name);
        if (c->node_groups[i] && !(c->node_groups[i] & used))
            conf_diag_add(diags, true, label, "group",
                          "is named by no rule, so the node gets no reads; add default to it");
    }
}

/* -- one rule -------------------------------------------------------------------------------------------------------- */

static void parse_preferences(const struct config *c, struct rule *r, const char *label,
                              struct conf_diags *diags)
{
    const char *list = r->groups;
    bool primary = false;
    for (struct slice name; rules_next_item(&list, &name);) {
        const int at = find_group(c, name);
        if (primary) {
            conf_diag_add(diags, false, label, "groups", "may have primary only at its end");
            return;
        }
        primary = slice_eq(name, "primary");
        if (at < 0 && !primary)
            conf_diag_add(diags, false, label, "groups",
                          "no node is in the group \"%.*s\"; set group in a [node] section",
                          (int)name.n, name.p);
        else if (at >= 0 && r->n_preferences == RULE_PREFERENCES_MAX)
            conf_diag_add(diags, false, label, "groups", "names more than %d groups",
                          RULE_PREFERENCES_MAX);
        else if (at >= 0)
            r->preferences[r->n_preferences++] = (uint8_t)at;
    }
    r->ends_with_primary = primary;
    r->primary = primary && r->n_preferences == 0;
    if (r->route == ROUTE_PRIMARY ? r->n_preferences > 0 : r->route == ROUTE_REPLICA && primary)
        conf_diag_add(diags, false, label, "route", "contradicts groups; remove one of them");
    if (primary && r->when_no_replica > NO_REPLICA_PRIMARY + AUTO)
        conf_diag_add(diags, false, label, "when_no_replica",
                      "contradicts primary in groups; remove one of them");
}

static bool is_address(struct slice text)
{
    return networks_contain("::/0", text);
}

/* A connection's listener is found by its local address, so a host name will not do where listeners share a port. */
static bool is_ambiguous(const struct config *c, const struct listen_conf *l)
{
    for (int i = 0; i < c->n_listens; i++) {
        const struct listen_conf *other = &c->listens[i];
        if (other != l && other->port == l->port && !is_address(slice_of(l->address)) &&
            !is_address(slice_of(other->address)))
            return true;
    }
    return false;
}

static void check_listeners(const struct config *c, const struct rule *r, const char *label,
                            struct conf_diags *diags)
{
    const char *list = r->listener;
    for (struct slice item; rules_next_item(&list, &item);) {
        char name[RULE_LIST_MAX];
        bool found = false;
        snprintf(name, sizeof name, "%.*s", (int)item.n, item.p);
        for (int i = 0; i < c->n_listens; i++) {
            if (!rules_list_matches(name, c->listens[i].name))
                continue;
            found = true;
            if (is_ambiguous(c, &c->listens[i]))
                conf_diag_add(diags, false, label, "listener",
                              "[listen %s] shares its port; give it a numeric address",
                              c->listens[i].name);
        }
        if (!found)
            conf_diag_add(diags, false, label, "listener", "there is no [listen %s]", name);
    }
}

static void check_conditions(const struct config *c, const struct rule *r, const char *label,
                             struct conf_diags *diags)
{
    struct slice item;
    uint64_t id;
    for (const char *list = r->statement; rules_next_item(&list, &item);)
        if (!rules_parse_id(item, &id))
            conf_diag_add(diags, false, label, "statement",
                          "\"%.*s\" is no statement id; copy the column id of SHOW STATEMENTS",
                          (int)(item.n < 80 ? item.n : 80), item.p);
    for (const char *list = r->client_address; rules_next_item(&list, &item);)
        if (!slice_eq(item, "unix") && !is_address(item))
            conf_diag_add(diags, false, label, "client_address",
                          "\"%.*s\" is no address or network; write 192.0.2.7, 10.0.0.0/8 or unix",
                          (int)(item.n < 80 ? item.n : 80), item.p);
    for (const char *list = r->database; rules_next_item(&list, &item);) {
        char name[RULE_LIST_MAX];
        snprintf(name, sizeof name, "%.*s", (int)item.n, item.p);
        if (item.p[item.n - 1] != '*' && !config_database(c, name))
            conf_diag_add(diags, true, label, "database",
                          "can never match \"%s\": there is no such [database]", name);
    }
    check_listeners(c, r, label, diags);
}

void routing_rules_build(struct config *c, struct conf_diags *diags)
{
    struct rule_set *set = &c->rules;
    (void)str_copy(c->groups[c->n_groups++], CONF_NAME_MAX, "default");
    for (int i = 0; i < c->repl.n_nodes; i++)
        add_node_groups(c, i, diags);
    set->n_slots = rules_count_slots(set);
    set->slots = calloc(set->n_slots + 1, sizeof *set->slots);
    if (!set->slots) {
        conf_diag_add(diags, false, "rule", NULL, "out of memory");
        return;
    }
    rules_index(set);
    for (int i = 0; i < set->n; i++) {
        char label[LABEL_MAX];
        snprintf(label, sizeof label, "rule %s", set->rules[i].name);
        check_conditions(c, &set->rules[i], label, diags);
        parse_preferences(c, &set->rules[i], label, diags);
    }
    /* The number of diagnostics is bounded, and warnings must not take the place of errors. */
    for (int i = 0; i < set->n && diags->n < CONF_DIAGS_MAX / 2; i++) {
        char label[LABEL_MAX];
        snprintf(label, sizeof label, "rule %s", set->rules[i].name);
        if (set->rules[i].shadowed_by != RULE_NONE)
            conf_diag_add(diags, true, label, NULL,
                          "can never match: [rule %s] matches first; move it above that rule",
                          set->rules[set->rules[i].shadowed_by].name);
    }
    check_unused_nodes(c, diags);
}

/* -- what a rule sets ------------------------------------------------------------------------------------------------ */

struct read_rules routing_rules_apply(const struct rule *r, const struct read_rules *wider)
{
    struct read_rules out = *wider;
    if (!r)
        return out;
    if (r->consistency > AUTO)
        out.level = (enum consistency)(r->consistency - AUTO);
    if (r->max_lag >= 0)
        out.max_lag = r->max_lag;
    if (r->max_lag_bytes != UINT64_MAX)
        out.max_lag_bytes = r->max_lag_bytes;
    out.own_lag |= out.max_lag != wider->max_lag || out.max_lag_bytes != wider->max_lag_bytes;
    return out;
}

void routing_rules_set_lag(struct route_lag *lag, const struct read_rules *reads)
{
    lag->own = reads->own_lag;
    lag->max_lag = reads->max_lag;
    lag->max_lag_bytes = reads->max_lag_bytes;
    lag->resume_percent = reads->lag_resume;
}

void routing_rules_steer(const struct rule *r, const uint64_t group_nodes[RULE_GROUPS_MAX],
                         struct route_scope *scope)
{
    if (r->ends_with_primary)
        scope->when_no_replica = NO_REPLICA_PRIMARY;
    else if (r->when_no_replica > AUTO)
        scope->when_no_replica = (enum no_replica)(r->when_no_replica - AUTO);
    if (*r->groups)
        scope->primary_weight = 0;
    /* A listener for reads has no primary, so there groups = primary leaves the default group. */
    if (r->n_preferences == 0)
        return;
    scope->group_nodes = group_nodes;
    scope->groups = r->preferences;
    scope->n_groups = r->n_preferences;
    scope->excluded = ~rules_nodes(r, group_nodes);
}

void routing_rules_describe(const struct rule *r, enum rule_part part, char *out, size_t cap)
{
    const struct conf_section *section = NULL;
    const struct conf_setting *first_action = config_setting(slice_of("rule"), "groups", &section);
    char value[RULE_STATEMENTS_MAX];
    struct strbuf b;
    strbuf_init(&b, out, cap);
    for (int i = 0; i < section->n_settings; i++) {
        const struct conf_setting *s = &section->settings[i];
        if ((s >= first_action) != (part == RULE_ACTIONS) || conf_value_is_default(s, r))
            continue;
        conf_value_text(s, r, value, sizeof value);
        strbuf_addf(&b, "%s%s = %s", b.n ? "; " : "", s->name, value);
    }
}

/* -- listeners ------------------------------------------------------------------------------------------------------- */

/* Returns the port of a socket's local end, or 0. Its address is empty for a Unix socket, whose name ends with the port. */
static int64_t local_end(int fd, char address[INET6_ADDRSTRLEN])
{
    union {
        struct sockaddr any;
        struct sockaddr_in in4;
        struct sockaddr_in6 in6;
        struct sockaddr_un un;
        struct sockaddr_storage room;
    } a = {.room = {0}};
    socklen_t n = sizeof a.un;
    int64_t port = 0;
    address[0] = '\0';
    if (getsockname(fd, &a.any, &n) != 0)
        return 0;
    if (a.any.sa_family == AF_INET &&
        inet_ntop(AF_INET, &a.in4.sin_addr, address, INET6_ADDRSTRLEN))
        return ntohs(a.in4.sin_port);
    if (a.any.sa_family == AF_INET6 &&
        inet_ntop(AF_INET6, &a.in6.sin6_addr, address, INET6_ADDRSTRLEN))
        return ntohs(a.in6.sin6_port);
    const char *dot = a.any.sa_family == AF_UNIX ? strrchr(a.un.sun_path, '.') : NULL;
    return dot && str_to_i64(dot + 1, &port) ? port : 0;
}

/* The socket is asked, because a session outlives reloads and the process that accepted it. */
const char *routing_rules_listener(const struct config *c, int fd)
{
    char address[INET6_ADDRSTRLEN];
    const int64_t port = local_end(fd, address);
    const char *any = strchr(address, ':') ? "::" : "0.0.0.0";
    const struct listen_conf *best = NULL;
    for (int i = 0; i < c->n_listens; i++) {
        const struct listen_conf *l = &c->listens[i];
        if (l->port != port)
            continue;
        if (!address[0] || networks_contain(l->address, slice_of(address)))
            return l->name;
        if (!best || !is_address(slice_of(l->address)) || strcmp(l->address, any) == 0)
            best = l;
    }
    return best ? best->name : "";
}
