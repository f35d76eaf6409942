#include "wal_receiver.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/core/wal/wal_message.h"
#include "replication/core/wal/wal_parser.h"
#include "replication/pg/pgcontrol.h"
#include "proxy/context/proxy.h"
#include "last_commits.h"
#include "wal_senders.h"

/* Silence is counted in ticks, so that a stall of this process does not count. */
enum { TICK_MS = 400, SILENT_TICKS_MAX = 8, TIMEOUT = 5 * USEC_PER_SEC };

static const char SENDER_OPTIONS[] = "-c wal_sender_timeout=2s";
static_assert(WAL_SENDER_TIMEOUT == 2 * USEC_PER_SEC, "SENDER_OPTIONS must set that timeout");

EMBED_SQL(wal_receiver_sql_start, SQL_FILE("wal_start"));
enum { COL_LSN = 0, COL_TIMELINE, COL_INCARNATION, COL_PAGE, COL_SEGMENT, COL_NEXT_XID };

/* The phases follow each other in this order, and each can lead to the last. */
enum receiver_phase {
    RECEIVER_CONNECTING = 0,
    RECEIVER_REQUESTED, /* START_REPLICATION was sent. */
    RECEIVER_STREAMING,
    RECEIVER_ENDED
};

struct wal_receiver {
    struct wal_receivers *all;
    struct wal_attempt attempt;
    enum receiver_phase phase;
    struct pgcontrol session, sender;
    uv_timer_t timer;
    int silent_ticks;
    /* The walsender last wanted a reply then, by its own clock. */
    usec_t asked_at;
    struct wal_report report;
    bool report_unsent;
    struct wal_parser parser;
    /* The primary's next transaction id, read after report.from. */
    uint32_t next_xid;
};

struct wal_receivers {
    struct proxy *proxy;
    note_fn *on_report;
    struct loop loop;
    struct loop_msg quit;
    struct wal_receiver *of_cluster[REPL_CLUSTERS_MAX];
};

/* ---- outcomes ---- */

static void report_outcome(struct wal_receiver *r, enum wal_stream_state outcome)
{
    r->report.outcome = outcome;
    r->report_unsent =
        !note_send(&r->all->proxy->loop, r->all->on_report, &r->report, sizeof(r->report));
}

static void disconnect_receiver(struct wal_receiver *r)
{
    if (r->phase == RECEIVER_STREAMING)
        last_commits_end(r->all->proxy, r->attempt.cluster);
    r->phase = RECEIVER_ENDED;
    pgcontrol_close(&r->sender);
    pgcontrol_close(&r->session);
    crypto_wipe(r->attempt.monitor, sizeof(r->attempt.monitor));
}

static void end_attempt(struct wal_receiver *r, enum wal_stream_state outcome, const struct err *e)
{
    BUG_ON(r->phase == RECEIVER_ENDED);
    r->report.error = *e;
    disconnect_receiver(r);
    report_outcome(r, outcome);
}

static void fail_attempt(void *arg, const struct err *e)
{
    end_attempt(arg, WAL_STREAM_FAILED, e);
}

/* ---- the stream ---- */

static void send_feedback(struct wal_receiver *r)
{
    uint8_t feedback[WAL_FEEDBACK_BYTES];
    wal_message_feedback(clock_wall(), feedback);
    pgcontrol_copy_send(&r->sender, feedback, sizeof(feedback));
}

static void on_wal_commit(const struct wal_commit *commit, void *arg)
{
    const struct wal_receiver *r = arg;
    last_commits_apply(r->all->proxy, r->attempt.cluster, commit);
}

static int on_wal_message(void *arg, const void *data, size_t n, struct err *e)
{
    struct wal_receiver *r = arg;
    const struct wal_attempt *a = &r->attempt;
    const bool is_first = r->phase == RECEIVER_REQUESTED;
    struct wal_message m;
    if (is_first)
        last_commits_begin(r->all->proxy, a->cluster, a->timeline, a->primary.incarnation,
                           r->report.from, r->next_xid);
    r->phase = RECEIVER_STREAMING;
    r->silent_ticks = 0;
    if (wal_message_read(reader_of(data, n), wal_parser_position(&r->parser), &m, e) < 0 ||
        wal_parser_feed(&r->parser, m.wal, e, on_wal_commit, r) < 0)
        return e->code;
    const lsn_t seen = wal_parser_position(&r->parser);
    if (seen > r->report.from)
        last_commits_advance(r->all->proxy, a->cluster, seen);
    if (wal_message_shows_shutdown(&m, r->asked_at))
        return err_set(e, ERR_STATE, "the primary is shutting down");
    if (m.wants_reply) {
        r->asked_at = m.sent_at;
        send_feedback(r);
    }
    if (is_first)
        report_outcome(r, WAL_STREAM_STREAMING);
    return 0;
}

