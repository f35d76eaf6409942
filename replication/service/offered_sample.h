/* Takes a sample of the primary that a pool has taken in place of the monitoring role. It counts only
 * for what the primary shows (core/observe/visible.h), and never for its health. */
#ifndef TANIST_OFFERED_SAMPLE_H
#define TANIST_OFFERED_SAMPLE_H

#include "replication/core/observe/visible.h"

struct manager;

struct offered_sample {
    int cluster;
    char node[TOPO_NAME_MAX];
    /* The server that has answered, as in topo_node.server. */
    int64_t server;
    struct visible_sample visible;
};

/* This is pg/queries/sample.sql. It needs no privilege, and depends on no setting. */
extern const char offered_sample_sql[];

/* Manager's loop: takes the sample, unless it is of another server than the primary's. */
void offered_sample_take(struct manager *m, const struct offered_sample *sample);

#endif
