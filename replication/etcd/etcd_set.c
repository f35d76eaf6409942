#include "etcd_set.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf_sites.h"

static void on_closed(void *arg)
{
    struct etcd_set *s = arg;
    if (--s->closing == 0 && s->done)
        s->done(s->arg);
}

static void close_entry(struct etcd_set *s, int i)
{
    struct etcd *client = s->at[i].client;
    s->at[i] = (struct etcd_set_entry){0};
    s->closing++;
    etcd_close(client, on_closed, s);
}

static int configure_one(struct etcd_set *s, uv_loop_t *loop, const struct repl_conf *conf,
                         const char *name, struct err *e)
{
    const struct coordination_conf one = repl_conf_site_etcd(conf, name);
    struct etcd_set_entry *vacant = NULL;
    for (struct etcd_set_entry *at = s->at; at < s->at + KV_ETCDS_MAX; at++) {
        if (at->client && strcmp(at->name, name) == 0)
            return etcd_reload(at->client, &one, e);
        if (!at->client && !vacant)
            vacant = at;
    }
    BUG_ON(!vacant);
    vacant->client = etcd_new(loop, &one, e);
    if (!vacant->client)
        return e->code;
    (void)str_copy(vacant->name, sizeof(vacant->name), name);
    vacant->serial = ++s->last_serial;
    return 0;
}

int etcd_set_configure(struct etcd_set *s, uv_loop_t *loop, const struct repl_conf *conf,
                       struct err *e)
{
    if (!conf->coordination.etcd[0])
        return 0;
    /* All clients have the same files, so the first one finds their faults. */
    int rc = configure_one(s, loop, conf, "", e);
    for (int i = 1; i < KV_ETCDS_MAX && rc == 0; i++)
        if (s->at[i].client && !repl_conf_site_section(conf, s->at[i].name))
            close_entry(s, i);
    const char *zone = conf->coordination.zone;
    (void)str_copy(s->near, sizeof(s->near), repl_conf_site_section(conf, zone) ? zone : "");
    for (int i = 0; i < conf->n_sites && rc == 0; i++)
        rc = configure_one(s, loop, conf, conf->sites[i].name, e);
    return rc;
}

void etcd_set_check_members(const struct etcd_set *s)
{
    for (int i = 0; i < KV_ETCDS_MAX; i++)
        if (s->at[i].client)
            etcd_check_members(s->at[i].client, strcmp(s->at[i].name, s->near) != 0);
}

void etcd_set_close(struct etcd_set *s, void (*done)(void *arg), void *arg)
{
    BUG_ON(s->done);
    s->done = done;
    s->arg = arg;
    s->closing++;
    for (int i = 0; i < KV_ETCDS_MAX; i++)
        if (s->at[i].client)
            close_entry(s, i);
    on_closed(s);
}
