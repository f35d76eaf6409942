#include "explain.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/map.h"
#include "replication/base/networks.h"
#include "proxy/conf/routing_rules.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/route/demand.h"
#include "proxy/core/route/hint.h"
#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"

static void row(struct table *t, const char *item, const char *value, const char *text)
{
    table_cell(t, item);
    table_cell(t, value);
    table_cell(t, text);
}

/* Of a session that has neither written nor read since it had the floor that was given. */
static struct freshness explain_floor(const struct explain *x, const struct topology *t,
                                      struct table *out)
{
    struct freshness f = {0};
    char token[FRESHNESS_TOKEN_MAX];
    const bool bad = freshness_take_token(&f, x->floor[0] ? x->floor : "0") < 0;
    if (t)
        freshness_update(&f, t, worker_now());
    row(out, "floor", freshness_token(&f, token),
        bad            ? "the given value is invalid: use the result of SHOW tanist.floor"
        : !x->floor[0] ? "the session has neither written nor read"
        : f.lost       ? "what is left of the one that was given: the rest is lost by a failover"
                       : "a replica must have replayed the commits up to it that concern the read");
    return f;
}

/* The statement, and what routes it. */
struct plan {
    const struct config *conf;
    const struct topology *t;
    /* NULL: none matches. */
    const struct rule *rule;
    struct read_rules reads;
    struct freshness floor;
    struct wal_facts wal;
    uint64_t group_nodes[RULE_GROUPS_MAX];
    uint64_t other_collations;
    bool read;
};

/* Returns why node i may serve no reads, by the lag thresholds that apply to the statement. */
static enum topo_unreadable unreadable(const struct plan *p, int i)
{
    const struct topo_node *n = &p->t->nodes[i];
    struct route_lag lag = {0};
    routing_rules_set_lag(&lag, &p->reads);
    if (route_within_lag(&lag, n, i))
        return READ_OK;
    if (n->unreadable != READ_OK)
        return n->unreadable;
    return lag.max_lag && n->lag > lag.max_lag ? READ_LAG_TIME : READ_LAG_BYTES;
}

/* Returns why replica i cannot serve the statement: the commits that it lacks, or RR_COLLATION.
 * Returns RR_NONE if it can. */
static enum route_reason replica_lacks(const struct plan *p, int i)
{
    if (p->other_collations & route_bit(i))
        return RR_COLLATION;
    const enum consistency level = p->reads.level;
    const bool sees_others = level == CONSISTENCY_ACKNOWLEDGED || level == CONSISTENCY_GLOBAL;
    struct freshness session = p->floor;
    const struct demand d = {.follows_session = level >= CONSISTENCY_SESSION,
                             .session = &session,
                             .cutoffs.streamed =
                                 sees_others && p->read ? p->wal.commits.committed : 0};
    const struct progress at = demand_progress(p->t, NULL, i);
    return demand_of_replica(&d, p->t, i, &at, &p->wal).reason;
}

/* May node i serve reads, of a session with this floor? */
static bool is_eligible(const struct plan *p, int i)
{
    return unreadable(p, i) == READ_OK && config_allows_zone(&p->reads, p->t->nodes[i].zone) &&
           (i == p->t->writer || replica_lacks(p, i) == RR_NONE);
}

static bool primary_shares(const struct plan *p)
{
    return p->conf->routing.primary_weight > 0 && !(p->rule && *p->rule->groups);
}

static void explain_replica(const struct plan *p, int i, const char *item, struct table *out)
{
    const struct topo_node *n = &p->t->nodes[i];
    const enum topo_unreadable why = unreadable(p, i);
    const enum route_reason lacks = replica_lacks(p, i);
    char text[200];
    snprintf(text, sizeof(text), "%s",
             why != READ_OK          ? topo_unreadable_text(why)
             : lacks == RR_COLLATION ? "may have other collations than the primary"
             : lacks == RR_RECENT ? "has not replayed the last commit to the statement's tables yet"
             : lacks != RR_NONE   ? "has not replayed the minimum LSN (floor) yet"
             : p->read            ? "eligible"
                                  : "eligible for reads, which this is not");
    if (n->lag_known)
        snprintf(text + strlen(text), sizeof(text) - strlen(text),
                 "; %lld ms and %llu bytes behind", (long long)(n->lag / USEC_PER_MS),
                 (unsigned long long)n->lag_bytes);
    row(out, item,
        lacks == RR_NONE || why != READ_OK ? topo_unreadable_name(why) : route_reason_token(lacks),
        text);
}

