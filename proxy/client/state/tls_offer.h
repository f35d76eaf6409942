/* Whether a client that asks for TLS gets it. Worker's thread.
 *
 * A listener's own certificate is offered only where the primary offers TLS: some drivers verify
 * whatever certificate they are offered, and would be locked out by one that the server lacks. */
#ifndef TANIST_CLIENT_TLS_OFFER_H
#define TANIST_CLIENT_TLS_OFFER_H

struct client;

enum tls_offer {
    TLS_OFFER_NO = 1,
    TLS_OFFER_YES,
    /* The daemon has just started, and no node has answered yet. This lasts two seconds at most. */
    TLS_OFFER_LATER
};

/* Returns the answer to the client's SSLRequest. */
enum tls_offer tls_offer(const struct client *c);

#endif
