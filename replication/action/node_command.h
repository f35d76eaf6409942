/* Runs one action of node_command: its environment, its output and its result. The owner's loop only. */
#ifndef TANIST_NODE_COMMAND_H
#define TANIST_NODE_COMMAND_H

#include <uv.h>

#include "replication/base/clock.h"
#include "replication/core/decide/node_report.h"

struct node_command;

struct node_command_place {
    const char *name, *host; /* NULL: there is none */
    unsigned port;
};

enum { NODE_COMMAND_SOURCES_MAX = 4096 };

/* The copy that a stop or a clone belongs to. */
enum node_copy { NODE_COPY_NONE = 0, NODE_COPY_BESIDE, NODE_COPY_IN_PLACE };

/* Texts are lent for the call. Those that are NULL, and numbers that are 0, are passed as empty. */
struct node_command_spec {
    const char *command;
    enum node_action action;
    enum node_copy copy;
    /* The data may be of any timeline of a site that a takeover has given up. */
    bool abandoned;
    const char *cluster;
    struct node_command_place node, primary;
    /* A replica near the node, from which a copy may be taken. */
    struct node_command_place relay;
    uint64_t epoch, system_identifier;
    uint32_t timeline;
    const char *monitor, *password_file, *slot, *replication_user;
    /* Of a check: the nodes that it may have to stream from, as HOST:PORT, one on each line. */
    const char *sources;
    /* For the stop or restart of a primary: the value of TANIST_END_SENDERS, which FX_STOP has
     * returned (actions.h). */
    const char *end_senders;
    usec_t timeout; /* of a rewind and a clone: since their last line of output */
};

/* The report is lent for the call. e has the command's own sentence, unless the result is DONE. */
typedef void (*node_command_cb)(void *arg, const struct node_report *r, const struct err *e);

/* Returns a handle that is valid until the callback, or NULL with e set. The callback comes once,
 * never from within this call. Free text of the command is logged. */
struct node_command *node_command_start(uv_loop_t *loop, const struct node_command_spec *spec,
                                        node_command_cb cb, void *arg, struct err *e);
/* Returns what it has said so far (borrowed). */
const struct node_report *node_command_report(const struct node_command *n);
/* Ends its processes. The callback comes with ERR_CANCELED when all are gone. May be repeated. */
void node_command_cancel(struct node_command *n, const char *why);

#endif
