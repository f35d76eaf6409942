#include "probe.h"

#include <stdio.h>
#include <string.h>
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/observe/login_refusal.h"
#include "probe_exposed.h"

/* The slots of a replica change seldom, and a failover probes it many times a second. */
static const usec_t REPLICA_SLOTS_EVERY = 900 * USEC_PER_MS;
static const usec_t CONFIG_EVERY = 1900 * USEC_PER_MS;
/* Each refusal stands in the server's log, and each timeout costs the connection. */
static const usec_t CONFIG_AFTER_FAILURE = 60 * USEC_PER_SEC;

static void probe_connect(struct probe *p);
static void probe_observe(void *arg);
static void ask_history(struct probe *p, enum probe_state state);
static void probe_ask(struct probe *p, const char *sql, enum probe_state state, pgconn_query_cb cb);

static enum observe_outcome outcome_of(enum pgconn_fail fail, const struct err *e, bool connecting)
{
    switch (fail) {
    case PGCONN_REFUSED:
        return OBSERVE_REFUSED;
    case PGCONN_TIMEOUT:
        return OBSERVE_TIMEOUT;
    case PGCONN_UNREACHABLE:
        return OBSERVE_UNREACHABLE;
    case PGCONN_CLOSED:
        return OBSERVE_CLOSED;
    case PGCONN_AUTH:
        return OBSERVE_AUTH;
    case PGCONN_SERVER:
        return observe_outcome_of_sqlstate(e->sqlstate);
    case PGCONN_OK:
    case PGCONN_OTHER:
    case PGCONN_NR:
        break;
    }
    return connecting ? OBSERVE_UNREACHABLE : OBSERVE_QUERY;
}

static void probe_deliver(struct probe *p)
{
    p->state = PROBE_IDLE;
    p->events.on_result(p->events.arg, &p->result);
    if (p->closed || p->state != PROBE_IDLE || !p->again)
        return;
    p->again = false;
    probe_run(p, p->again_timeout);
}

static void probe_finish(struct probe *p)
{
    p->result.obs.received_at = clock_now(p->clock);
    probe_deliver(p);
}

static void probe_fail(struct probe *p, const struct err *e, enum observe_outcome outcome)
{
    struct observation *o = &p->result.obs;
    o->outcome = outcome;
    str_copy(o->sqlstate, sizeof(o->sqlstate), e->sqlstate);
    str_copy(o->detail, sizeof(o->detail), e->text);
    p->result.has_peers = false;
    probe_finish(p);
}

static usec_t time_left(const struct probe *p)
{
    const usec_t left = p->deadline - clock_now(p->clock);
    return left > USEC_PER_MS ? left : USEC_PER_MS;
}

static int row_of(const struct pgresult *r, int row, const char **fields, int max)
{
    const int n = pgresult_cols(r) < max ? pgresult_cols(r) : max;
    for (int i = 0; i < n; i++)
        fields[i] = pgresult_text(r, row, i);
    return n;
}

/* The node has answered the probe already, so no failure of these queries counts against it. */
static void end_config(struct probe *p, const struct err *e, enum pgconn_fail fail)
{
    if (fail == PGCONN_SERVER || fail == PGCONN_TIMEOUT)
        p->config_at = clock_now(p->clock) + CONFIG_AFTER_FAILURE;
    p->config_damaged = fail == PGCONN_SERVER &&
                        login_refusal_classify(e->sqlstate, slice_of(e->text)) == LOGIN_DAMAGE;
    /* The next probe finds out at once why the connection has ended. */
    p->again = p->control.state == PGCONTROL_CLOSED;
    p->again_timeout = p->deadline - p->result.obs.sent_at;
    probe_deliver(p);
}

/* A node that goes away during a query counts as it was last seen. */
static bool is_answer(enum pgconn_fail fail)
{
    return fail == PGCONN_OK || fail == PGCONN_SERVER;
}

static void on_ident(void *arg, const struct pgresult *r, const struct err *e,
                     enum pgconn_fail fail)
{
    struct probe *p = arg;
    const char *hash = r && pgresult_rows(r) == 1 ? pgresult_text(r, 0, 0) : NULL;
    if (is_answer(fail))
        str_copy(p->config.ident, sizeof(p->config.ident), hash ? hash : "");
    if (r)
        p->config.files_version_read = p->config.files_version;
    end_config(p, e, fail);
}