static void explain_nodes(const struct plan *p, struct table *out)
{
    const uint64_t in_groups = rules_nodes(p->rule, p->group_nodes);
    for (int i = 0; i < p->t->n_nodes; i++) {
        char item[TOPO_NAME_MAX + 8];
        snprintf(item, sizeof(item), "node %s", p->t->nodes[i].name);
        if (!config_allows_zone(&p->reads, p->t->nodes[i].zone))
            row(out, item, "forbidden", "is not in a zone of allow_zones");
        else if (i == p->t->writer)
            row(out, item, "primary",
                !p->read || (p->rule && p->rule->primary) ? "takes the statement"
                : primary_shares(p) ? "takes its share of reads (primary_weight)"
                                    : "takes reads only when no replica may");
        else if (!(in_groups >> i & 1))
            row(out, item, "group",
                p->rule && *p->rule->groups ? "is in no group that the rule names"
                                            : "is not in the group default");
        else
            explain_replica(p, i, item, out);
    }
}

/* Lists the eligible nodes of the first group that has any. */
static void list_candidates(const struct plan *p, struct strbuf *names)
{
    const bool own = p->rule && *p->rule->groups;
    for (int g = 0; g < (own ? p->rule->n_preferences : 1) && names->n == 0; g++) {
        const uint64_t nodes = p->group_nodes[own ? p->rule->preferences[g] : RULE_GROUP_DEFAULT];
        for (int i = 0; i < p->t->n_nodes; i++)
            if ((i == p->t->writer ? primary_shares(p) : nodes >> i & 1) && is_eligible(p, i))
                strbuf_addf(names, "%s%s", names->n ? ", " : "", p->t->nodes[i].name);
    }
}

static void explain_route(const struct plan *p, bool read, struct table *out)
{
    const struct topology *t = p->t;
    const enum no_replica no_replica = routing_rules_no_replica(p->conf, p->rule);
    const bool replica = read && p->conf->routing.read_write_split &&
                         p->reads.level != CONSISTENCY_PRIMARY && !(p->rule && p->rule->primary);
    char names[TOPO_NODES_MAX * TOPO_NAME_MAX];
    struct strbuf b;
    strbuf_init(&b, names, sizeof(names));
    if (replica)
        list_candidates(p, &b);
    if (b.n)
        row(out, "route", names,
            "the choice among these is routing.balance's; after a write of its own, the session "
            "needs one that has it");
    else if (replica && no_replica == NO_REPLICA_WAIT)
        row(out, "route", "wait", "no replica may serve it now, and when_no_replica = wait");
    else if (replica && no_replica == NO_REPLICA_ERROR)
        row(out, "route", "refuse", "no replica may serve it now, and when_no_replica = error");
    else if (t->writer < 0)
        row(out, "route", "hold", "there is no primary now");
    else if (!config_allows_zone(&p->reads, t->nodes[t->writer].zone))
        row(out, "route", "refuse", "no node within allow_zones may serve it now");
    else
        row(out, "route", t->nodes[t->writer].name,
            replica ? "no replica may serve it now"
            : read  ? "reads stay on the primary by the settings"
                    : "the primary");
}

/* Returns the rule that applies, or NULL. */
static const struct rule *explain_rule(const struct config *c, const struct explain *x,
                                       bool controls_transaction, struct table *out)
{
    const struct rule_session session = {.database = x->database,
                                         .user = x->user,
                                         .application_name = x->application,
                                         .listener =
                                             *x->listener ? x->listener : c->listens[0].name,
                                         .address = *x->address ? x->address : "127.0.0.1"};
    const uint64_t id = statements_id(slice_of(x->sql), false);
    uint64_t candidates[RULES_MAX / 64];
    char text[TABLE_CELL_MAX];
    snprintf(text, sizeof(text), "%016llx", (unsigned long long)id);
    row(out, "id", text, "as in SHOW STATEMENTS; a rule can name it");
    if (c->rules.n == 0)
        return NULL;
    const int own = rules_resolve(&c->rules, &session, candidates);
    const int named = controls_transaction ? RULE_NONE : rules_find(&c->rules, candidates, id);
    if (own == RULE_NONE && named == RULE_NONE) {
        row(out, "rule", NULL, "no rule matches");
        return NULL;
    }
    const struct rule *rule = &c->rules.rules[named != RULE_NONE ? named : own];
    routing_rules_describe(rule, RULE_ACTIONS, text, sizeof(text));
    row(out, "rule", rule->name, text);
    return rule;
}

/* Returns why no such session can exist, or NULL. */
static const char *invalid_session(const struct config *c, const struct explain *x)
{
    if (!config_database(c, x->database))
        return "no such database is configured";
    if (*x->listener && map_get(c->listen_names, x->listener, strlen(x->listener)) < 0)
        return "no such listener is configured";
    if (*x->address && strcmp(x->address, "unix") != 0 &&
        !networks_contain("::/0", slice_of(x->address)))
        return "the address is invalid: write 192.0.2.7, fd00::1 or unix";
    return NULL;
}

