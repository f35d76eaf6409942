/* Tells a signed request from its repetition, without a clock. Pure.
 *
 * Each sending process draws a number for itself and counts its requests. The receiver remembers
 * which of each sender's latest requests it has taken, because they may overtake each other. It
 * forgets them only together with the secret that they were signed with. */
#ifndef TANIST_CORE_ONCE_H
#define TANIST_CORE_ONCE_H

#include <stdint.h>

#include "replication/base/attrs.h"

/* Requests of further senders are refused, and so is one that ONCE_WINDOW later ones have overtaken. */
enum { ONCE_SENDERS_MAX = 8192, ONCE_WINDOW = 512 };

struct once_stamp {
    uint64_t sender, serial;
};

/* Zeroed: empty. */
struct once {
    int n;
    struct once_sender {
        struct once_stamp latest;
        /* One bit for each serial of the window, at that serial modulo ONCE_WINDOW. */
        uint64_t taken[ONCE_WINDOW / 64];
    } senders[ONCE_SENDERS_MAX];
};

/* Returns true at most once for each stamp. Call it only for a request whose signature is right. */
bool once_take(struct once *o, struct once_stamp stamp) MUST_CHECK;

#endif