static void on_file_settings(void *arg, const struct pgresult *r, const struct err *e,
                             enum pgconn_fail fail)
{
    struct probe *p = arg;
    const char *fields[OBSERVE_FILE_SETTING_COLUMNS];
    if (is_answer(fail))
        p->config.files = (struct observe_files){.known = r != NULL};
    if (!r) {
        end_config(p, e, fail);
        return;
    }
    for (int i = 0; i < pgresult_rows(r); i++) {
        const int n = row_of(r, i, fields, OBSERVE_FILE_SETTING_COLUMNS);
        observe_config_add_setting(&p->config.files, fields, n);
    }
    probe_ask(p, OBSERVE_IDENT_SQL, PROBE_CONFIG, on_ident);
}

static void take_files(struct probe *p, const struct err *e, enum pgconn_fail fail)
{
    if (fail == PGCONN_OK && p->config.files_version != p->config.files_version_read)
        probe_ask(p, OBSERVE_FILE_SETTINGS_SQL, PROBE_CONFIG, on_file_settings);
    else
        end_config(p, e, fail);
}

static bool keeps_detail(const struct probe *p, enum detail which)
{
    return p->passive && details_are_current(&p->details, which, &p->result.obs);
}

static void on_hba(void *arg, const struct pgresult *r, const struct err *e, enum pgconn_fail fail)
{
    struct probe *p = arg;
    const char *hash = r && pgresult_rows(r) == 1 ? pgresult_text(r, 0, 0) : NULL;
    if (r)
        details_record(&p->details, DETAIL_HBA, &p->result.obs);
    if (is_answer(fail))
        str_copy(p->config.hba, sizeof(p->config.hba), hash ? hash : "");
    take_files(p, e, fail);
}

static void on_config(void *arg, const struct pgresult *r, const struct err *e,
                      enum pgconn_fail fail)
{
    struct probe *p = arg;
    const char *fields[OBSERVE_CONFIG_COLUMNS];
    const int n = r && pgresult_rows(r) == 1 ? row_of(r, 0, fields, OBSERVE_CONFIG_COLUMNS) : 0;
    if (observe_config_parse(fields, n, &p->config) && p->config.may_read_hba &&
        !(p->config.hba[0] && keeps_detail(p, DETAIL_HBA)))
        probe_ask(p, OBSERVE_HBA_SQL, PROBE_CONFIG, on_hba);
    else
        take_files(p, e, fail);
}

static void on_config_with_postmaster(void *arg, const struct pgresult *r, const struct err *e,
                                      enum pgconn_fail fail)
{
    struct probe *p = arg;
    p->pid_file_failed = fail == PGCONN_SERVER && p->control.state == PGCONTROL_IDLE;
    if (p->pid_file_failed)
        probe_ask(p, OBSERVE_CONFIG_SQL, PROBE_CONFIG, on_config);
    else
        on_config(p, r, e, fail);
}

/* Delivers the probe's result after an optional query. The node has answered the probe already, so
 * a failure of that query does not count against it. */
static void end_extra_query(struct probe *p)
{
    p->again = p->control.state == PGCONTROL_CLOSED;
    p->again_timeout = p->deadline - p->result.obs.sent_at;
    probe_deliver(p);
}

static void on_sessions_counted(void *arg, const struct pgresult *r, const struct err *e,
                                enum pgconn_fail fail)
{
    struct probe *p = arg;
    struct shutdown_sessions *s = &p->shutdown.sessions;
    const char *fields[4] = {0};
    uint64_t all, others;
    (void)e;
    (void)fail;
    if (r && pgresult_rows(r) == 1)
        (void)row_of(r, 0, fields, 4);
    if (fields[0] && fields[1] && fields[2] && fields[3] && str_to_u64(fields[0], &all) &&
        str_to_u64(fields[1], &others)) {
        *s = (struct shutdown_sessions){.asked_at = p->result.obs.received_at,
                                        .all = (int)all,
                                        .others = (int)others,
                                        .drains = fields[3][0] == 't'};
        str_copy(s->names, sizeof(s->names), fields[2]);
    }
    end_extra_query(p);
}