static void on_stream_ended(void *arg, const struct pgresult *res, const struct err *e,
                            enum pgconn_fail fail)
{
    static const struct err no_copy = {.code = ERR_PROTO, .text = "the server began no stream"};
    (void)fail;
    fail_attempt(arg, res ? &no_copy : e);
}

static void on_receiver_tick(uv_timer_t *timer)
{
    static const struct err silent = {.code = ERR_TIMEOUT, .text = "the walsender does not answer"};
    struct wal_receiver *r = timer->data;
    if (r->report_unsent)
        report_outcome(r, r->report.outcome);
    else if (r->phase == RECEIVER_ENDED)
        uv_timer_stop(timer);
    if (r->phase != RECEIVER_REQUESTED && r->phase != RECEIVER_STREAMING)
        return;
    /* Only silence makes an idle walsender send a keepalive. */
    if (r->silent_ticks == SILENT_TICKS_MAX)
        fail_attempt(r, &silent);
    else if (r->silent_ticks++ == 0)
        send_feedback(r);
}

/* ---- connecting, from the last step to the first ---- */

/* Returns 0 for what is no number. */
static int64_t number_at(const struct pgresult *res, int column)
{
    const char *text = pgresult_text(res, 0, column);
    int64_t value = 0;
    return text && str_to_i64(text, &value) ? value : 0;
}

static int prepare_parser(struct wal_receiver *r, const struct pgresult *res, struct err *e)
{
    const char *lsn = pgresult_text(res, 0, COL_LSN);
    if (!lsn || !lsn_parse(lsn, &r->report.from) ||
        number_at(res, COL_TIMELINE) != r->attempt.timeline ||
        number_at(res, COL_INCARNATION) != r->attempt.primary.incarnation)
        return err_set(e, ERR_STATE, TOPO_OTHER_SERVER);
    const struct wal_start start = {.lsn = r->report.from,
                                    .page_bytes = (uint32_t)number_at(res, COL_PAGE),
                                    .segment_bytes = (uint32_t)number_at(res, COL_SEGMENT),
                                    .next_xid = (uint32_t)number_at(res, COL_NEXT_XID)};
    r->next_xid = start.next_xid;
    return wal_parser_init(&r->parser, &start, e);
}

static void on_start_position(void *arg, const struct pgresult *res, const struct err *e,
                              enum pgconn_fail fail)
{
    struct wal_receiver *r = arg;
    struct err why = *e;
    char sql[96], lsn[24];
    if (fail != PGCONN_OK || prepare_parser(r, res, &why) < 0) {
        fail_attempt(r, &why);
        return;
    }
    pgcontrol_close(&r->session);
    snprintf(sql, sizeof(sql), "START_REPLICATION PHYSICAL %s TIMELINE %" PRIu32,
             lsn_text(wal_parser_position(&r->parser), lsn), r->attempt.timeline);
    const struct pgconn_query q = {.sql = sql, .timeout = TIMEOUT, .copy = {on_wal_message, r}};
    r->phase = RECEIVER_REQUESTED;
    pgcontrol_query(&r->sender, &q, on_stream_ended);
}

static void on_sender_connected(void *arg)
{
    struct wal_receiver *r = arg;
    const struct pgconn_query q = {.sql = wal_receiver_sql_start, .timeout = TIMEOUT};
    pgcontrol_query(&r->session, &q, on_start_position);
}

static void on_login_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct wal_receiver *r = arg;
    const bool only_replication = fail == PGCONN_AUTH && r->session.state == PGCONTROL_IDLE;
    /* libpq repeats a refused login without TLS, and appends that refusal. */
    struct err why = *e;
    char *second = strstr(why.text, " connection to server at ");
    if (only_replication && second)
        *second = '\0';
    end_attempt(r, only_replication ? WAL_STREAM_REFUSED : WAL_STREAM_FAILED, &why);
}

static const struct err no_memory = {.code = ERR_NOMEM, .text = "out of memory"};

