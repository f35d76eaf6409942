#include "init_roster.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "init_files.h"
#include "init_sites.h"

struct init_host *init_roster_find(struct init_facts *f, const char *address, unsigned port)
{
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (strcmp(h->address, address) == 0 && (!port || h->port == port))
            return h;
    return NULL;
}

struct init_host *init_roster_find_name(struct init_facts *f, const char *name)
{
    for (struct init_host *h = f->hosts; *name && h < f->hosts + f->n_hosts; h++)
        if (strcmp(h->node, name) == 0 || strcmp(h->member, name) == 0)
            return h;
    return NULL;
}

struct init_host *init_roster_append(struct init_facts *f, const struct init_host *h)
{
    if (f->n_hosts == INIT_HOSTS_MAX)
        return NULL;
    f->hosts[f->n_hosts] = *h;
    return &f->hosts[f->n_hosts++];
}

/* Returns the greater of `least` and the N of a text that begins with pgN. */
static uint64_t raise_to_name(uint64_t least, const char *text)
{
    uint64_t n = 0;
    const bool numbered =
        strncmp(text, "pg", 2) == 0 &&
        slice_to_u64((struct slice){text + 2, strspn(text + 2, "0123456789")}, &n);
    return numbered && n > least ? n : least;
}

/* A new node never gets the name of a former one. If that host came back, its tanist would take the
 * name for its own server. A host that is called pg7 gives that name to its node, if it is free. */
static void name_hosts(struct init_facts *f)
{
    uint64_t last = 0;
    for (const char *p = init_host_text(&f->local, INIT_TEXT_CONF);
         (p = strstr(p, INIT_FILES_REMOVED)); p++)
        last = raise_to_name(last, p + strlen(INIT_FILES_REMOVED));
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        last = raise_to_name(last, h->node);
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        if (!*h->node && h->port) {
            last = raise_to_name(last + 1, f->command == INIT_SET_UP ? "" : h->name);
            (void)snprintf(h->node, sizeof h->node, "pg%llu", (unsigned long long)last);
        } else if (!*h->node) {
            (void)str_copy(h->node, sizeof h->node, *h->member ? h->member : h->address);
        }
    }
}

/* Without --members, init adds a plain replica, also to a cluster of members. */
static bool becomes_member(const struct init_facts *f, const struct init_host *h)
{
    if (f->file != INIT_FILE_MEMBER)
        return f->members;
    return h->fate == INIT_FATE_JOINS && (f->members || f->command != INIT_SET_UP);
}

static void move_forward(struct init_facts *f, int from, int to)
{
    const struct init_host moved = f->hosts[from];
    BUG_ON(to > from);
    memmove(&f->hosts[to + 1], &f->hosts[to], (size_t)(from - to) * sizeof moved);
    f->hosts[to] = moved;
}

void init_roster_finish(struct init_facts *f)
{
    name_hosts(f);
    init_sites_place(f);
    f->n_servers = 0;
    for (int i = 0; i < f->n_hosts; i++) {
        struct init_host *h = &f->hosts[i];
        h->runs_tanist |= becomes_member(f, h);
        if (becomes_member(f, h) && !f->foreign_etcd && !h->runs_etcd) {
            h->runs_etcd = true;
            (void)str_copy(h->etcd_site, sizeof h->etcd_site, h->site);
        }
        if (h->port && h->fate != INIT_FATE_LEAVES)
            move_forward(f, i, f->n_servers++);
    }
}

void init_roster_choose_first(struct init_facts *f)
{
    for (int i = 0; i < f->n_servers; i++) {
        const struct init_host *h = &f->hosts[i];
        if (h->fate == INIT_FATE_STAYS && h->server.running &&
            strcmp(h->machine.data, "used") == 0) {
            move_forward(f, i, 0);
            return;
        }
    }
}
