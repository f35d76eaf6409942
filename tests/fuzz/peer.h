/* The test's end of a socket pair: a client or a server connection of the daemon. Nothing blocks. */
#ifndef TANIST_FUZZ_PEER_H
#define TANIST_FUZZ_PEER_H

#include "replication/base/bytes.h"
#include "replication/base/str.h"
#include "proxy/net/inbuf.h"
#include "proxy/wire/frame.h"

/* A zeroed peer is closed. */
struct peer {
    char name;
    bool open;
    /* A stalled peer does not read. */
    bool stalled;
    int fd;
    struct inbuf in, out;
    /* Bytes at the start of `in` that were taken, and bytes at the start of `out` that may be sent. */
    size_t taken, released;
};

struct message {
    uint8_t type;
    const uint8_t *body;
    size_t n;
};

/* Returns true if TANIST_FUZZ_TRACE is set: then the log and all bytes go to standard error. */
bool peer_traces(void);

/* Returns the daemon's end, owned. */
int peer_open(struct peer *p, char name);
/* Idempotent. */
void peer_close(struct peer *p);

/* These append to the output, and do not release it. */
void peer_add(struct peer *p, struct slice bytes);
void peer_add_written(struct peer *p, const struct writer *w);
void peer_add_message(struct peer *p, uint8_t type, struct slice body);

/* Replaces n bytes of the output at `at` by a message, or by nothing if its type is 0. */
void peer_replace(struct peer *p, size_t at, size_t n, const struct message *m);

/* Sends released bytes. Returns true if the socket took some. */
bool peer_send(struct peer *p);
/* Returns true if bytes came, or if the daemon closed its end, which closes the peer. */
bool peer_receive(struct peer *p);
/* Takes the next whole message of the input. It is borrowed until peer_receive. */
enum frame_result peer_next(struct peer *p, enum frame_dir dir, struct message *out);

#endif