static void log_in(struct wal_receiver *r, struct pgcontrol *c, const struct pgcontrol_kind *kind)
{
    char name[TOPO_NAME_MAX];
    struct pgconn_target to = pgcontrol_target(&r->attempt.primary, r->attempt.monitor);
    snprintf(name, sizeof(name), WAL_SENDER_PREFIX "%016" PRIx64, r->attempt.id);
    to.application_name = name;
    to.walsender_options = c == &r->sender ? SENDER_OPTIONS : NULL;
    *c =
        (struct pgcontrol){.kind = kind, .loop = &r->all->loop.uv, .clock = clock_real(), .arg = r};
    pgcontrol_connect(c, &to, TIMEOUT);
    if (c->state == PGCONTROL_CLOSED)
        fail_attempt(r, &no_memory);
}

static const struct pgcontrol_kind sender_kind = {
    .on_connected = on_sender_connected, .on_failed = on_login_failed, .on_lost = fail_attempt};

static void on_claims_counted(void *arg, const struct pgresult *res, const struct err *e,
                              enum pgconn_fail fail)
{
    struct wal_receiver *r = arg;
    if (fail != PGCONN_OK)
        fail_attempt(r, e);
    else if (number_at(res, WAL_SENDERS_CLAIMS) > number_at(res, WAL_SENDERS_SPARE))
        end_attempt(r, WAL_STREAM_NO_PLACE, e);
    else
        log_in(r, &r->sender, &sender_kind);
}

static void on_session_connected(void *arg)
{
    struct wal_receiver *r = arg;
    char replicas[12];
    const char *const params[] = {replicas};
    const struct pgconn_query q = {
        .sql = wal_senders_sql, .params = params, .n_params = 1, .timeout = TIMEOUT};
    snprintf(replicas, sizeof(replicas), "%d", r->attempt.n_replicas);
    pgcontrol_query(&r->session, &q, on_claims_counted);
}

static const struct pgcontrol_kind session_kind = {
    .on_connected = on_session_connected, .on_failed = on_login_failed, .on_lost = fail_attempt};

/* ---- the thread ---- */

static void on_receiver_closed(uv_handle_t *timer)
{
    free(timer->data);
}

static void remove_receiver(struct wal_receivers *all, int cluster)
{
    struct wal_receiver *r = all->of_cluster[cluster];
    if (!r)
        return;
    all->of_cluster[cluster] = NULL;
    disconnect_receiver(r);
    uv_close((uv_handle_t *)&r->timer, on_receiver_closed);
}

static void on_attempt(void *owner, const void *copy)
{
    struct wal_receivers *all = owner;
    const struct wal_attempt *a = copy;
    remove_receiver(all, a->cluster);
    if (!a->id)
        return;
    struct wal_receiver *r = calloc(1, sizeof(*r));
    if (!r) {
        const struct wal_report report = {
            .cluster = a->cluster, .id = a->id, .outcome = WAL_STREAM_FAILED, .error = no_memory};
        note_send(&all->proxy->loop, all->on_report, &report, sizeof(report));
        return;
    }
    all->of_cluster[a->cluster] = r;
    r->all = all;
    r->attempt = *a;
    r->report = (struct wal_report){.cluster = a->cluster, .id = a->id};
    uv_timer_init(&all->loop.uv, &r->timer);
    r->timer.data = r;
    uv_timer_start(&r->timer, on_receiver_tick, TICK_MS, TICK_MS);
    log_in(r, &r->session, &session_kind);
}

static void on_quit(struct loop_msg *m, struct loop *on)
{
    (void)m;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        remove_receiver(on->data, i);
    loop_stop(on);
}

struct wal_receivers *wal_receivers_new(struct proxy *p, note_fn *on_report, struct err *e)
{
    struct wal_receivers *all = calloc(1, sizeof(*all));
    if (!all) {
        *e = no_memory;
        return NULL;
    }
    all->proxy = p;
    all->on_report = on_report;
    all->quit.run = on_quit;
    if (loop_init(&all->loop, "wal", -1, e) == 0) {
        all->loop.data = all;
        if (loop_start(&all->loop, NULL, e) == 0)
            return all;
        loop_fini(&all->loop);
    }
    free(all);
    return NULL;
}

bool wal_receivers_run(struct wal_receivers *all, const struct wal_attempt *attempt)
{
    BUG_ON(attempt->cluster < 0 || attempt->cluster >= REPL_CLUSTERS_MAX);
    return note_send(&all->loop, on_attempt, attempt, sizeof(*attempt));
}

void wal_receivers_free(struct wal_receivers *all)
{
    if (!all)
        return;
    loop_post(&all->loop, &all->quit);
    loop_join(&all->loop);
    loop_fini(&all->loop);
    free(all);
}
