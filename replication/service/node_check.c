#include "node_check.h"

#include <string.h>

#include "replication/action/node_command.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_discover.h"

/* The node logs in to each other one, perhaps across a slow link. */
static const usec_t TIMEOUT = 30 * USEC_PER_SEC, TIMEOUT_PER_NODE = 5 * USEC_PER_SEC;

struct check {
    const char *node;
    FILE *out;
    bool failed;
    struct node_reach *reach;
    int index;
};

/* Text from another machine must not control the terminal. */
static void print_line(const struct check *k, const char *level, const char *text)
{
    char line[NODE_REPORT_TEXT_MAX * STR_ESCAPED_MAX];
    struct strbuf b;
    strbuf_init(&b, line, sizeof(line));
    for (size_t left = strlen(text); left > 0;) {
        const size_t len = str_utf8_len(text, left), step = len ? len : 1;
        strbuf_add_visible_char(&b, text, len);
        text += step;
        left -= step;
    }
    fprintf(k->out, "%s: node_command on %s: %s\n", level, k->node, line);
}

static void on_checked(void *arg, const struct node_report *r, const struct err *e)
{
    struct check *k = arg;
    for (int i = 0; i < r->n_warnings; i++)
        print_line(k, "warning", r->warnings[i]);
    k->failed = e->code != 0;
    (void)str_copy(k->reach->link[k->index], sizeof(k->reach->link[0]), r->link);
    if (k->failed)
        print_line(k, "error", r->error[0] ? r->error : e->text);
    else
        fprintf(k->out, "node_command works on %s\n", k->node);
}

static struct node_command_place place_of(const struct node_conf *n)
{
    return (struct node_command_place){.name = n->name, .host = n->host, .port = (unsigned)n->port};
}

/* The primary itself logs in to a replica, as it will after a failover. */
static void add_source(const struct repl_conf *conf, const struct table *nodes,
                       struct node_command_spec *spec)
{
    for (int row = 0; row < table_n_rows(nodes); row++) {
        const char *role = table_value(nodes, row, "role"), *name = table_value(nodes, row, "node");
        if (!role || strcmp(table_value(nodes, row, "cluster"), spec->cluster) != 0)
            continue;
        const bool primary = strcmp(role, "primary") == 0;
        if (primary &&
            !str_to_u64(table_value(nodes, row, "system_identifier"), &spec->system_identifier))
            spec->system_identifier = 0;
        for (int i = 0; i < conf->n_nodes && (primary || !spec->primary.name); i++)
            if (strcmp(conf->nodes[i].name, name) == 0 && strcmp(name, spec->node.name) != 0)
                spec->primary = place_of(&conf->nodes[i]);
    }
}

/* Those that do not fit are left out. */
static void list_sources(const struct repl_conf *conf, const struct node_conf *n,
                         char out[NODE_COMMAND_SOURCES_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, NODE_COMMAND_SOURCES_MAX);
    for (int i = 0; i < conf->n_nodes && b.n + TOPO_HOST_MAX + 8 < NODE_COMMAND_SOURCES_MAX; i++)
        if (repl_conf_may_follow(n, &conf->nodes[i]))
            strbuf_addf(&b, "%s%s:%u", b.n ? "\n" : "", conf->nodes[i].host,
                        (unsigned)conf->nodes[i].port);
}

static bool check_one(uv_loop_t *loop, const struct repl_conf *conf, const struct table *nodes,
                      int index, struct node_reach *reach, FILE *out)
{
    const struct node_conf *n = &conf->nodes[index];
    struct err e = {0};
    char sources[NODE_COMMAND_SOURCES_MAX];
    struct check k = {.node = n->name, .out = out, .failed = true, .reach = reach, .index = index};
    struct node_command_spec spec = {.command = conf->failover.node_command,
                                     .action = NODE_ACTION_CHECK,
                                     .cluster = n->cluster,
                                     .node = place_of(n),
                                     .sources = sources,
                                     .timeout = TIMEOUT + conf->n_nodes * TIMEOUT_PER_NODE};
    for (int i = 0; i < conf->n_clusters; i++) {
        if (strcmp(conf->clusters[i].name, n->cluster) != 0)
            continue;
        spec.monitor = conf->clusters[i].monitor;
        spec.password_file = conf->clusters[i].password_file;
        spec.replication_user = conf->clusters[i].replication_user;
    }
    reach->checked[index] = true;
    add_source(conf, nodes, &spec);
    list_sources(conf, n, sources);
    uv_update_time(loop);
    if (!node_command_start(loop, &spec, on_checked, &k, &e))
        print_line(&k, "error", e.text);
    (void)uv_run(loop, UV_RUN_DEFAULT);
    return !k.failed;
}

int node_check(const struct repl_conf *conf, const struct table *nodes, struct node_reach *reach,
               FILE *out)
{
    uv_loop_t loop;
    int bad = 0;
    if (!conf->failover.node_command[0] || conf->failover.mode == FAILOVER_FOLLOW)
        return 0;
    BUG_ON(uv_loop_init(&loop) != 0);
    for (int i = 0; i < conf->n_nodes; i++)
        bad += !conf->nodes[i].discover && !check_one(&loop, conf, nodes, i, reach, out);
    BUG_ON(uv_loop_close(&loop) != 0);
    return bad;
}
