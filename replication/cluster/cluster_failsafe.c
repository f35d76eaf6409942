#include "cluster_failsafe.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cluster_state.h"
#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/log.h"
#include "replication/base/statefile.h"
#include "replication/base/str.h"
#include "replication/core/coordination/coord_text.h"

enum { TIMEOUT = 2 * USEC_PER_SEC, CONNECT_PAUSE = 200 * USEC_PER_MS };
static const usec_t SAVE_PAUSE = 10 * USEC_PER_SEC;

enum { FILE_PATH_MAX = 1024, PARAMETER_MAX = 32 };

EMBED_SQL(failsafe_sql_message, SQL_FILE("failsafe_message"));
EMBED_SQL(failsafe_sql_revoke, SQL_FILE("failsafe_revoke"));

/* ---- the file ---- */

static void file_path(const struct cluster *c, char path[FILE_PATH_MAX])
{
    snprintf(path, FILE_PATH_MAX, "%s/%s.failsafe", c->journal.dir, c->conf.name);
}

/* An unreadable file counts as missing. That is safe: with a new id this member is in no old roster. */
static void recall(struct cluster *c)
{
    char path[FILE_PATH_MAX], text[FAILSAFE_TEXT_MAX] = "";
    struct failsafe_record r;
    file_path(c, path);
    FILE *f = fopen(path, "re");
    if (f) {
        text[fread(text, 1, sizeof(text) - 1, f)] = '\0';
        (void)fclose(f);
    }
    const bool found = coord_read_failsafe(text, &r);
    if (!found)
        r = (struct failsafe_record){.id = cluster_random()};
    failsafe_recall(c->coord, &r, found, clock_now(c->clock));
}

void cluster_failsafe_save(struct cluster *c)
{
    struct cluster_failsafe *s = &c->member_status.failsafe;
    const struct failsafe *f = &c->coord->failsafe;
    char path[FILE_PATH_MAX], text[FAILSAFE_TEXT_MAX];
    struct strbuf b;
    struct err e = {0};
    if (!f->unsaved || c->retired || clock_now(c->clock) < s->save_at)
        return;
    file_path(c, path);
    strbuf_init(&b, text, sizeof(text));
    coord_write_failsafe(&f->record, &b);
    BUG_ON(b.truncated);
    if (statefile_replace(c->journal.dir, path, (struct slice){b.p, b.n}, &e) == 0) {
        failsafe_saved(c->coord);
        s->save_at = 0;
        return;
    }
    if (!s->save_at)
        log_event(LOG_ERROR, "failsafe.unsaved", LOG_KV({"cluster", c->conf.name}), 1,
                  "an outage of etcd may stop writes until this file can be written: %s", e.text);
    s->save_at = clock_now(c->clock) + SAVE_PAUSE;
}

/* A stale journal would let a restarted member confirm an old primary. Truncating this file prevents that, also on a full disk. */
static void void_stale_file(const struct cluster *c)
{
    const struct failsafe *f = &c->coord->failsafe;
    char path[FILE_PATH_MAX];
    if (!c->journal.broken || c->retired || !f->id || f->withdrawn_from ||
        (f->record.generation == c->coord->newest.generation && !f->unsaved))
        return;
    file_path(c, path);
    if (truncate(path, FAILSAFE_ID_BYTES) != 0)
        LOG_AT(LOG_DEBUG, "failsafe.unsaved", LOG_KV({"cluster", c->conf.name}),
               "%s cannot be truncated: error %d", path, errno);
}

/* ---- the session ---- */

void cluster_failsafe_close(struct cluster *c)
{
    pgcontrol_close(&c->member_status.failsafe.control);
}

/* The session is closed after a failure, because each counter must follow the answer to the one before. */
static void on_failure(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct cluster *c = arg;
    struct cluster_failsafe *s = &c->member_status.failsafe;
    (void)fail;
    (void)str_copy(s->trouble, sizeof(s->trouble), e->text);
    pgcontrol_fail(&s->control);
}

static void on_lost(void *arg, const struct err *e)
{
    on_failure(arg, e, PGCONN_CLOSED);
}

static void on_connected(void *arg)
{
    cluster_mark_dirty(arg);
}

static const struct pgcontrol_kind session_kind = {.connect_timeout = TIMEOUT,
                                                   .pause_min = CONNECT_PAUSE,
                                                   .pause_max = CONNECT_PAUSE,
                                                   .on_connected = on_connected,
                                                   .on_failed = on_failure,
                                                   .on_lost = on_lost};
static const struct pgcontrol_kind successor_kind = {
    .connect_timeout = TIMEOUT, .pause_min = CONNECT_PAUSE, .pause_max = TIMEOUT};