static void on_sessions_ended(void *arg, const struct pgresult *r, const struct err *e,
                              enum pgconn_fail fail)
{
    struct probe *p = arg;
    (void)e;
    (void)fail;
    if (r) {
        pgcontrol_close(&p->control);
        /* A smart shutdown leaves the end of the sessions to their clients. */
        p->control.terminated_at = clock_now(p->clock);
    }
    end_extra_query(p);
}

/* The query gets a whole probe's timeout, because a timeout closes the connection, and no new one can be opened during
 * a shutdown. */
static void run_shutdown_task(struct probe *p)
{
    const bool ends = p->shutdown.task == SHUTDOWN_END_CONTROL;
    const struct pgconn_query q = {.sql = shutdown_task_sql(p->shutdown.task),
                                   .params = &p->shutdown.backends,
                                   .n_params = ends ? 0 : 1,
                                   .timeout = p->deadline - p->result.obs.sent_at};
    p->shutdown.task = SHUTDOWN_NO_TASK;
    p->state = PROBE_SHUTDOWN;
    pgcontrol_query(&p->control, &q, ends ? on_sessions_ended : on_sessions_counted);
}

static void take_config(struct probe *p);

static bool lacks_collations(const struct probe *p)
{
    return p->config_at != USEC_NEVER &&
           p->collations.incarnation != p->result.obs.postmaster_start;
}

static void on_collations(void *arg, const struct pgresult *r, const struct err *e,
                          enum pgconn_fail fail)
{
    struct probe *p = arg;
    const char *fields[COLLATION_VERSIONS_COLUMNS];
    const int n = r && pgresult_rows(r) == 1 ? row_of(r, 0, fields, COLLATION_VERSIONS_COLUMNS) : 0;
    (void)e;
    if (fail != PGCONN_CLOSED)
        collation_answer_take(&p->collations, p->result.obs.postmaster_start,
                              n == COLLATION_VERSIONS_COLUMNS ? fields : NULL);
    if (p->control.state == PGCONTROL_CLOSED)
        end_extra_query(p);
    else
        take_config(p);
}

/* The probe's result waits for the collation versions, so that a restarted node serves no read
 * before they are compared. The query gets a full timeout of its own, because a login may have used
 * most of the probe's. */
static void ask_collations(struct probe *p)
{
    const struct pgconn_query q = {.sql = collation_versions_sql(p->result.obs.server_version_num),
                                   .timeout = p->deadline - p->result.obs.sent_at};
    p->state = PROBE_CONFIG;
    pgcontrol_query(&p->control, &q, on_collations);
}

/* The last step of a good probe. One that has used half of its time leaves it to a later one. */
static void take_config(struct probe *p)
{
    const usec_t now = clock_now(p->clock);
    p->result.obs.received_at = now;
    if (p->shutdown.task != SHUTDOWN_NO_TASK) {
        run_shutdown_task(p);
        return;
    }
    if (lacks_collations(p)) {
        ask_collations(p);
        return;
    }
    if (now < p->config_at || (p->brief && !p->result.slots.asked_at) ||
        p->deadline - now < now - p->result.obs.sent_at) {
        probe_deliver(p);
        return;
    }
    p->config_at = now + CONFIG_EVERY;
    if (p->config.may_read_files && !p->pid_file_failed)
        probe_ask(p, OBSERVE_CONFIG_POSTMASTER_SQL, PROBE_CONFIG, on_config_with_postmaster);
    else
        probe_ask(p, OBSERVE_CONFIG_SQL, PROBE_CONFIG, on_config);
}

