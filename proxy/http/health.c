#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/conf.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_discover.h"
#include "proxy/conf/routing_rules.h"
#include "replication/publish/publish.h"
#include "replication/service/status.h"
#include "proxy/context/proxy.h"
#include "proxy/core/version.h"
#include "checks.h"
#include "http_private.h"

/* Health checks: of tanist itself, as Kubernetes asks, and of nodes and clusters, as those ask who know Patroni. Everybody may ask for the
 * status; the words behind it are for those who may get metrics. */

/* Which cluster, or one node of it, a check is about. */
struct subject {
    int cluster;
    int node;                    /* -1: the cluster as a whole */
    const struct topology *topo; /* NULL: not seen yet */
};

/* ---- JSON as Patroni writes it ------------------------------------------------------------------------------------ */

static const char *health_state(const struct topology *t, int node)
{
    const struct topo_node *n = &t->nodes[node];
    if (n->unreadable == READ_STARTING)
        return "starting";
    if (!check_node_runs(t, node))
        return n->unreadable == READ_DOWN ? "stopped" : "unknown";
    return n->role == ROLE_REPLICA && n->unreadable != READ_NOT_STREAMING ? "streaming" : "running";
}

static void health_add(struct outbuf *b, const char *name, const char *value)
{
    outbuf_addf(b, "\"%s\": ", name);
    outbuf_add_json(b, value);
}

static void health_add_sync(struct outbuf *b, struct sync_nodes nodes, int node)
{
    if ((nodes.sync >> node) & 1)
        outbuf_adds(b, "\"sync_standby\": true, ");
    if ((nodes.quorum >> node) & 1)
        outbuf_adds(b, "\"quorum_standby\": true, ");
}

static void health_add_node(struct outbuf *b, const struct exchange *x, const struct subject *s,
                            int node)
{
    const struct topo_node *n = &s->topo->nodes[node];
    const char *position = n->role == ROLE_PRIMARY ? "location" : "replayed_location";
    outbuf_adds(b, "{");
    health_add(b, "state",
               check_node_runs(s->topo, node) ? "running" : health_state(s->topo, node));
    outbuf_adds(b, ", ");
    health_add(b, "role", node == s->topo->writer ? "primary" : "replica");
    outbuf_addf(b, ", \"server_version\": %d",
                status_server_version(x->proxy->manager, s->cluster, node));
    outbuf_addf(b, ", \"xlog\": {\"%s\": %" PRIu64 "}, \"timeline\": %" PRIu32 ", ", position,
                n->replay_lsn, n->timeline);
    if (n->role == ROLE_REPLICA && n->unreadable != READ_NOT_STREAMING)
        outbuf_adds(b, "\"replication_state\": \"streaming\", ");
    health_add_sync(b, status_sync_nodes(x->proxy->manager, s->cluster), node);
    /* The salts of unknown users derive from it. */
    if (x->right >= RIGHT_READ)
        outbuf_addf(b, "\"database_system_identifier\": \"%" PRIu64 "\", ",
                    s->topo->system_identifier);
    if (status_maintenance(x->proxy->manager, s->cluster))
        outbuf_adds(b, "\"pause\": true, ");
    outbuf_adds(b, "\"patroni\": {\"version\": \"tanist " TANIST_VERSION "\", ");
    health_add(b, "scope", s->topo->cluster);
    outbuf_adds(b, ", ");
    health_add(b, "name", n->name);
    outbuf_adds(b, "}}\n");
}

static void health_add_member(struct outbuf *b, const struct exchange *x, const struct topology *t,
                              int node)
{
    const struct topo_node *n = &t->nodes[node];
    const char *host = httpd_header(x->r, "Host");
    char url[512];
    snprintf(url, sizeof url, "%s://%s/nodes/%s/patroni",
             x->proxy->conf->http.tls ? "https" : "http", host ? host : "localhost", n->name);
    outbuf_adds(b, node ? ", {" : "{");
    health_add(b, "name", n->name);
    outbuf_adds(b, ", ");
    health_add(b, "role", node == t->writer ? "leader" : "replica");
    outbuf_adds(b, ", ");
    health_add(b, "state", health_state(t, node));
    outbuf_adds(b, ", ");
    health_add(b, "api_url", url);
    outbuf_adds(b, ", ");
    health_add(b, "host", n->host);
    outbuf_addf(b, ", \"port\": %u, \"timeline\": %" PRIu32, n->port, n->timeline);
    if (node != t->writer && n->lag_known)
        outbuf_addf(b, ", \"lag\": %" PRIu64, n->lag_bytes);
    else if (node != t->writer)
        outbuf_adds(b, ", \"lag\": \"unknown\"");
    outbuf_adds(b, "}");
}

/* ---- Patroni's paths ---------------------------------------------------------------------------------------------- */

/* Of a check that cannot be answered: load balancers take it for a failure, people find the reason. */
static void health_refuse(const struct exchange *x, int status, const char *error)
{
    reply_error(x->r, &(struct reply_error){.status = status, .error = error});
}

