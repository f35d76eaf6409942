/* The sample of a node's positions between two probes: probe_sample() of probe.h. */
#include "probe.h"

#include <stdio.h>

#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/core/database_names.h"

/* clang-format off */
#define FROM_SAMPLE                                                                             \
    SQL_TEXT(", pg_catalog.concat(pg_catalog.pg_conf_load_time(), CASE WHEN NOT r THEN ")       \
    SQL_TEXT(DATABASE_NAMES_SQL " END) FROM (") SQL_FILE("sample") SQL_TEXT(") s")
#define SHOWN_OF_SAMPLE SQL_TEXT("CASE WHEN NOT r THEN " SHOWN_SQL " END") FROM_SAMPLE
EMBED_SQL(probe_sql_details, SQL_TEXT("SELECT s.*, ") SHOWN_OF_SAMPLE);
EMBED_SQL(probe_sql_wait_events,
          SQL_TEXT("SELECT r, a, b, age, CASE WHEN NOT r THEN (") SQL_FILE("may_commit")
          SQL_TEXT(") END, ") SHOWN_OF_SAMPLE);
EMBED_SQL(probe_sql_plain,
          SQL_TEXT("SELECT r, a, b, age, pg_catalog.txid_snapshot_xmin(snapshot), ") SHOWN_OF_SAMPLE);
EMBED_SQL(probe_sql_ended,
          SQL_TEXT("SELECT s.*, CASE WHEN r THEN (") SQL_FILE("first_ended")
          SQL_TEXT(") END") FROM_SAMPLE);
EMBED_SQL(offered_sample_sql, SQL_FILE("sample"));
/* clang-format on */
/* This sample still shows that the server runs, and in which role. */
static const char SQL_NO_POSITIONS[] =
    "SELECT pg_catalog.pg_is_in_recovery(), '0/0', NULL, NULL, NULL, NULL, NULL";
enum { XIDS_TEXT_MAX = 4096 };

static bool take_row(struct probe_sample *s, const struct pgresult *r, bool asked)
{
    const char *recovery = pgresult_text(r, 0, 0), *a = pgresult_text(r, 0, 1),
               *b = pgresult_text(r, 0, 2), *age = pgresult_text(r, 0, 3),
               *snapshot = pgresult_text(r, 0, 4), *ended = asked ? pgresult_text(r, 0, 5) : NULL;
    s->role = recovery && recovery[0] == 't' ? ROLE_REPLICA : ROLE_PRIMARY;
    if (!recovery || !a || !lsn_parse(a, &s->flush_or_replay) ||
        (b && !lsn_parse(b, &s->insert_or_receive)))
        return false;
    if (s->role == ROLE_REPLICA) {
        s->said.given = asked;
        return !ended || str_to_u64(ended, &s->said.ended);
    }
    s->shown = shown_parse(pgresult_text(r, 0, 5));
    s->visible.sent_at = s->sent_at;
    s->visible.received_at = s->received_at;
    s->visible.flush_lsn = s->flush_or_replay;
    return !s->flush_or_replay || (snapshot && age && visible_parse(snapshot, age, &s->visible));
}

/* Returns true if the node may have reloaded its configuration since the last sample. The sample then
 * fails, so that a probe gives the position together with the new settings_version. */
static bool note_reload(struct probe *p, const struct pgresult *r)
{
    const char *text = pgresult_text(r, 0, 6);
    const uint64_t before = p->sampled_load_time;
    p->sampled_load_time = text ? slice_hash(slice_of(text)) : before;
    return p->sampled_load_time != before;
}

static void on_sampled(void *arg, const struct pgresult *r, const struct err *e,
                       enum pgconn_fail fail)
{
    struct probe *p = arg;
    struct probe_sample *s = &p->sample;
    (void)e;
    p->state = PROBE_IDLE;
    s->received_at = clock_now(p->clock);
    const bool ok = r && pgresult_rows(r) == 1 && pgresult_cols(r) == 7 && !note_reload(p, r) &&
                    take_row(s, r, p->asked);
    p->events.on_sample(p->events.arg, ok ? s : NULL, fail == PGCONN_TIMEOUT);
    if (p->closed || p->state != PROBE_IDLE || !p->again)
        return;
    p->again = false;
    probe_run(p, p->again_timeout);
}

bool probe_sample(struct probe *p, usec_t timeout, const struct probe_ask *ask)
{
    char xids[XIDS_TEXT_MAX], xmax[24], before[24];
    const char *const params[] = {xids, xmax, before};
    if (p->closed || p->state != PROBE_IDLE || p->control.state == PGCONTROL_CLOSED)
        return false;
    struct pgconn_query q = {.sql = ask->details ? probe_sql_details : probe_sql_plain,
                             .timeout = timeout,
                             .repeated = true};
    if (ask->wait_events)
        q.sql = probe_sql_wait_events;
    if (p->wal == PROBE_WAL_REFUSED)
        q.sql = SQL_NO_POSITIONS;
    p->asked =
        p->wal != PROBE_WAL_REFUSED && ask->runs && visible_ask(ask->runs, xids, sizeof(xids));
    p->state = PROBE_SAMPLING;
    p->sample = (struct probe_sample){.sent_at = clock_now(p->clock)};
    if (p->asked) {
        snprintf(xmax, sizeof(xmax), "%llu", (unsigned long long)ask->runs->xmax);
        snprintf(before, sizeof(before), "%llu", (unsigned long long)ask->runs->before);
        q = (struct pgconn_query){
            .sql = probe_sql_ended, .params = params, .n_params = 3, .timeout = timeout};
        p->sample.said = (struct visible_said){.timeline = ask->runs->timeline,
                                               .upto = ask->runs->upto,
                                               .known = ask->runs->known,
                                               .replayed = ask->replayed};
    }
    pgcontrol_query(&p->control, &q, on_sampled);
    return true;
}
