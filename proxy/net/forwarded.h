/* The PROXY protocol, versions 1 and 2: with it a proxy in front, such as HAProxy, tells whom it speaks for before it passes the client's first
 * byte on. Pure. */
#ifndef TANIST_NET_FORWARDED_H
#define TANIST_NET_FORWARDED_H

#include <stddef.h>
#include <stdint.h>

enum {
    FORWARDED_MAX = 2048
}; /* a header has a hundred bytes or so; version 2 may add what we do not need */

enum forwarded_kind {
    FORWARDED_MORE = 0, /* incomplete; nothing wrong so far */
    FORWARDED_BAD,
    FORWARDED_ITSELF, /* the proxy speaks for itself, as its health checks do */
    FORWARDED_CLIENT
};

struct forwarded {
    size_t total;  /* bytes of the header */
    char peer[64]; /* of a client: "address:port", as stream_name writes it */
};

/* Reads the header at the start of n > 0 bytes. A CancelRequest needs none: FORWARDED_ITSELF, and
 * total is 0. */
enum forwarded_kind forwarded_parse(const uint8_t *p, size_t n, struct forwarded *out);

#endif
