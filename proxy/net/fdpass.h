/* Messages between two processes of ours on one machine, one of which takes over from the other: a word, a number, and descriptors
 * that pass over with it. Each message arrives whole or not at all, so any thread may send. */
#ifndef TANIST_PROXY_FDPASS_H
#define TANIST_PROXY_FDPASS_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"

enum { FDPASS_FDS_MAX = 128, FDPASS_WORD_MAX = 15 };

struct fdpass_msg {
    char word[FDPASS_WORD_MAX + 1];
    uint32_t number;
    int n_fds;
    int fds[FDPASS_FDS_MAX]; /* received: the caller's to close */
};

/* A place where the other process finds this one; the caller closes the descriptor and unlinks the path. */
int fdpass_listen(const char *path, struct err *e) MUST_CHECK;
/* The other process, which must belong to the same user or to root. Both return a descriptor. */
int fdpass_accept(int fd, int timeout_ms, struct err *e) MUST_CHECK;
int fdpass_connect(const char *path, struct err *e) MUST_CHECK;

/* The other process. */
int fdpass_pid(int fd);

/* Never waits: ERR_AGAIN if the other one is behind. The descriptors stay the caller's. */
int fdpass_send(int fd, const char *word, uint32_t number, const int *fds, int n_fds, struct err *e)
    MUST_CHECK;
/* ERR_AGAIN, ERR_EOF when the other process has ended, ERR_PROTO. */
int fdpass_recv(int fd, struct fdpass_msg *out, struct err *e) MUST_CHECK;
/* Waits for the next message. ERR_TIMEOUT. */
int fdpass_await(int fd, int timeout_ms, struct fdpass_msg *out, struct err *e) MUST_CHECK;

#endif