static void explain_plan(struct plan *p, const struct explain *x, bool controls_transaction,
                         struct table *out)
{
    const struct read_rules wider = config_read_rules(p->conf, x->database, x->user);
    const bool pooled = config_pool(p->conf, x->database, x->user)->pool_mode != POOL_SESSION;
    p->rule = explain_rule(p->conf, x, controls_transaction, out);
    if (p->rule && *p->rule->refuse && !controls_transaction) {
        row(out, "route", "refuse", p->rule->refuse);
        return;
    }
    p->reads = routing_rules_apply(p->rule, &wider);
    p->floor = explain_floor(x, p->t, out);
    if (!p->t) {
        row(out, "route", "hold", "the cluster has not been observed yet");
        return;
    }
    routing_rules_group_nodes(p->conf, p->t, p->group_nodes);
    explain_nodes(p, out);
    explain_route(p, p->read && pooled, out);
}

static void explain_hint(const struct classification *k, struct table *out)
{
    const struct slice text = k->hint;
    const char *replica = classify_uses_session(k)
                              ? "is ignored: the statement may use the state of its session"
                              : "is taken for a read";
    const struct hint h = hint_parse(text);
    char value[128];
    if (!text.n)
        return;
    snprintf(value, sizeof(value), "%.*s", (int)(text.n < 100 ? text.n : 100), text.p);
    row(out, "hint", value,
        h.odd       ? "partly not understood: primary, replica, node=NAME, max_lag=2s"
        : h.primary ? "goes to the primary"
        : h.replica ? replica
        : h.node.n  ? "a read goes to that node if it may serve it, else to the primary"
                    : "a read goes to no replica that is further behind");
}

void explain(struct proxy *p, const struct explain *x, struct table *out)
{
    const struct database_conf *d = config_database(p->conf, x->database);
    struct classification k;
    char token[128];
    const char *invalid = invalid_session(p->conf, x);
    if (invalid) {
        row(out, "route", "refuse", invalid);
        return;
    }
    const int cluster = config_database_cluster(p->conf, d);
    const char *dbname = d->dbname[0] ? d->dbname : x->database;
    const struct catalog_ref *ref = catalogs_peek(p, cluster, dbname);
    const struct catalog *cat = ref ? &ref->cat : NULL;
    const struct classify_opts opts = {.override = config_functions(p->conf),
                                       .tables = ref ? ref->tables : NULL};
    classify_sql(slice_of(x->sql), cat, &opts, &k);
    bool read = k.bits == CLASS_READ || k.empty ||
                (k.bits == CLASS_TX_BEGIN && k.tx.access == ACCESS_READ_ONLY &&
                 k.tx.isolation != ISOLATION_SERIALIZABLE);
    row(out, "class",
        read                     ? "read"
        : k.bits & CLASS_WRITE   ? "write"
        : k.bits & CLASS_TX      ? "transaction"
        : k.bits & CLASS_SESSION ? "session"
                                 : "unknown",
        read ? "may run on a replica" : "runs on the primary");
    snprintf(token, sizeof(token), "%.*s", (int)(k.token.n < 100 ? k.token.n : 100),
             k.token.p ? k.token.p : "");
    row(out, "reason", classify_reason_name(k.reason), classify_reason_text(k.reason));
    if (token[0])
        row(out, "decided by", token,
            k.n_statements > 1 ? "in the first statement that is no read" : "");
    if (k.touches & ~(unsigned)(TOUCH_CUSTOM | TOUCH_MODULE))
        row(out, "session", "changes", "the session's state is queried afterwards");
    row(out, "catalog", cat ? "loaded" : "not loaded",
        cat ? "function names of the database are known"
            : "calls of functions go to the primary until it is");
    explain_hint(&k, out);
    const struct hint hint = hint_parse(k.hint);
    if (hint.primary)
        read = false;
    else if (hint.replica && !classify_uses_session(&k) &&
             (k.bits & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN)) == 0)
        read = true;
    struct plan plan = {.conf = p->conf, .t = publish_current(p->publish, cluster), .read = read};
    const struct table_reads tables = {.slots = k.footprint.reads,
                                       .map_id = ref ? ref->tables->id : 0,
                                       .incomplete = k.bits != CLASS_READ};
    plan.other_collations = plan.t ? topology_other_collations(plan.t, dbname) : 0;
    plan.wal.commits = last_commits_of(p, cluster, ref, &tables);
    explain_plan(&plan, x, (k.each & ~(unsigned)CLASS_TX) == 0, out);
}
