#include "explain.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/map.h"
#include "replication/base/networks.h"
#include "proxy/conf/routing_rules.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/route/eligible.h"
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

/* The inputs that routing would have for the statement. */
struct plan {
    const struct config *conf;
    const struct classification *statement;
    struct hint hint;
    bool read;
    /* It begins a transaction or its functions read tables, and no replica could check that. */
    bool is_unchecked;
    /* NULL: none matches. */
    const struct rule *rule;
    struct demand demand;
    struct eligible_in nodes;
    /* The two above borrow these. */
    struct freshness floor;
    struct route_lag lag;
    uint64_t group_nodes[RULE_GROUPS_MAX];
};

static enum replica_wait never_wait(const struct demand *, const struct eligible_in *, int,
                                    const struct cutoff_result *)
{
    return REPLICA_TOO_LATE;
}

static void plan_scope(struct plan *p, const struct read_rules *reads)
{
    const struct topology *t = p->nodes.topo;
    struct route_scope *s = &p->nodes.scope;
    routing_rules_group_nodes(p->conf, t, p->group_nodes);
    routing_rules_set_lag(&p->lag, reads);
    *s = (struct route_scope){.excluded = ~p->group_nodes[RULE_GROUP_DEFAULT],
                              .lag = &p->lag,
                              .when_no_replica = (enum no_replica)p->conf->routing.when_no_replica,
                              .primary_weight = (uint32_t)p->conf->routing.primary_weight};
    for (int i = 0; i < t->n_nodes; i++) {
        s->forbidden |= config_allows_zone(reads, t->nodes[i].zone) ? 0 : route_bit(i);
        s->only |= slice_eq(p->hint.node, t->nodes[i].name) ? route_bit(i) : 0;
    }
    if (p->rule)
        routing_rules_steer(p->rule, p->group_nodes, s);
}

static int route_mode_of(const struct plan *p, const struct explain *x)
{
    const struct config *c = p->conf;
    const int64_t at =
        *x->listener ? map_get(c->listen_names, x->listener, strlen(x->listener)) : 0;
    return c->listens[at].route == ROUTE_AUTO && p->rule ? p->rule->route : c->listens[at].route;
}

/* The commits that the stream has brought stand for those that a read would ask the primary for. */
static void plan_demand(struct plan *p, const struct explain *x, const struct read_rules *reads)
{
    const int primary = p->nodes.topo->writer, mode = route_mode_of(p, x);
    const enum consistency level =
        hint_level(p->hint.level, reads->level, p->statement->n_statements == 1);
    const bool sees_others = level == CONSISTENCY_ACKNOWLEDGED || level == CONSISTENCY_GLOBAL;
    const bool hinted =
        p->hint.primary || (primary != TOPO_NO_WRITER && p->nodes.scope.only == route_bit(primary));
    p->demand = demand_of(&(struct demand_in){
        .read = p->read,
        .split = p->conf->routing.read_write_split,
        .force_primary = hinted || mode == ROUTE_PRIMARY || level == CONSISTENCY_PRIMARY ||
                         config_pool(p->conf, x->database, x->user)->pool_mode == POOL_SESSION ||
                         (p->rule && p->rule->primary),
        .force_replica = mode == ROUTE_REPLICA,
        .needs_primary = p->is_unchecked ? RR_UNCHECKED : RR_NONE,
        .only_reads = true,
        .level = level,
        .time = p->statement->facts & FACT_TELLS_TIME ? TIME_USED : TIME_UNUSED,
        .session = &p->floor,
        .cutoffs.streamed = sees_others && p->read ? p->nodes.wal.commits.committed : 0,
        .began = p->nodes.now,
        .hinted_max_lag = p->hint.max_lag});
    /* A read would wait for a clock that is a little behind. */
    p->demand.cutoffs.timed_at = 0;
}

/* Returns why node i may serve no reads, by the lag thresholds that apply to the statement. */
static enum topo_unreadable unreadable(const struct plan *p, int i)
{
    const struct topo_node *n = &p->nodes.topo->nodes[i];
    if (route_within_lag(p->nodes.scope.lag, n, i))
        return READ_OK;
    if (n->unreadable != READ_OK)
        return n->unreadable;
    return p->lag.max_lag && n->lag > p->lag.max_lag ? READ_LAG_TIME : READ_LAG_BYTES;
}

static const char *shortfall_text(enum route_reason lacks)
{
    return lacks == RR_COLLATION ? "may have other collations than the primary"
           : lacks == RR_CLOCK   ? "has a clock that differs from the primary's"
           : lacks == RR_RECENT  ? "has not replayed the last commit to the statement's tables yet"
           : lacks == RR_BOUND   ? "is not known to be within the hint's max_lag"
                                 : "has not replayed the minimum LSN (floor) yet";
}