void cluster_failsafe_load(struct cluster *c)
{
    struct cluster_failsafe *s = &c->member_status.failsafe;
    s->control = s->successor = (struct pgcontrol){
        .kind = &session_kind, .loop = &c->loop->uv, .clock = c->clock, .arg = c};
    s->control.successor = &s->successor;
    s->successor.kind = &successor_kind;
    if (!c->journal.dir[0])
        return;
    recall(c);
    cluster_failsafe_save(c);
}

/* After a reload the successor takes over just before a query, so the other members hardly miss a
 * message. They would not see a session of another role, so that has to wait for the next session. */
static struct pgcontrol *newest_session(struct cluster_failsafe *s)
{
    if (s->successor.state == PGCONTROL_IDLE &&
        strcmp(s->successor.peer.role, s->control.peer.role) == 0)
        pgcontrol_move(&s->control, &s->successor);
    return &s->control;
}

static void on_messages(void *arg, const struct pgresult *r, const struct err *e,
                        enum pgconn_fail fail)
{
    struct cluster *c = arg;
    struct failsafe_answer a = {0};
    if (!r) {
        on_failure(c, e, fail);
        return;
    }
    if (!pgresult_rows(r)) {
        on_failure(c, &(struct err){.text = "a new member has revoked the roster"}, fail);
        return;
    }
    c->member_status.failsafe.trouble[0] = '\0';
    for (int i = 0; i < pgresult_rows(r) && a.n_rows < FAILSAFE_SESSIONS_MAX; i++) {
        const char *lsn = pgresult_text(r, i, 0), *pid = pgresult_text(r, i, 1);
        const char *message = pgresult_text(r, i, 2);
        int64_t number;
        if (!lsn || !lsn_parse(lsn, &a.lsn) || !pid || !message || !str_to_i64(pid, &number))
            continue;
        a.rows[a.n_rows].pid = (int)number;
        (void)str_copy(a.rows[a.n_rows++].message, FAILSAFE_MESSAGE_MAX, message);
    }
    failsafe_learn(c->coord, &a, &c->memory, clock_now(c->clock));
    cluster_mark_dirty(c);
}

static void on_revoked(void *arg, const struct pgresult *r, const struct err *e,
                       enum pgconn_fail fail)
{
    struct cluster *c = arg;
    if (!r) {
        on_failure(c, e, fail);
        return;
    }
    c->member_status.failsafe.trouble[0] = '\0';
    if (pgresult_rows(r) != 1 || !pgresult_text(r, 0, 0))
        return;
    failsafe_revoked(c->coord);
    log_event(LOG_WARNING, "failsafe.revoked", LOG_KV({"cluster", c->conf.name}), 1,
              "no member of the roster uses etcd or the primary, so this tanist may lead; large "
              "object %s on the primary keeps those members from writing without etcd. Remove it "
              "with lo_unlink() only when they are gone for good",
              pgresult_text(r, 0, 0));
    cluster_mark_dirty(c);
}

/* The high bit keeps the OID away from 0, and from those that a young server has assigned. */
static void format_oid(char oid[PARAMETER_MAX], uint64_t mark)
{
    snprintf(oid, PARAMETER_MAX, "%" PRIu32, (uint32_t)(mark >> 32) | UINT32_C(0x80000000));
}

static void send_query(struct cluster *c, usec_t now)
{
    struct coord *k = c->coord;
    char oid[PARAMETER_MAX], text[FAILSAFE_MESSAGE_MAX];
    const char *params[] = {oid, text};
    struct pgconn_query q = {
        .sql = failsafe_sql_message, .params = params, .n_params = 2, .timeout = TIMEOUT};
    if (failsafe_message(k, now, text)) {
        format_oid(oid, k->failsafe.record.roster.mark);
        pgcontrol_query(newest_session(&c->member_status.failsafe), &q, on_messages);
    } else if (failsafe_revoke(k, now)) {
        format_oid(oid, k->failsafe.revoking.mark);
        snprintf(text, sizeof(text), "%lld ms", (long long)(coord_lease_ttl(k) / USEC_PER_MS));
        q.sql = failsafe_sql_revoke;
        pgcontrol_query(newest_session(&c->member_status.failsafe), &q, on_revoked);
    }
}

static void keep_session(struct cluster *c)
{
    struct cluster_failsafe *s = &c->member_status.failsafe;
    const usec_t now = clock_now(c->clock);
    const int i = failsafe_node(c->coord, &c->view, &c->memory, now);
    if (i < 0) {
        pgcontrol_close(&s->control);
        s->trouble[0] = '\0';
        return;
    }
    const struct pgconn_target to = node_target(c->nodes[i]);
    if (pgcontrol_ensure(&s->control, &to))
        send_query(c, now);
}