static bool health_find_cluster(const struct exchange *x, struct subject *s)
{
    const struct repl_conf *conf = &x->proxy->conf->repl;
    const char *name = httpd_argument(x->r, "cluster");
    *s = (struct subject){.node = -1};
    while (name && s->cluster < conf->n_clusters &&
           strcmp(conf->clusters[s->cluster].name, name) != 0)
        s->cluster++;
    if (s->cluster == conf->n_clusters) {
        health_refuse(x, 404, "there is no such cluster");
        return false;
    }
    s->topo = publish_current(x->proxy->publish, s->cluster);
    return true;
}

static bool health_find_node(const struct exchange *x, const char *name, size_t n,
                             struct subject *s)
{
    for (int c = 0; c < x->proxy->conf->repl.n_clusters; c++) {
        const struct topology *t = publish_current(x->proxy->publish, c);
        for (int i = 0; t && i < t->n_nodes; i++)
            if (strlen(t->nodes[i].name) == n && memcmp(t->nodes[i].name, name, n) == 0) {
                *s = (struct subject){.cluster = c, .node = i, .topo = t};
                return true;
            }
    }
    health_refuse(x, 404, "there is no such node");
    return false;
}

/* "16MB", "1048576" */
static bool health_read_limits(const struct exchange *x, struct check *c)
{
    static const struct conf_setting lag = {
        .name = "lag", .type = CONF_BYTES, .size = sizeof(uint64_t), .max = INT64_MAX};
    const char *text = httpd_argument(x->r, "lag");
    const char *state = httpd_argument(x->r, "replication_state");
    struct err e = {0};
    c->limited = text != NULL;
    c->streaming = state != NULL;
    if (state && strcmp(state, "streaming") != 0) {
        health_refuse(x, 400, "replication_state can only be streaming");
        return false;
    }
    if (!text || conf_set_value(&lag, &c->lag_max, text, &e) == 0)
        return true;
    health_refuse(x, 400, e.text);
    return false;
}

/* A balancer sends ordinary reads, which only the group default serves. ?group=NAME asks for another one. */
static bool health_read_group(const struct exchange *x, const struct topology *t, struct check *c)
{
    const struct config *conf = x->proxy->conf;
    const char *name = httpd_argument(x->r, "group");
    uint64_t nodes[RULE_GROUPS_MAX];
    routing_rules_group_nodes(conf, t, nodes);
    for (int g = 0; g < conf->n_groups; g++) {
        if (name ? strcmp(conf->groups[g], name) != 0 : g != RULE_GROUP_DEFAULT)
            continue;
        c->other_group = ~nodes[g];
        return true;
    }
    health_refuse(x, 400, "no node has this group");
    return false;
}

/* An argument tag_NAME=VALUE must be among the node's tags. Others pass. */
static bool health_tag_fits(void *tags, const char *name, const char *value)
{
    static const char prefix[] = "tag_";
    return strncmp(name, prefix, sizeof prefix - 1) != 0 || !*value ||
           check_has_tag(tags, name + sizeof prefix - 1, value);
}

static uint64_t health_untagged(const struct exchange *x, const struct topology *t)
{
    struct repl_conf *conf = &x->proxy->conf->repl;
    uint64_t untagged = 0;
    for (int node = 0; t && node < t->n_nodes; node++) {
        const int i = repl_conf_section_of(conf, t->nodes[node].name);
        if (i >= 0 && !httpd_all_arguments(x->r, health_tag_fits, conf->nodes[i].tags))
            untagged |= UINT64_C(1) << node;
    }
    return untagged;
}

static void health_answer(const struct exchange *x, const struct subject *s, int status, int node)
{
    struct outbuf b = {0};
    if (x->right < RIGHT_MONITOR || strcmp(httpd_method(x->r), "OPTIONS") == 0)
        ;
    else if (node >= 0)
        health_add_node(&b, x, s, node);
    else
        outbuf_adds(&b, "{\"state\": \"unknown\", \"role\": null}\n");
    reply_text(x->r, status, NULL, &b);
}

