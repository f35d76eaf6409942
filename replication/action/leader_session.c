#include "leader_session.h"

#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

EMBED_SQL(leader_session_sql, SQL_FILE("leader_session"));

enum { TIMEOUT = 5 * USEC_PER_SEC };

static void log_failure(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct leader_session *s = arg;
    (void)fail;
    if (!s->complained)
        LOG_AT(LOG_INFO, "office.failed",
               LOG_KV({"node", s->control.node}, {"sqlstate", e->sqlstate}),
               "the leader's session on %s cannot be opened yet: %s", s->control.node, e->text);
    s->complained = true;
}

static void on_named(void *arg, const struct pgresult *r, const struct err *e,
                     enum pgconn_fail fail)
{
    struct leader_session *s = arg;
    if (!r) {
        log_failure(s, e, fail);
        pgcontrol_fail(&s->control);
        return;
    }
    s->complained = false;
    if (!s->named_at)
        s->named_at = clock_now(s->control.clock);
    if (!s->first_named_at)
        s->first_named_at = s->named_at;
}

static void send_name(struct leader_session *s)
{
    const char *const params[] = {s->name, s->first_named_at ? "f" : "t"};
    const struct pgconn_query q = {
        .sql = leader_session_sql, .params = params, .n_params = 2, .timeout = TIMEOUT};
    pgcontrol_query(&s->control, &q, on_named);
}

static void on_connected(void *arg)
{
    struct leader_session *s = arg;
    s->named_at = 0;
    send_name(s);
}

void leader_session_keep(struct leader_session *s, const struct pgconn_target *to,
                         const struct view_node *n, const struct leader_info *self)
{
    char name[LEADER_NAME_MAX];
    leader_info_name(self, name);
    /* The server has ended the session while the network was down. */
    if (s->control.state == PGCONTROL_IDLE && pgcontrol_reaches(&s->control, to) &&
        n->clock_asked > s->named_at && !n->obs.leader.claim)
        pgcontrol_fail(&s->control);
    if (s->control.state == PGCONTROL_CLOSED && n->health.verdict != HEALTH_OK)
        return;
    const bool idle = pgcontrol_ensure(&s->control, to);
    if (s->control.state == PGCONTROL_BUSY || strcmp(name, s->name) == 0)
        return;
    (void)str_copy(s->name, sizeof(s->name), name);
    if (idle)
        send_name(s);
}

void leader_session_close(struct leader_session *s)
{
    pgcontrol_close(&s->control);
    s->first_named_at = 0;
}

void leader_session_init(struct leader_session *s, uv_loop_t *loop, const struct clock *clock)
{
    static const struct pgcontrol_kind kind = {.connect_timeout = TIMEOUT,
                                               .pause_min = USEC_PER_SEC / 4,
                                               .pause_max = USEC_PER_SEC,
                                               .on_connected = on_connected,
                                               .on_failed = log_failure};
    *s =
        (struct leader_session){.control = {.kind = &kind, .loop = loop, .clock = clock, .arg = s}};
}
