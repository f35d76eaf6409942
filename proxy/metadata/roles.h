/* Between roles.c (the manager's thread) and the workers' roles_ask.c and roles_learn.c. */
#ifndef TANIST_METADATA_ROLES_H
#define TANIST_METADATA_ROLES_H

#include <stdatomic.h>

#include "replication/base/loop.h"
#include "proxy/core/identity.h"
#include "proxy/conf/proxy_conf.h"

struct proxy;
struct table;
struct topology;
struct worker;

/* What a worker knows of a cluster. */
struct roles_look {
    usec_t asked_at;    /* when the last question was sent */
    usec_t fresh_until; /* later, a login has the manager ask again */
    uint64_t defaults;  /* proxy->defaults that the answer covers */
    usec_t moved_at;    /* before, some role was another; 0: that was never seen */
    /* Not 0: the query is broken, so any role may have changed at this time. It advances while the query stays broken. */
    usec_t distrusted_at;
    bool blind; /* no node could be asked: what was known holds */
};

struct role_row {
    char database[CONF_NAME_MAX], user[CONF_NAME_MAX];
    struct identity is;
};

/* Of one answer, for all workers. */
struct role_news {
    _Atomic uint32_t refs;
    int cluster;
    struct roles_look look;
    int n;
    struct role_row rows[]; /* sorted */
};

/* Of the worker; for its own thread. */
struct roles_look *roles_look_of(const struct worker *w, int cluster);
int role_row_compare(const void *a, const void *b);
/* Starts to watch the roles of all clusters. on_news is called for each answer and worker, and takes a reference if it keeps
 * the news. Returns NULL without memory. */
struct roles *roles_watch(struct proxy *p, void (*moved)(struct proxy *p, int cluster),
                          void (*on_news)(struct worker *w, struct role_news *news),
                          void (*fill_pairs)(struct worker *w, struct table *t));
void roles_free(struct roles *r);

/* Any thread. Returns true if a query about roles would go to the primary. t may be NULL. */
bool roles_primary_is_up(const struct topology *t);

/* From a worker: look, and at this database and user if they are given. */
struct role_want {
    struct loop_msg msg;
    struct proxy *proxy;
    int cluster;
    char database[CONF_NAME_MAX], user[CONF_NAME_MAX];
};
void roles_on_want(struct loop_msg *m, struct loop *on);

#endif