static void health_run(const struct exchange *x, const struct subject *s, const char *name)
{
    const struct sync_nodes nodes = status_sync_nodes(x->proxy->manager, s->cluster);
    struct check c = {.kind = check_kind_of(name),
                      .sync = nodes.sync,
                      .quorum = nodes.quorum,
                      .async = nodes.async,
                      .untagged = health_untagged(x, s->topo)};
    if (strcmp(name, "liveness") == 0) {
        health_live(x);
        return;
    }
    if (strcmp(name, "patroni") == 0) {
        health_answer(x, s, 200, s->node >= 0 ? s->node : s->topo ? s->topo->writer : -1);
        return;
    }
    if (c.kind == CHECK_NONE) {
        health_refuse(x, 404, "there is no such check");
        return;
    }
    if (!health_read_limits(x, &c) || !health_read_group(x, s->topo, &c))
        return;
    if (publish_is_cut_off(x->proxy->publish, s->cluster)) {
        health_answer(x, s, 503, s->node);
        return;
    }
    c.barred = publish_write_lease_until(x->proxy->publish, s->cluster) <= clock_now(clock_real());
    if (s->node >= 0) {
        health_answer(x, s, check_node(s->topo, s->node, &c) ? 200 : 503, s->node);
        return;
    }
    if (c.kind == CHECK_PRIMARY && !status_readiness(x->proxy->manager, s->cluster, false).ready)
        c.barred = true;
    const int node = s->topo ? check_any(s->topo, &c) : -1;
    health_answer(x, s, node >= 0 ? 200 : 503, node);
}

/* Of http.node if it is set: then we stand where Patroni would, beside one node. Else of what clients get through us. */
void health_check(const struct exchange *x)
{
    const char *node = x->proxy->conf->http.node;
    const char *name = httpd_path(x->r) + 1;
    struct subject s;
    if (*node ? health_find_node(x, node, strlen(node), &s) : health_find_cluster(x, &s))
        health_run(x, &s, *name ? name : "primary");
}

/* /nodes/NAME/CHECK */
void health_node(const struct exchange *x)
{
    const char *slash = strrchr(x->rest, '/');
    struct subject s;
    if (!slash)
        health_refuse(x, 404, "the path must be /nodes/NAME/CHECK");
    else if (health_find_node(x, x->rest, (size_t)(slash - x->rest), &s))
        health_run(x, &s, slash + 1);
}

void health_cluster(const struct exchange *x)
{
    struct subject s;
    struct outbuf b = {0};
    if (!health_find_cluster(x, &s))
        return;
    outbuf_adds(&b, "{\"members\": [");
    for (int i = 0; s.topo && i < s.topo->n_nodes; i++)
        health_add_member(&b, x, s.topo, i);
    outbuf_adds(&b, "], ");
    health_add(&b, "scope", x->proxy->conf->repl.clusters[s.cluster].name);
    if (status_maintenance(x->proxy->manager, s.cluster))
        outbuf_adds(&b, ", \"pause\": true");
    outbuf_adds(&b, "}\n");
    reply_text(x->r, 200, NULL, &b);
}

/* ---- tanist itself ------------------------------------------------------------------------------------------------ */

static void health_say(struct httpd_request *r, int status, const char *text)
{
    struct outbuf b = {0};
    outbuf_addf(&b, "%s\n", text);
    reply_text(r, status, "text/plain; charset=utf-8", &b);
}

/* Of all clusters, or of the one that ?cluster= names. ?for=logins asks less: it is for a
 * balancer that shall keep sending readers while no member can write. */
void health_ready(const struct exchange *x)
{
    struct proxy *p = x->proxy;
    const char *purpose = httpd_argument(x->r, "for");
    const bool all = !httpd_argument(x->r, "cluster");
    struct subject s;
    stop_record_check(&p->stop);
    if (purpose && strcmp(purpose, "logins") != 0) {
        health_refuse(x, 400, "the argument \"for\" can only be \"logins\"");
        return;
    }
    if (!health_find_cluster(x, &s))
        return;
    for (int c = s.cluster; c < (all ? p->conf->repl.n_clusters : s.cluster + 1); c++) {
        const struct readiness r = status_readiness(p->manager, c, p->leaves_until != 0);
        if (purpose ? !r.accepts_logins || r.write == WRITE_STARTING : !r.ready) {
            health_say(x->r, 503, write_reason_name(r.write));
            return;
        }
    }
    health_say(x->r, 200, "ok");
}

static void health_on_worker(struct worker *w, struct table *t)
{
    (void)w;
    (void)t;
}

struct health_ping {
    struct pulse *pulse;
    struct httpd_request *r;
};

static void health_on_pulse(void *arg, struct table *t)
{
    struct health_ping *q = arg;
    table_free(t);
    q->pulse->open--;
    q->pulse->since = clock_now(clock_real());
    health_say(q->r, 200, "ok");
    free(q);
}

/* Every worker must answer. One that hangs leaves the ping unanswered, and later requests report that. */
void health_live(const struct exchange *x)
{
    static const char *const columns[] = {"none"};
    struct pulse *p = x->pulse;
    const usec_t now = clock_now(clock_real());
    if (p->open && now - p->since > PULSE_MAX_US) {
        health_say(x->r, 503, "a worker thread does not answer");
        return;
    }
    struct health_ping *q = malloc(sizeof *q);
    if (!q) {
        health_say(x->r, 503, "out of memory");
        return;
    }
    *q = (struct health_ping){.pulse = p, .r = x->r};
    if (p->open++ == 0)
        p->since = now;
    proxy_gather(x->proxy, columns, 1, health_on_worker, health_on_pulse, q);
}
