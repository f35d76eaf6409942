#include "promise.h"

#include "replication/base/bug.h"
#include "replication/publish/publish.h"
#include "proxy/metadata/last_commits.h"
#include "proxy/metadata/metadata.h"
#include "proxy/metadata/peers.h"

static const struct promise of_level[CONSISTENCY_NR] = {
    [CONSISTENCY_EVENTUAL] = {"eventual", "reads may miss any commit within the lag limits"},
    [CONSISTENCY_SESSION] = {"session", "reads see what their session has written or seen"},
    [CONSISTENCY_BOUNDED] =
        {"bounded",
         "reads see what their session has written or seen, and every commit older than max_lag"},
    [CONSISTENCY_GLOBAL] = {"every-commit", "reads see every commit"},
    [CONSISTENCY_PRIMARY] = {"every-commit", "reads use the primary, and see every commit"},
    [CONSISTENCY_ACKNOWLEDGED] = {"every-commit", "reads see every commit"},
};

static const struct promise cut_off = {"none", "this tanist serves no reads while it is cut off"};

#define THIS_TANIST "reads see every commit made through this tanist"
#define STREAMED    ", and others once the WAL stream brings them"

struct promise promise_of(const struct routing_conf *conf, bool has_stream)
{
    const int level = conf->read_write_split ? conf->consistency : CONSISTENCY_PRIMARY;
    BUG_ON(level < CONSISTENCY_EVENTUAL || level >= CONSISTENCY_NR);
    if (level == CONSISTENCY_ACKNOWLEDGED && conf->consistency_scope == CONSISTENCY_SCOPE_LOCAL)
        return (struct promise){"this-tanist", has_stream ? THIS_TANIST STREAMED : THIS_TANIST};
    return of_level[level];
}

static const char *const promise_columns[] = {
    "promise",           "promise_because",   "peers",         "wal_stream", "wal_stream_because",
    "wal_stream_advice", "wal_stream_starts", "wal_stream_lsn"};

static void add_promise_cells(struct table *t, const struct proxy *p, int cluster)
{
    const struct wal_stream *s = wal_stream_current(p, cluster);
    const enum wal_stream_state state = s->plan.state;
    const int peers = peers_count(p, cluster);
    const lsn_t seen = last_commits_seen(p, cluster);
    char text[24];
    const struct promise promise =
        publish_is_cut_off(p->publish, cluster)
            ? cut_off
            : promise_of(&p->conf->routing, state == WAL_STREAM_STREAMING);
    table_cell(t, promise.name);
    table_cell(t, promise.text);
    table_cell_i64(t, peers);
    table_cell(t, wal_stream_state_name(state));
    table_cell(t, s->because[0] ? s->because : NULL);
    table_cell(t, s->advice[state][0] ? s->advice[state] : NULL);
    table_cell_u64(t, s->starts);
    table_cell(t, seen ? lsn_text(seen, text) : NULL);
}

struct table *promise_add_columns(const struct proxy *p, const struct table *clusters)
{
    const char *names[TABLE_COLS_MAX];
    const int n_old = table_n_cols(clusters), n = n_old + (int)ARRAY_LEN(promise_columns);
    BUG_ON(n > TABLE_COLS_MAX);
    for (int col = 0; col < n; col++)
        names[col] = col < n_old ? table_column(clusters, col) : promise_columns[col - n_old];
    struct table *t = table_new(names, n);
    for (int row = 0; t && row < table_n_rows(clusters); row++) {
        for (int col = 0; col < n_old; col++)
            table_copy(t, clusters, row, col);
        add_promise_cells(t, p, row);
    }
    return t;
}
