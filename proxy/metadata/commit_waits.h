/* Whether a backend is within a commit. A worker requests a run of WATCH_COMMIT_WAITS before it sends a cancel request. */
#ifndef TANIST_METADATA_COMMIT_WAITS_H
#define TANIST_METADATA_COMMIT_WAITS_H

#include "proxy/context/note.h"
#include "watch.h"

enum commit_wait_answer { COMMIT_WAIT_UNKNOWN = 0, COMMIT_WAIT_NO, COMMIT_WAIT_YES };

/* A request, and on the way back its answer. */
struct commit_wait {
    /* on_answer is called on this loop, also after a failed query. Only a dropped note prevents that. */
    struct loop *from;
    note_fn *on_answer;
    /* The sender's number for the request. */
    uint64_t id;
    int cluster;
    char node[TOPO_NAME_MAX];
    uint32_t pid;
    enum commit_wait_answer answer;
};

/* A note to the manager, with a struct commit_wait, starts a run. */
note_fn commit_waits_on_request;

watch_prepare commit_waits_prepare;
watch_parser commit_waits_parse;
watch_done commit_waits_done;

#endif
