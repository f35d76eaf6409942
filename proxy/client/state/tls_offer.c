#include "tls_offer.h"

#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"
#include "client.h"

/* The console must answer also while no node does. */
enum { FIRST_PROBE_WAIT = 2 * USEC_PER_SEC };

enum tls_offer tls_offer(const struct client *c)
{
    if (!c->entry.tls || c->st.tls)
        return TLS_OFFER_NO;
    if (!c->entry.tls_like_primary)
        return TLS_OFFER_YES;
    bool unknown = false;
    for (int i = 0; i < c->w->n_topos; i++) {
        const struct topology *t = worker_topo(c->w, i);
        if (t && t->tls == TOPO_TLS_OFFERED)
            return TLS_OFFER_YES;
        unknown |= !t || t->tls == TOPO_TLS_UNKNOWN;
    }
    if (!unknown)
        return TLS_OFFER_NO;
    return worker_now() - c->w->proxy->started_at < FIRST_PROBE_WAIT ? TLS_OFFER_LATER
                                                                     : TLS_OFFER_YES;
}
