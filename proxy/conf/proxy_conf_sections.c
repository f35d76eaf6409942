/* One list of all sections, those of both planes: what the file, SHOW CONFIG and the man page are made from. */
#include <pthread.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "proxy_conf.h"

enum { SECTIONS_MAX = 24, ROUTING_ROWS_MAX = 32 };

/* Written once by config_sections_build, constant ever after. */
static struct conf_section all_sections[SECTIONS_MAX];
static struct conf_setting all_routing_rows[ROUTING_ROWS_MAX];
static int n_all_sections;

static void config_sections_add(const struct conf_section *s)
{
    BUG_ON(n_all_sections == SECTIONS_MAX);
    all_sections[n_all_sections++] = *s;
}

static void config_routing_add(struct conf_section *routing, const struct conf_section *from,
                               size_t base)
{
    for (int i = 0; i < from->n_settings; i++) {
        BUG_ON(routing->n_settings == ROUTING_ROWS_MAX);
        struct conf_setting *row = &all_routing_rows[routing->n_settings++];
        *row = from->settings[i];
        row->offset += base;
    }
}

/* In the order in which a reader of the sample file wants to meet them. */
static void config_sections_build(void)
{
    static const char *const order[] = {
        "tanist",  "listen", "cluster",  "node",         "database", "pool", "user",  "server_tls",
        "routing", "rule",   "failover", "coordination", "site",     "auth", "admin", "http"};
    for (size_t i = 0; i < ARRAY_LEN(order); i++) {
        const struct conf_section *own =
            conf_find_section(proxy_conf_sections, proxy_conf_n_sections, order[i]);
        const struct conf_section *repl =
            conf_find_section(repl_conf_sections, repl_conf_n_sections, order[i]);
        BUG_ON(!own && !repl);
        config_sections_add(own ? own : repl);
        if (strcmp(order[i], "routing") != 0)
            continue;
        struct conf_section *routing = &all_sections[n_all_sections - 1];
        /* [routing] holds settings of both planes, so its instance is the whole configuration. */
        routing->offset = 0;
        routing->settings = all_routing_rows;
        routing->n_settings = 0;
        config_routing_add(routing, own, own->offset);
        if (repl)
            config_routing_add(routing, repl, repl->offset);
    }
}

const struct conf_section *config_sections(int *n)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    BUG_ON(pthread_once(&once, config_sections_build) != 0);
    *n = n_all_sections;
    return all_sections;
}
