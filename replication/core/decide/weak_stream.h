/* A replica that streams with less protection than `monitor` demands. Pure.
 *
 * A stricter login may fail on the node, for example for want of a file, and commits would then
 * wait for that replica. So node_command tries it there first, and only what has worked is written.
 * Until then the replica keeps its stream. */
#ifndef TANIST_CORE_WEAK_STREAM_H
#define TANIST_CORE_WEAK_STREAM_H

#include "node_report.h"
#include "slots.h"

enum weak_stream_step { WEAK_STREAM_NOTHING = 0, WEAK_STREAM_TRY, WEAK_STREAM_WRITE };

/* Of one node. Zeroed at first. */
struct weak_stream {
    /* The step that is under way. */
    enum weak_stream_step running;
    /* The keywords of TLS that have worked on the node and are not written yet, or empty. */
    char tried[NODE_REPORT_TEXT_MAX];
    int failures;
    usec_t not_before;
};

/* Returns the step that shall begin now. `floor` is the protection of `monitor`. */
enum weak_stream_step weak_stream_next(struct weak_stream *w, const struct slots_look *l, int node,
                                       struct protection floor);
/* Takes the end of that step. `tried` is what a trial has reported, and empty for a write. */
void weak_stream_ended(struct weak_stream *w, bool worked, const char *tried, usec_t now);

#endif