static void on_history(void *arg, const struct pgresult *r, const struct err *e,
                       enum pgconn_fail fail)
{
    struct probe *p = arg;
    struct err pe = {0};
    struct observation *o = &p->result.obs;
    if (!r && fail != PGCONN_SERVER) {
        probe_fail(p, e, outcome_of(fail, e, false));
        return;
    }
    /* Class 22 says that the file is no text in the database's encoding. */
    if (!r && p->state == PROBE_HISTORY && strncmp(e->sqlstate, "22", 2) == 0) {
        ask_history(p, PROBE_HISTORY_BYTES);
        return;
    }
    const char *text = r && pgresult_rows(r) == 1 ? pgresult_text(r, 0, 0) : NULL;
    const int rc = text ? timeline_parse(o->timeline, text, strlen(text), &p->history, &pe)
                        : err_set(&pe, ERR_SERVER, "%s", r ? "the file is missing" : e->text);
    /* A missing file may come back. Classes 53 and 57 are a lack of resources and a cancellation. */
    const bool may_pass =
        r ? !text : strncmp(e->sqlstate, "53", 2) == 0 || strncmp(e->sqlstate, "57", 2) == 0;
    p->history_of = may_pass ? 0 : o->timeline;
    if (rc != 0)
        p->history.timeline = 0;
    if (rc != 0 && p->history_reported != o->timeline)
        p->result.history_error = pe;
    p->history_reported = rc != 0 ? o->timeline : 0;
    o->lineage = p->history;
    take_config(p);
}

static void ask_history(struct probe *p, enum probe_state state)
{
    char sql[TIMELINE_SQL_MAX];
    timeline_sql(p->result.obs.timeline, state == PROBE_HISTORY_BYTES, sql);
    probe_ask(p, sql, state, on_history);
}

/* What a timeline descends from does not change, so it is asked for once over each connection: a role that may not read the
 * file is refused, which stands in the server's log. */
static void take_history(struct probe *p)
{
    struct observation *o = &p->result.obs;
    if (o->role != ROLE_PRIMARY || o->timeline == 1 || o->timeline == p->history_of) {
        if (o->role == ROLE_PRIMARY && o->timeline != 1)
            o->lineage = p->history;
        take_config(p);
        return;
    }
    ask_history(p, PROBE_HISTORY);
}

static void on_slots(void *arg, const struct pgresult *r, const struct err *e,
                     enum pgconn_fail fail)
{
    struct probe *p = arg;
    struct err pe = {0};
    const char *fields[OBSERVE_SLOTS_COLUMNS];
    if (!r && fail != PGCONN_SERVER) {
        probe_fail(p, e, outcome_of(fail, e, false));
        return;
    }
    if (r)
        details_record(&p->details, DETAIL_SLOTS, &p->result.obs);
    for (int i = 0; r && i < pgresult_rows(r); i++) {
        const int n = row_of(r, i, fields, OBSERVE_SLOTS_COLUMNS);
        if (observe_slots_add(&p->result.slots, fields, n, &pe) != 0) {
            observe_slots_clear(&p->result.slots, p->slots_at);
            details_forget(&p->details, DETAIL_SLOTS);
            break;
        }
    }
    take_history(p);
}

static bool skips_details(const struct probe *p)
{
    return p->brief && p->slots_at && clock_now(p->clock) - p->slots_at < PROBE_BRIEF_EVERY &&
           p->result.obs.settings_version == p->details_version;
}

/* An unchanged list of slots is delivered again with a new time, because decisions depend on its
 * age. */
static void ask_slots(struct probe *p)
{
    if (p->result.obs.no_positions) {
        take_config(p);
        return;
    }
    if (skips_details(p)) {
        take_history(p);
        return;
    }
    p->details_version = p->result.obs.settings_version;
    p->slots_at = p->result.slots.asked_at = clock_now(p->clock);
    if (keeps_detail(p, DETAIL_SLOTS) &&
        details_slots_are_recent(&p->details, &p->result.slots, &p->result.obs)) {
        take_history(p);
        return;
    }
    details_forget(&p->details, DETAIL_SLOTS);
    observe_slots_clear(&p->result.slots, p->slots_at);
    probe_ask(p, observe_slots_sql(p->result.obs.server_version_num), PROBE_SLOTS, on_slots);
}

static void ask_replica_slots(struct probe *p);

static void on_exposed(void *arg, const struct pgresult *r, const struct err *e,
                       enum pgconn_fail fail)
{
    struct probe *p = arg;
    if (!r && fail != PGCONN_SERVER) {
        probe_fail(p, e, outcome_of(fail, e, false));
        return;
    }
    probe_exposed_take(p, r);
    if (p->result.obs.role == ROLE_PRIMARY)
        ask_slots(p);
    else
        ask_replica_slots(p);
}

