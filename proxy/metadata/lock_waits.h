/* Which backends of a pool wait for locks, or sleep. The pool's worker requests each run of WATCH_LOCKS. */
#ifndef TANIST_METADATA_LOCK_WAITS_H
#define TANIST_METADATA_LOCK_WAITS_H

#include "proxy/context/note.h"
#include "watch.h"

enum { LOCK_WAITS_MAX = 1024 };

/* A request, and on the way back its answer. */
struct lock_waits {
    /* on_answer gets the answer on this loop. After a failure it is not called. */
    struct loop *from;
    note_fn *on_answer;
    int cluster;
    /* The group's id and the node's name identify the pool, which may end meanwhile. */
    uint64_t group;
    char node[TOPO_NAME_MAX];
    bool on_replica;
    usec_t began;
    int n;
    /* blockers is that of struct poolpolicy_lock_wait. */
    struct lock_wait {
        uint32_t pid;
        uint64_t blockers;
    } backends[LOCK_WAITS_MAX];
};

/* A note to the manager, with a struct lock_waits, starts a run. */
note_fn lock_waits_on_request;

watch_prepare lock_waits_prepare;
watch_parser lock_waits_parse;
watch_done lock_waits_done;

#endif