static void explain_replica(const struct plan *p, int i, const char *item, struct table *out)
{
    const struct topo_node *n = &p->nodes.topo->nodes[i];
    const enum topo_unreadable why = unreadable(p, i);
    const enum route_reason difference = eligible_difference(&p->demand, &p->nodes, i);
    const enum route_reason lacks =
        difference ? difference : eligible_shortfall(&p->demand, &p->nodes, i).reason;
    char text[200];
    snprintf(text, sizeof(text), "%s",
             why != READ_OK                 ? topo_unreadable_text(why)
             : lacks != RR_NONE             ? shortfall_text(lacks)
             : p->demand.primary == RR_NONE ? "eligible"
                                            : "eligible for other statements");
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
    const struct topology *t = p->nodes.topo;
    const struct route_scope *s = &p->nodes.scope;
    for (int i = 0; i < t->n_nodes; i++) {
        char item[TOPO_NAME_MAX + 8];
        snprintf(item, sizeof(item), "node %s", t->nodes[i].name);
        if (s->forbidden & route_bit(i))
            row(out, item, "forbidden", "is not in a zone of allow_zones");
        else if (i == t->writer)
            row(out, item, "primary",
                p->demand.primary        ? "takes the statement"
                : p->demand.replica_only ? "takes nothing, because of route = replica"
                : s->primary_weight      ? "takes its share of reads (primary_weight)"
                                         : "takes reads only when no replica may");
        else if (s->excluded & route_bit(i))
            row(out, item, "group",
                s->n_groups ? "is in no group that the rule names" : "is not in the group default");
        else
            explain_replica(p, i, item, out);
    }
}

static void explain_route(const struct plan *p, struct table *out)
{
    const struct topology *t = p->nodes.topo;
    const struct eligible e = eligible_nodes(&p->demand, &p->nodes);
    char names[TOPO_NODES_MAX * TOPO_NAME_MAX];
    struct strbuf b;
    strbuf_init(&b, names, sizeof(names));
    if (e.kind == ROUTE_REFUSE)
        strbuf_adds(&b, "refuse");
    else if (e.kind != ROUTE_TO_NODE)
        strbuf_adds(&b, e.reason == RR_NO_WRITER ? "hold" : "wait");
    for (int i = 0; e.kind == ROUTE_TO_NODE && i < t->n_nodes; i++)
        if (e.nodes & route_bit(i))
            strbuf_addf(&b, "%s%s", b.n ? ", " : "", t->nodes[i].name);
    row(out, "route", names,
        e.basis == ELIGIBLE_REPLICAS ? "the choice among these is routing.balance's; after a write "
                                       "of its own, the session needs one that has it"
                                     : route_reason_text(e.reason));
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
    const uint64_t id = statements_id(slice_of(x->sql), LEX_STANDARD);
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
    p->rule = explain_rule(p->conf, x, controls_transaction, out);
    if (p->rule && *p->rule->refuse && !controls_transaction) {
        row(out, "route", "refuse", p->rule->refuse);
        return;
    }
    const struct read_rules reads = routing_rules_apply(p->rule, &wider);
    p->floor = explain_floor(x, p->nodes.topo, out);
    if (!p->nodes.topo) {
        row(out, "route", "hold", "the cluster has not been observed yet");
        return;
    }
    plan_scope(p, &reads);
    plan_demand(p, x, &reads);
    explain_nodes(p, out);
    explain_route(p, out);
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
        h.unknown.n ? "partly not understood: " HINT_WORDS
        : h.primary ? "goes to the primary"
        : h.replica ? replica
        : h.node.n  ? "a read goes to that node if it may serve it, else to the primary"
        : h.level   ? "a read has that level"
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
    const struct topology *t = publish_current(p->publish, cluster);
    const struct table_reads tables = {.slots = k.footprint.reads,
                                       .map_id = ref ? ref->tables->id : 0,
                                       .incomplete = k.bits != CLASS_READ};
    struct plan plan = {.conf = p->conf,
                        .statement = &k,
                        .hint = hint_parse(k.hint),
                        .nodes = {.topo = t,
                                  .now = worker_now(),
                                  .other_collations = t ? topology_other_collations(t, dbname) : 0,
                                  .wal.commits = last_commits_of(p, cluster, ref, &tables),
                                  .judge_wait = never_wait}};
    plan.read = read || (plan.hint.replica && !classify_uses_session(&k) &&
                         (k.bits & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN)) == 0);
    plan.is_unchecked = cat && (cat->facts & CATALOG_FACT_HIDDEN_LOCKS) &&
                        (k.bits == CLASS_TX_BEGIN ||
                         (k.footprint.facts & (FOOTPRINT_BY_CODE | FOOTPRINT_OPAQUE_CODE)));
    explain_plan(&plan, x, (k.each & ~(unsigned)CLASS_TX) == 0, out);
}