/* ---- reports ---- */

static void describe_waiting(const struct cluster *c, struct strbuf *b)
{
    const struct cluster_failsafe *s = &c->member_status.failsafe;
    const char *missing = failsafe_missing(c->coord, clock_now(c->clock));
    strbuf_adds(b, "failsafe mode cannot renew the write lease: ");
    if (s->trouble[0])
        strbuf_addf(b, "the primary does not take its session (%s)", s->trouble);
    else if (s->control.state == PGCONTROL_CLOSED)
        strbuf_addf(b, "%s is not seen as the newest primary", c->coord->failsafe.record.primary);
    else if (missing)
        strbuf_addf(b, "member %s does not confirm the primary; start it, or etcd", missing);
    else
        strbuf_adds(b, "the members have not all confirmed the primary yet");
}

static void describe_excluded(const struct cluster *c, struct strbuf *b)
{
    const struct roster *r = &c->coord->failsafe.roster;
    strbuf_addf(b,
                "this tanist cannot be the leader: earlier members may be writing in failsafe "
                "mode. It leads once one of them reaches etcd, or the primary shows that none is "
                "left. If they and the primary are gone for good, delete the key %s/%s/failsafe. "
                "They are",
                c->member_status.agree.prefix, c->conf.name);
    for (int i = 0; i < r->n; i++)
        strbuf_addf(b, "%s %s", i ? "," : "", r->members[i].name);
    if (c->member_status.failsafe.trouble[0])
        strbuf_addf(b, ". The primary cannot be asked: %s", c->member_status.failsafe.trouble);
}

bool cluster_failsafe_describe(const struct cluster *c, struct strbuf *b)
{
    const enum failsafe_state state = failsafe_state_of(c->coord, clock_now(c->clock));
    if (state == FAILSAFE_ACTIVE)
        strbuf_adds(b, "failsafe mode: writes go on without etcd, because all members confirm the "
                       "primary; no failover can start");
    else if (state == FAILSAFE_WAITING)
        describe_waiting(c, b);
    else if (state == FAILSAFE_EXCLUDED)
        describe_excluded(c, b);
    else
        return false;
    return true;
}

/* A member that starts or joins is waiting or excluded for a moment, which is not logged. */
static void log_state(struct cluster *c)
{
    static const struct {
        const char *event;
        enum log_level level;
        usec_t after;
    } states[FAILSAFE_STATE_NR] = {
        [FAILSAFE_ACTIVE] = {"failsafe.active" /* event */, LOG_WARNING, 0},
        [FAILSAFE_WAITING] = {"failsafe.waiting" /* event */, LOG_ERROR, 2 * USEC_PER_SEC},
        [FAILSAFE_EXCLUDED] = {"failsafe.excluded" /* event */, LOG_ERROR, 4 * USEC_PER_SEC},
    };
    struct cluster_failsafe *s = &c->member_status.failsafe;
    const usec_t now = clock_now(c->clock);
    const enum failsafe_state state = failsafe_state_of(c->coord, now);
    char text[1024];
    struct strbuf b;
    if (state != s->state)
        s->since = now;
    s->state = state;
    if (state == s->logged || now - s->since < states[state].after || coord_counted(c->coord))
        return;
    s->logged = state;
    strbuf_init(&b, text, sizeof(text));
    if (cluster_failsafe_describe(c, &b))
        log_event(states[state].level, states[state].event, LOG_KV({"cluster", c->conf.name}), 1,
                  "%s", text);
}

/* In follow mode another manager promotes without asking the members. A process that was replaced by a restart is put into follow
 * mode too, but keeps its setting. */
bool cluster_failsafe_enabled(const struct cluster *c)
{
    if (c->retired)
        return c->coord->policy.failsafe;
    return c->member_status.failsafe.wanted && c->journal.dir[0] &&
           c->policy.decide.mode != FAILOVER_FOLLOW;
}

void cluster_failsafe_tick(struct cluster *c)
{
    struct coord *k = c->coord;
    if (c->close.pending || c->member_status.parting)
        return;
    /* The new process of a failed restart may have confirmed leases, and changed the file. */
    if (k->failsafe.retired && !c->retired && c->journal.dir[0])
        recall(c);
    k->failsafe.retired = c->retired;
    k->policy.failsafe = cluster_failsafe_enabled(c);
    cluster_failsafe_save(c);
    void_stale_file(c);
    keep_session(c);
    log_state(c);
}
