#include "init_facts.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/networks.h"

bool init_facts_grows(const struct init_facts *f)
{
    return f->command == INIT_SET_UP || f->command == INIT_ADD || f->command == INIT_REPLACE;
}

bool init_facts_departs(const struct init_facts *f, const struct init_host *h)
{
    return f->command == INIT_UNDO || h->fate == INIT_FATE_LEAVES;
}

bool init_facts_departs_here(const struct init_facts *f)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->fate == INIT_FATE_LEAVES && h->machine.here && h->runs_tanist)
            return true;
    return f->command == INIT_UNDO;
}

const struct init_host *init_facts_here(const struct init_facts *f)
{
    for (int i = f->n_hosts - 1; i >= 0; i--)
        if (f->hosts[i].machine.here)
            return &f->hosts[i];
    return NULL;
}

bool init_facts_is_other_member(const struct init_host *h)
{
    return h->listed && h->runs_tanist && !h->machine.here &&
           strcmp(h->machine.conf, "member") == 0;
}

bool init_facts_lists(const char *list, const char *word)
{
    while (*list) {
        const size_t n = strcspn(list, ", ");
        if (n > 0 && slice_eq((struct slice){list, n}, word))
            return true;
        list += n > 0 ? n : 1;
    }
    return false;
}

bool init_facts_is_loopback(const char *address)
{
    return networks_is_loopback(slice_of(address));
}

bool init_facts_in_cluster(const struct init_facts *f, const struct init_host *h)
{
    BUG_ON(f->n_hosts < 1);
    return h->server.system_id && h->server.system_id == f->hosts[0].server.system_id;
}

const struct init_host *init_facts_primary(const struct init_facts *f)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (init_facts_in_cluster(f, h) && h->server.running && !h->server.in_recovery &&
            !h->protected)
            return h;
    return NULL;
}

const char *init_facts_manager(const struct init_facts *f)
{
    BUG_ON(f->n_hosts < 1);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (*h->server.manager)
            return h->server.manager;
    /* Many services show no sign, but none gives its customers a superuser. */
    return f->hosts[0].server.superuser ? NULL : "a managed service";
}

bool init_facts_owns_machines(const struct init_facts *f)
{
    return !f->sql_only && !init_facts_manager(f);
}
