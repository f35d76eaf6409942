/* Sockets that listen already and that were inherited from the process from which this one takes over, or systemd. Each listener
 * checks these before it opens a socket. Manager's thread. */
#ifndef TANIST_PROXY_INHERITED_H
#define TANIST_PROXY_INHERITED_H

#include <sys/socket.h>
#include <sys/types.h>

#include "replication/base/attrs.h"

enum { INHERITED_MAX = 128 };

struct inherited {
    int n;
    int fds[INHERITED_MAX];    /* owned; -1: taken */
    bool only6[INHERITED_MAX]; /* IPv4 has a socket of its own */
    struct sockaddr_storage at[INHERITED_MAX];
    /* Inodes of the sockets that systemd keeps open when this process closes them. */
    int n_held;
    ino_t held[INHERITED_MAX];
};

/* Takes fd. Closes it if it is no stream socket that listens: false. */
bool inherited_add(struct inherited *in, int fd);

/* Records that systemd keeps the socket of fd open. fd stays the caller's. */
void inherited_hold(struct inherited *in, int fd);
/* Returns whether inherited_hold was called with any descriptor of this socket. */
bool inherited_is_held(const struct inherited *in, int fd);

enum { INHERITED_NONE = -1, INHERITED_COVERED = -2 };
/* Returns a socket that listens there, the caller's from now on; NONE; or COVERED: one that was asked for by its IPv6 address takes
 * the connections of this one, too. */
int inherited_take(struct inherited *in, const struct sockaddr *addr) MUST_CHECK;

/* Those that nobody wanted; returns how many. */
int inherited_close(struct inherited *in);

#endif
