/* One message over a connection of its own, which the other side closes when it has done what it can: a cancel request. The sender
 * embeds this; on one loop's thread. */
#ifndef TANIST_PROXY_ONESHOT_H
#define TANIST_PROXY_ONESHOT_H

#include "replication/base/bytes.h"
#include "inbuf.h"
#include "stream.h"
#include "tls_expiry.h"

enum { ONESHOT_MAX = 512 };

struct tls_ctx;

struct oneshot {
    uint8_t bytes[ONESHOT_MAX];
    struct writer message; /* of bytes; written before the start */
    int timeout_ms;        /* for the lookup of a name, and for each address */
    /* With a context, the message follows an SSLRequest and a handshake with this host. Both are
     * lent until on_end. If the other side declines, it is sent only if tls_optional is set. */
    struct tls_ctx *tls;
    const char *tls_host;
    bool tls_optional;
    /* Once. Why it could not be sent; NULL: it was taken, or took too long, or was ended. */
    void (*on_end)(struct oneshot *c, const struct err *why);
    void (*on_closed)(struct oneshot *c); /* later: the memory may go */
    /* The time was over before the other side had answered or closed, so it may still act. */
    bool timed_out;
    /* The other side may answer with these bytes before it closes. */
    uint8_t answer[4];
    size_t answer_n;
    /* With reply_max, those bytes are the length of a reply of at most that size, and timeout_ms is
     * the time for everything. The reply is lent during on_end, and may be incomplete. */
    size_t reply_max;
    struct inbuf reply;
    /* With an empty message, the connection ends after the handshake. This is its chain then. */
    struct tls_expiry presented;
    /* its own */
    struct stream st;
    uv_timer_t timer;
    uv_getaddrinfo_t resolve;
    struct addrinfo *addresses, *untried; /* the name's list, and the rest of it */
    bool resolving, ended, tls_declined;
};

/* If they fail, no callback comes. */
int oneshot_start(struct oneshot *c, struct loop *l, const struct sockaddr *addr,
                  socklen_t addr_len, struct err *e) MUST_CHECK;
/* Tries the addresses of host in turn, until one accepts the connection. */
int oneshot_start_by_name(struct oneshot *c, struct loop *l, const char *host, const char *port,
                          struct err *e) MUST_CHECK;
/* Takes fd, a connected socket, also on failure. */
int oneshot_start_on(struct oneshot *c, struct loop *l, int fd, struct err *e) MUST_CHECK;
void oneshot_end(struct oneshot *c); /* idempotent */

#endif
