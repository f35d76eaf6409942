/* The order in which a node may send the messages of a login. Pure.
 *
 * A node that has begun SCRAM must prove that it knows the verifier: it can neither skip its signature nor ask for the password in
 * another way. Source: PostgreSQL documentation, "Message Flow", "Start-up" and "SASL Authentication". */
#ifndef TANIST_CORE_LOGIN_ORDER_H
#define TANIST_CORE_LOGIN_ORDER_H

#include <stddef.h>
#include <stdint.h>

enum login_order {
    ORDER_VIOLATED = 0,
    ORDER_STARTED, /* the start-up packet was sent */
    ORDER_PASSWORD_ASKED,
    ORDER_MD5_ASKED,
    ORDER_SASL_BEGUN,
    ORDER_SASL_CONTINUED,
    ORDER_SASL_ENDED,
    ORDER_AUTHENTICATED,
    ORDER_READY, /* the first ReadyForQuery came, and the identity query runs */
    ORDER_NR
};

/* Returns the state after a message of this type and body, or ORDER_VIOLATED if the node must not send it now. A request for an
 * unknown method leaves ORDER_STARTED as it is: the caller refuses it in its own words. */
enum login_order login_order_next(enum login_order now, uint8_t type, const uint8_t *body,
                                  size_t n);

#endif
