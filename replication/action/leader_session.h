/* The session on the primary by which a leader without etcd shows the other tanists that it runs, and what it does
 * (core/observe/leader_info.h). Manager's loop only. */
#ifndef TANIST_LEADER_SESSION_H
#define TANIST_LEADER_SESSION_H

#include "replication/core/observe/view.h"
#include "replication/pg/pgcontrol.h"

struct leader_session {
    struct pgcontrol control;
    /* The name that the session has, or gets when it is open. */
    char name[LEADER_NAME_MAX];
    /* When this session got its first name, and when the first one since leader_session_close() did. 0: not yet. */
    usec_t named_at, first_named_at;
    /* The present series of failures has been logged. */
    bool complained;
};

/* Prepares s, which may be freed after leader_session_close(). */
void leader_session_init(struct leader_session *s, uv_loop_t *loop, const struct clock *clock);
/* Keeps a session with the name of `self` on the node n, which `to` reaches. Call it after each probe and each change of `self`. */
void leader_session_keep(struct leader_session *s, const struct pgconn_target *to,
                         const struct view_node *n, const struct leader_info *self);
/* Ends the session, if there is one. */
void leader_session_close(struct leader_session *s);

#endif
