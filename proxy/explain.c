#include "explain.h"

#include <stdio.h>
#include <string.h>

#include "pool/catalogs.h"
#include "core/classify.h"
#include "core/freshness.h"
#include "core/hint.h"
#include "proxy.h"
#include "worker.h"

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
                       : "only replicas that have replayed it may serve the session's reads");
    return f;
}

/* May node i serve reads, of a session with this floor? */
static bool is_eligible(const struct topology *t, const struct freshness *f,
                        const struct read_rules *rules, int i)
{
    return t->nodes[i].unreadable == READ_OK && config_allows_zone(rules, t->nodes[i].zone) &&
           (i == t->writer || rules->level < CONSISTENCY_SESSION || freshness_has(f, t, i));
}

static void explain_nodes(struct proxy *p, const struct topology *t, const struct freshness *f,
                          const struct read_rules *rules, bool read, struct table *out)
{
    if (!t) {
        row(out, "route", "hold", "the cluster has not been observed yet");
        return;
    }
    for (int i = 0; i < t->n_nodes; i++) {
        char item[TOPO_NAME_MAX + 8];
        snprintf(item, sizeof(item), "node %s", t->nodes[i].name);
        if (!config_allows_zone(rules, t->nodes[i].zone)) {
            row(out, item, "forbidden", "is not in a zone of allow_zones");
            continue;
        }
        if (i == t->writer) {
            row(out, item, "primary",
                !read                             ? "takes the statement"
                : p->conf->routing.primary_weight ? "takes its share of reads (primary_weight)"
                                                  : "takes reads only when no replica may");
            continue;
        }
        const struct topo_node *n = &t->nodes[i];
        char text[200];
        const bool eligible = is_eligible(t, f, rules, i);
        snprintf(text, sizeof(text), "%s",
                 n->unreadable != READ_OK ? topo_unreadable_text(n->unreadable)
                 : !eligible              ? "has not replayed the minimum LSN (floor) yet"
                 : read                   ? "eligible"
                                          : "eligible for reads, which this is not");
        if (n->lag_known)
            snprintf(text + strlen(text), sizeof(text) - strlen(text),
                     "; %lld ms and %llu bytes behind", (long long)(n->lag / USEC_PER_MS),
                     (unsigned long long)n->lag_bytes);
        row(out, item,
            eligible || n->unreadable != READ_OK ? topo_unreadable_name(n->unreadable) : "floor",
            text);
    }
}

static void explain_route(struct proxy *p, const struct topology *t, const struct freshness *f,
                          const struct read_rules *rules, bool read, struct table *out)
{
    const struct routing_conf *r = &p->conf->routing;
    const bool replica = read && r->read_write_split && rules->level != CONSISTENCY_PRIMARY;
    char names[TOPO_NODES_MAX * TOPO_NAME_MAX];
    struct strbuf b;
    if (!t)
        return;
    strbuf_init(&b, names, sizeof(names));
    for (int i = 0; replica && i < t->n_nodes; i++)
        if ((i != t->writer || r->primary_weight > 0) && is_eligible(t, f, rules, i))
            strbuf_addf(&b, "%s%s", b.n ? ", " : "", t->nodes[i].name);
    if (b.n)
        row(out, "route", names,
            "the choice among these is routing.balance's; after a write of its own, the session "
            "needs one that has it");
    else if (replica && r->when_no_replica == NO_REPLICA_WAIT)
        row(out, "route", "wait", "no replica may serve it now, and when_no_replica = wait");
    else if (replica && r->when_no_replica == NO_REPLICA_ERROR)
        row(out, "route", "refuse", "no replica may serve it now, and when_no_replica = error");
    else if (t->writer < 0)
        row(out, "route", "hold", "there is no primary now");
    else if (!config_allows_zone(rules, t->nodes[t->writer].zone))
        row(out, "route", "refuse", "no node within allow_zones may serve it now");
    else
        row(out, "route", t->nodes[t->writer].name,
            replica ? "no replica may serve it now"
            : read  ? "reads stay on the primary by the settings"
                    : "the primary");
}

static void explain_hint(struct slice text, struct table *out)
{
    const struct hint h = hint_parse(text);
    char value[128];
    if (!text.n)
        return;
    snprintf(value, sizeof(value), "%.*s", (int)(text.n < 100 ? text.n : 100), text.p);
    row(out, "hint", value,
        h.odd       ? "partly not understood: primary, replica, node=NAME, max_lag=2s"
        : h.primary ? "goes to the primary"
        : h.replica ? "is taken for a read"
        : h.node.n  ? "a read goes to that node if it may serve it, else to the primary"
                    : "a read goes to no replica that is further behind");
}

void explain(struct proxy *p, const struct explain *x, struct table *out)
{
    const struct database_conf *d = config_database(p->conf, x->database);
    struct classification k;
    char token[128];
    if (!d) {
        row(out, "route", "refuse", "no such database is configured");
        return;
    }
    const int cluster = config_database_cluster(p->conf, d);
    const struct catalog *cat =
        catalogs_peek(p->catalogs, cluster, d->dbname[0] ? d->dbname : x->database);
    const struct classify_opts opts = {.override = config_functions(p->conf)};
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
    explain_hint(k.hint, out);
    const struct hint hint = hint_parse(k.hint);
    if (hint.primary)
        read = false;
    else if (hint.replica && (k.bits & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN)) == 0)
        read = true;
    const struct read_rules rules = config_read_rules(p->conf, x->database, x->user);
    const struct topology *t = publish_current(p->publish, cluster);
    const struct freshness floor = explain_floor(x, t, out);
    explain_nodes(p, t, &floor, &rules, read, out);
    explain_route(p, t, &floor, &rules,
                  read && config_pool(p->conf, x->database, x->user)->pool_mode != POOL_SESSION,
                  out);
}
