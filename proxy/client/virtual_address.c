#include "virtual_address.h"

#include "proxy/context/worker.h"
#include "proxy/net/own_address.h"
#include "proxy/client/state/client.h"

/* An absence counts only for one sweep, because a later client proves that the address is back. */
static bool is_lost(struct worker_clients *all, const char *address, usec_t now)
{
    if (now - all->address_checked_at >= (all->address_lost ? 1 : USEC_PER_SEC)) {
        all->address_checked_at = now;
        all->address_lost = own_address_is_absent(address);
    }
    return all->address_lost;
}

void virtual_address_tick(struct client *c, usec_t now)
{
    const char *address = c->w->conf->repl.coordination.virtual_address;
    BUG_ON(c->state == CLIENT_CLOSED);
    if (LIKELY(!*address))
        return;
    if (c->links.address == CLIENT_ADDRESS_UNKNOWN)
        c->links.address =
            own_address_has_socket(address, c->st.fd) ? CLIENT_ADDRESS_VIRTUAL : CLIENT_ADDRESS_OWN;
    if (c->links.address == CLIENT_ADDRESS_VIRTUAL && is_lost(&c->w->clients, address, now))
        client_close(c, "the virtual address has moved to another member");
}