static void ask_exposed(struct probe *p)
{
    const char *param = NULL, *sql = probe_exposed_query(p, &param);
    const struct pgconn_query q = {
        .sql = sql, .params = &param, .n_params = 1, .timeout = time_left(p)};
    if (sql) {
        p->state = PROBE_EXPOSED;
        pgcontrol_query(&p->control, &q, on_exposed);
    } else if (p->result.obs.role == ROLE_PRIMARY) {
        ask_slots(p);
    } else {
        ask_replica_slots(p);
    }
}

static void on_peers(void *arg, const struct pgresult *r, const struct err *e,
                     enum pgconn_fail fail)
{
    struct probe *p = arg;
    struct err pe = {0};
    const char *fields[OBSERVE_PEERS_COLUMNS];
    if (!r && fail != PGCONN_SERVER) {
        probe_fail(p, e, outcome_of(fail, e, false));
        return;
    }
    if (r)
        details_record(&p->details, DETAIL_SENDERS, &p->result.obs);
    for (int i = 0; r && i < pgresult_rows(r); i++) {
        const int n = row_of(r, i, fields, OBSERVE_PEERS_COLUMNS);
        if (observe_peers_add(&p->result.peers, fields, n, &pe) != 0) {
            details_forget(&p->details, DETAIL_SENDERS);
            break;
        }
    }
    ask_exposed(p);
}

/* If the walsenders cannot have changed, the query is skipped, and the result keeps those of the
 * earlier probe. */
static void ask_peers(struct probe *p)
{
    struct observe_peers *peers = &p->result.peers;
    if (keeps_detail(p, DETAIL_SENDERS) && details_senders_rest(peers, &p->result.obs)) {
        ask_exposed(p);
        return;
    }
    details_forget(&p->details, DETAIL_SENDERS);
    peers->n = 0;
    peers->more = false;
    probe_ask(p, OBSERVE_PEERS_SQL, PROBE_PEERS, on_peers);
}

/* A heartbeat that the server refuses is no sign of death; one that it does not answer is. */
static void on_beat(void *arg, const struct pgresult *r, const struct err *e, enum pgconn_fail fail)
{
    struct probe *p = arg;
    if (!r && fail != PGCONN_SERVER) {
        p->result.obs.flush_due |= fail == PGCONN_TIMEOUT;
        probe_fail(p, e, outcome_of(fail, e, false));
        return;
    }
    if (r && pgresult_rows(r) == 1 && !pgresult_text(r, 0, 0)) {
        const struct pgconn_query q = {.sql = OBSERVE_BEAT_UNDECODED_SQL, .timeout = time_left(p)};
        pgcontrol_query(&p->control, &q, on_beat);
        return;
    }
    p->result.obs.flush_due |= r != NULL;
    ask_peers(p);
}

static struct observe_parts parts_of(const struct probe *p)
{
    return (struct observe_parts){.wal = p->wal == PROBE_WAL_ALLOWED || p->wal == PROBE_WAL_RETRIED,
                                  .settings = p->settings.outcome != OBSERVE_OK};
}

/* Moves p->wal by the outcome of a query. Returns true if the probe needs another, at most three times in a row. */
static bool judge_wal_functions(struct probe *p, const struct err *e)
{
    static const struct {
        enum probe_wal answered, refused;
    } next[] = {
        [PROBE_WAL_ALLOWED] = {PROBE_WAL_ALLOWED, PROBE_WAL_FAILED},
        [PROBE_WAL_FAILED] = {PROBE_WAL_RETRIED, PROBE_WAL_ALLOWED},
        [PROBE_WAL_RETRIED] = {PROBE_WAL_ALLOWED, PROBE_WAL_REFUSED},
        [PROBE_WAL_REFUSED] = {PROBE_WAL_REFUSED, PROBE_WAL_ALLOWED},
    };
    const enum probe_wal was = p->wal;
    /* The codes are object_not_in_prerequisite_state and feature_not_supported. */
    const bool refused = p->control.state == PGCONTROL_IDLE &&
                         (strcmp(e->sqlstate, "55000") == 0 || strcmp(e->sqlstate, "0A000") == 0);
    p->wal = !e->code ? next[was].answered : refused ? next[was].refused : PROBE_WAL_ALLOWED;
    return p->wal > was;
}

