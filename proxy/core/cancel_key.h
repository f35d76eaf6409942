/* The key that a session may be cancelled with. Its pid holds member (members.h), worker and slot, or is that of the session's dedicated
 * backend (pool/home.h); its secret is random, 4 bytes in protocol 3.0 and 32 in 3.2. Pure. */
#ifndef TANIST_CORE_CANCEL_KEY_H
#define TANIST_CORE_CANCEL_KEY_H

#include <stdint.h>

#include "proxy/wire/startup.h"

struct cancel_key {
    uint32_t len;
    uint8_t bytes[STARTUP_KEY_MAX];
};

/* Numbers below are those of processes (home.h): Linux has at most 2^22. */
#define KEY_PID_VIRTUAL (1u << 24)

enum { KEY_SLOT_BITS = 18, KEY_WORKER_BITS = 6 };

/* Set in what one tanist passes on to another, which does not do so again. */
#define KEY_PID_PASSED_ON (1u << 31)

/* Never 0 and never negative: drivers take such a pid for none and send no cancel requests. Slots may have more bits: then two clients
 * get the same pid, and only their secrets differ. */
static inline uint32_t cancel_pid(int member, int worker, uint32_t slot)
{
    return ((uint32_t)member + 1) << 24 | (uint32_t)worker << KEY_SLOT_BITS |
           (slot & ((1u << KEY_SLOT_BITS) - 1));
}
static inline int cancel_member(uint32_t pid)
{
    return pid < KEY_PID_VIRTUAL ? 0 : (int)(pid >> 24) - 1;
}
/* Returns the worker, or 0 for a backend's pid. The process that made the key may have had more workers. */
static inline int cancel_worker(uint32_t pid, int n_workers)
{
    const uint32_t worker = (pid >> KEY_SLOT_BITS) % (1U << KEY_WORKER_BITS);
    return pid < KEY_PID_VIRTUAL ? 0 : (int)(worker % (uint32_t)n_workers);
}

#endif
