/* The command FORGET MEMBER (core/coordination/coord_forget.h). It runs on the member that gets it. Manager's loop only. */
#ifndef TANIST_CLUSTER_FORGET_H
#define TANIST_CLUSTER_FORGET_H

#include "manager_cmd.h"

struct cluster;

/* Part of struct cluster: the command that waits for etcd, if `done` is set. */
struct cluster_forget {
    manager_done_cb done;
    void *arg;
    usec_t until;
};

/* Calls `done` once, possibly before the return: when etcd has no key of that member, or with the reason why it stays. */
void cluster_forget(struct cluster *c, const char *member, manager_done_cb done, void *arg);
/* Answers a waiting command if it has ended. Call it at every tick and after every answer of etcd. */
void cluster_forget_tick(struct cluster *c);
/* Answers a waiting command with e. */
void cluster_forget_end(struct cluster *c, const struct err *e);

#endif