static int parse_observation(struct probe *p, const struct pgresult *r, struct observation *o,
                             struct err *e)
{
    const struct observe_parts parts = parts_of(p);
    const char *fields[OBSERVE_COLUMNS], *text = pgresult_text(r, 0, 0);
    char *record = strdup(text ? text : "");
    BUG_ON(!record);
    const int rc = observe_parse(fields, observe_split(record, fields), parts, o, e);
    if (rc == 0 && parts.settings) {
        p->had_ssl |= o->offers_tls;
        o->offers_tls |= p->control.peer.has_tls && !p->had_ssl;
    }
    o->clock_read_by = clock_now(p->clock);
    if (rc == 0)
        exposed_copy_snapshot(observe_snapshot(fields, parts), p->result.exposed.snapshot);
    free(record);
    return rc;
}

static void ask_replica_slots(struct probe *p)
{
    if (!p->slots_at || clock_now(p->clock) - p->slots_at >= REPLICA_SLOTS_EVERY ||
        lacks_collations(p))
        ask_slots(p);
    else
        probe_finish(p);
}

/* The node has answered the probe already, so a failure only leaves its timeline in doubt. */
static void on_identified(void *arg, const struct replica_identity *answer, const struct err *e,
                          enum pgconn_fail fail)
{
    struct probe *p = arg;
    const bool refused = outcome_of(fail, e, true) == OBSERVE_AUTH;
    if (!p->identify_at)
        p->result.identify_error = *e;
    if (!answer || !replica_timeline_identify(&p->result.obs, answer))
        p->identify_at =
            clock_now(p->clock) + (refused ? CONFIG_AFTER_FAILURE : PROBE_IDENTIFY_AGAIN);
    /* The probe's own connection may have been closed while IDENTIFY_SYSTEM ran. */
    p->again = p->control.state == PGCONTROL_CLOSED;
    p->again_timeout = p->deadline - p->result.obs.sent_at;
    if (p->again)
        probe_finish(p);
    else
        ask_exposed(p);
}

static void take_replica(struct probe *p)
{
    if (!p->view || clock_now(p->clock) < p->identify_at ||
        !replica_timeline_is_in_doubt(p->view, *p->index, &p->result.obs)) {
        ask_exposed(p);
        return;
    }
    struct pgconn_target to = probe_place(p->target, "");
    to.server = p->control.peer.server;
    p->state = PROBE_IDENTIFYING;
    identify_start(&p->identify, &to, time_left(p) / 2);
}

static void on_observed(void *arg, const struct pgresult *r, const struct err *e,
                        enum pgconn_fail fail)
{
    struct probe *p = arg;
    const struct observe_parts parts = parts_of(p);
    struct observation o = p->settings;
    struct err pe = {0};

    if (judge_wal_functions(p, e)) {
        probe_observe(p);
        return;
    }
    if (!r) {
        probe_fail(p, e, outcome_of(fail, e, false));
        return;
    }
    if (pgresult_rows(r) != 1) {
        err_set(&pe, ERR_PROTO, "the probe gave %d rows", pgresult_rows(r));
        probe_fail(p, &pe, OBSERVE_PROTOCOL);
        return;
    }
    if (parse_observation(p, r, &o, &pe) != 0) {
        probe_fail(p, &pe, OBSERVE_PROTOCOL);
        return;
    }
    if (parts.settings) {
        p->settings = o;
    } else if (o.settings_version != p->settings.settings_version) {
        p->settings.outcome = OBSERVE_NONE;
        probe_observe(p);
        return;
    }
    o.sent_at = p->result.obs.sent_at;
    p->result.obs = o;
    if (o.role != ROLE_PRIMARY) {
        take_replica(p);
        return;
    }
    p->result.has_peers = true;
    if (p->beat)
        probe_ask(p, OBSERVE_BEAT_SQL, PROBE_BEATING, on_beat);
    else
        ask_peers(p);
}

