#include "init_address.h"

#include <string.h>

bool init_address_concerns(const struct init_facts *f, const struct init_host *h)
{
    return h->runs_tanist && !init_facts_departs(f, h);
}

bool init_address_is_new(const struct init_facts *f)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (strcmp(h->machine.virtual_address, f->virtual_address) == 0)
            return false;
    return *f->virtual_address;
}

bool init_address_needs_change(const struct init_facts *f, const struct init_host *h)
{
    return init_address_concerns(f, h) && h->machine.keepalived_outdated &&
           *h->machine.virtual_address;
}

bool init_address_needs_start(const struct init_facts *f, const struct init_host *h)
{
    return init_address_concerns(f, h) && h->machine.keepalived_outdated &&
           !*h->machine.virtual_address;
}

void init_address_check(const struct init_facts *f, struct strbuf *why)
{
    int holders = 0;
    if (!init_address_is_new(f))
        return;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        holders += init_address_concerns(f, h) && !*h->failure && !h->machine.off_link;
    if (holders < 2)
        strbuf_addf(why,
                    "%s can move only within the network of the members, and fewer than two of "
                    "them are in its network. Name a free address of theirs, or use tanist config "
                    "haproxy",
                    f->virtual_address);
}

void init_address_explain(const struct init_facts *f, struct strbuf *b)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (init_address_concerns(f, h) && h->machine.off_link)
            strbuf_addf(b, "%s is not in the network of %s, and never gets that address.\n",
                        h->node, f->virtual_address);
    if (init_address_is_new(f))
        strbuf_adds(b, "Warning: a virtual address works only where a host may announce an address "
                       "by ARP. Most clouds forbid that; use `tanist config haproxy` there. Any "
                       "machine in the same network can disturb or take the address, so clients "
                       "should verify tanist's certificate.\n");
}