static void probe_ask(struct probe *p, const char *sql, enum probe_state state, pgconn_query_cb cb)
{
    p->state = state;
    const struct pgconn_query q = {.sql = sql,
                                   .timeout = time_left(p),
                                   .repeated =
                                       state != PROBE_HISTORY && state != PROBE_HISTORY_BYTES};
    pgcontrol_query(&p->control, &q, cb);
}

static void probe_observe(void *arg)
{
    struct probe *p = arg;
    p->result.obs.sent_at = clock_now(p->clock);
    probe_ask(p, observe_sql(parts_of(p)), PROBE_OBSERVING, on_observed);
}

static void on_lost(void *arg, const struct err *e)
{
    const struct probe *p = arg;
    p->events.on_lost(p->events.arg, e);
}

static void on_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct probe *p = arg;
    struct probe_target *t = p->target;
    /* A name with several addresses ("localhost"): the server may listen on one of them only. */
    const bool nobody = fail == PGCONN_REFUSED || fail == PGCONN_UNREACHABLE;
    if (nobody && ++p->tries < t->n_addrs) {
        t->at = (t->at + 1) % t->n_addrs;
        probe_connect(p);
        return;
    }
    probe_fail(p, e, outcome_of(fail, e, true));
}

void probe_init(struct probe *p, uv_loop_t *loop, const struct clock *clock,
                struct probe_target *target, const struct probe_events *events)
{
    static const struct pgcontrol_kind kind = {
        .on_connected = probe_observe, .on_failed = on_failed, .on_lost = on_lost};
    *p = (struct probe){.clock = clock, .target = target, .events = *events, .state = PROBE_IDLE};
    p->control = (struct pgcontrol){.kind = &kind, .loop = loop, .clock = clock, .arg = p};
    identify_init(&p->identify, loop, clock, on_identified, p);
}

struct pgconn_target probe_place(const struct probe_target *t, const char *node)
{
    return (struct pgconn_target){.node = node,
                                  .conninfo = t->conninfo,
                                  .host = t->host,
                                  .addr = t->n_addrs > 0 ? t->addrs[t->at] : "",
                                  .port = t->port,
                                  .server = t->server};
}

static void probe_connect(struct probe *p)
{
    const struct pgconn_target to = probe_place(p->target, "");
    BUG_ON(!p->target->is_socket && !to.addr[0]);
    p->state = PROBE_CONNECTING;
    p->connects++;
    p->config.postmaster = POSTMASTER_UNREAD;
    p->pid_file_failed = p->had_ssl = false;
    p->shutdown = (struct probe_shutdown){0};
    p->details = (struct details){0};
    p->history_of = 0;
    p->identify_at = 0;
    p->wal = PROBE_WAL_ALLOWED;
    p->settings.outcome = OBSERVE_NONE;
    pgcontrol_connect(&p->control, &to, time_left(p));
    BUG_ON(p->control.state != PGCONTROL_CONNECTING);
}

void probe_run(struct probe *p, usec_t timeout)
{
    if (p->closed)
        return;
    if (p->state != PROBE_IDLE) {
        p->again = p->state == PROBE_SAMPLING; /* a probe under way is as good */
        p->again_timeout = timeout;
        return;
    }
    const usec_t now = clock_now(p->clock);
    p->deadline = now + timeout;
    p->result.obs = (struct observation){.sent_at = now};
    p->result.has_peers = false;
    err_clear(&p->result.history_error);
    err_clear(&p->result.identify_error);
    p->result.slots.asked_at = 0;
    p->result.exposed_reply = (struct exposed_reply){0};
    p->tries = 0;
    if (p->control.state == PGCONTROL_IDLE)
        probe_observe(p);
    else
        probe_connect(p);
}

bool probe_busy(const struct probe *p)
{
    return p->state != PROBE_IDLE;
}

void probe_disconnect(struct probe *p)
{
    pgcontrol_close(&p->control);
    identify_cancel(&p->identify);
    p->state = PROBE_IDLE;
    p->again = false;
}

void probe_close(struct probe *p)
{
    BUG_ON(p->closed);
    p->closed = true;
    pgcontrol_close(&p->control);
    identify_cancel(&p->identify);
}
