#include "fake_manager.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "proxy/pool/limits.h"
#include "replication/manager.h"
#include "proxy/metadata/metadata.h"
#include "proxy/metadata/peer_query.h"
#include "proxy/metadata/server_hba_store.h"
#include "replication/service/channels.h"
#include "replication/service/member_secrets.h"
#include "replication/service/collation_check.h"
#include "replication/service/login_check.h"
#include "replication/service/outage_check.h"
#include "replication/service/query.h"
#include "replication/service/shutdown_check.h"
#include "replication/service/status.h"
#include "fake_answers.h"
#include "fake_sql.h"
#include "wrap.h"

enum { PENDING_MAX = 64, SAMPLE_BYTES = 4096 };

struct query_result {
    struct table *rows;
};

struct pending {
    struct query_result result;
    query_cb cb;
    void *arg;
};

static struct {
    /* NULL while no daemon runs. */
    struct proxy *proxy;
    struct publish *publish;
    const struct channels_ops *channels;
    void *channels_arg;
    /* That of the last manager_listen. */
    struct channels_source source;
    struct topology topo;
    int primary;
    bool lags[FAKE_NODES], sample_wanted;
    int n_pending;
    struct pending pending[PENDING_MAX];
} manager;

/* ---- Snapshots ---- */

static void begin_term(void)
{
    struct topology *t = &manager.topo;
    struct topo_node *n = &t->nodes[manager.primary];
    const usec_t now = clock_now(clock_real());
    t->writer = (int16_t)manager.primary;
    t->holding = false;
    n->role = ROLE_PRIMARY;
    n->role_since = ++t->epoch;
    n->unreadable = READ_OK;
    struct topo_term *term = &t->terms[t->n_terms++];
    *term = (struct topo_term){
        .timeline = ++t->timeline, .incarnation = 1, .after = now - 1, .by = now, .watched = 1};
    (void)str_copy(term->node, sizeof(term->node), n->name);
}

void fake_manager_reset(void)
{
    BUG_ON(manager.publish);
    memset(&manager, 0, sizeof(manager));
    fake_answers = (struct fake_answers){0};
    struct topology *t = &manager.topo;
    (void)str_copy(t->cluster, sizeof(t->cluster), "main");
    BUG_ON(!str_to_u64(FAKE_SYSTEM, &t->system_identifier));
    t->n_nodes = FAKE_NODES;
    t->lineage_known = true;
    for (int i = 0; i < FAKE_NODES; i++) {
        t->nodes[i] = (struct topo_node){.host = "/nonexistent",
                                         .port = (uint16_t)(i + 1),
                                         .role = ROLE_REPLICA,
                                         .weight = 1,
                                         .lag_known = true,
                                         .incarnation = 1,
                                         .connections_max = 100};
        snprintf(t->nodes[i].name, TOPO_NAME_MAX, "pg%d", i);
        BUG_ON(!str_to_i64(FAKE_SERVER, &t->nodes[i].server));
    }
    begin_term();
}

void fake_manager_sample(void)
{
    struct topology *t = &manager.topo;
    struct err e;
    const usec_t now = clock_now(clock_real());
    const lsn_t lsn = t->sample.flush_lsn + (t->writer >= 0 ? SAMPLE_BYTES : 0);
    if (t->writer >= 0)
        t->sample = (struct topo_sample){.sent_at = now,
                                         .flush_lsn = lsn,
                                         .insert_lsn = lsn,
                                         .visible_lsn = lsn,
                                         .visible_at = now,
                                         .flush_covers = true};
    for (int i = 0; i < FAKE_NODES; i++) {
        struct topo_node *n = &t->nodes[i];
        n->well = n->unreadable == READ_OK;
        n->readable_since = n->well ? TOPO_ALWAYS : 0;
        n->replay_at = n->well ? now : n->replay_at;
        if (n->well && (i == t->writer || !manager.lags[i])) {
            n->timeline = t->timeline;
            n->replay_lsn = lsn;
            n->fresh_at = n->complete_at = now;
        }
        n->lag = now - n->fresh_at;
        n->lag_bytes = lsn - n->replay_lsn;
    }
    t->version++;
    BUG_ON(topology_check(t, &e) != 0);
    manager.sample_wanted = false;
    publish_topology(manager.publish, 0, t);
}

bool fake_manager_sample_wanted(void)
{
    return manager.sample_wanted;
}

void fake_manager_toggle_lag(unsigned node)
{
    manager.lags[node % FAKE_NODES] ^= true;
    fake_manager_sample();
}

void fake_manager_toggle_down(unsigned node)
{
    struct topo_node *n = &manager.topo.nodes[node % FAKE_NODES];
    if ((int)(node % FAKE_NODES) == manager.topo.writer)
        return;
    n->unreadable = n->unreadable == READ_OK ? READ_DOWN : READ_OK;
    n->role_since = n->role == ROLE_REPLICA ? n->role_since : manager.topo.epoch + 1;
    n->role = ROLE_REPLICA;
    manager.topo.epoch++;
    fake_manager_sample();
}

void fake_manager_failover(void)
{
    struct topology *t = &manager.topo;
    if (t->n_terms == TOPO_TERMS_MAX)
        return;
    if (t->writer >= 0) {
        t->nodes[t->writer].unreadable = READ_DOWN;
        t->writer = TOPO_NO_WRITER;
        t->holding = true;
        t->epoch++;
    } else {
        manager.primary = (manager.primary + 1) % FAKE_NODES;
        t->forks[t->n_forks++] =
            (struct topo_fork){t->timeline, t->nodes[manager.primary].replay_lsn};
        begin_term();
    }
    fake_manager_sample();
}

void fake_manager_notify(const char *channel)
{
    if (channel[0])
        manager.channels->notified(manager.channels_arg, &manager.source, channel, "payload", 100);
    else
        manager.channels->gap(manager.channels_arg, &manager.source);
}

/* ---- Background queries ---- */

/* Queries that the callbacks make wait for the next call. */
static void answer_pending(const struct err *e)
{
    struct pending all[PENDING_MAX];
    const int n = manager.n_pending;
    memcpy(all, manager.pending, sizeof(all));
    manager.n_pending = 0;
    for (int i = 0; i < n; i++) {
        all[i].cb(all[i].arg, e->code ? NULL : &all[i].result, e);
        table_free(all[i].result.rows);
    }
}

bool fake_manager_turn(void)
{
    struct err e = {0};
    if (manager.n_pending == 0 || fake_answers.holding)
        return false;
    if (fake_answers.sqlstate[0])
        err_set(&e, ERR_SERVER, "as planned");
    (void)str_copy(e.sqlstate, sizeof(e.sqlstate), fake_answers.sqlstate);
    answer_pending(&e);
    return true;
}

/* ---- In place of the manager ---- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,misc-unused-parameters) */
#pragma GCC diagnostic ignored "-Wunused-parameter"

/* The manager is NULL, so a call that is not replaced here crashes at once. */
WRAP(manager_new);
int __wrap_manager_new(struct loop *loop, struct publish *publish, const struct repl_conf *conf,
                       struct manager **out, struct err *e)
{
    manager.publish = publish;
    *out = NULL;
    return 0;
}

/* The daemon is alone, and has joined the primary of the snapshots above. */
WRAP(peer_query_new);
struct peer_sessions *__wrap_peer_query_new(struct proxy *p)
{
    manager.proxy = p;
    return malloc(1);
}

WRAP(peer_query_close);
void __wrap_peer_query_close(struct peer_sessions *all)
{
}

WRAP(manager_start);
void __wrap_manager_start(struct manager *m)
{
    manager.proxy->metadata->peers[0].joined = 1;
    fake_manager_sample();
}

WRAP(manager_close);
void __wrap_manager_close(struct manager *m, void (*done)(void *arg), void *arg)
{
    struct err e = {0};
    manager.publish = NULL;
    err_set(&e, ERR_CANCELED, "shutting down");
    answer_pending(&e);
    done(arg);
}

WRAP(manager_query);
int __wrap_manager_query(struct manager *m, const struct query_spec *spec, query_cb cb, void *arg,
                         struct err *e)
{
    if (!manager.publish)
        return err_set(e, ERR_CANCELED, "shutting down");
    if (manager.n_pending == PENDING_MAX)
        return err_set(e, ERR_LIMIT, "too many queries wait");
    manager.pending[manager.n_pending++] = (struct pending){{fake_answers_rows(spec)}, cb, arg};
    return 0;
}

WRAP(query_n_rows);
int __wrap_query_n_rows(const struct query_result *r)
{
    return table_n_rows(r->rows);
}

WRAP(query_n_cols);
int __wrap_query_n_cols(const struct query_result *r)
{
    return table_n_cols(r->rows);
}

WRAP(query_text);
const char *__wrap_query_text(const struct query_result *r, int row, int col)
{
    return table_get(r->rows, row, col);
}

WRAP(manager_channels);
void __wrap_manager_channels(struct manager *m, const struct channels_ops *ops, void *arg)
{
    manager.channels = ops;
    manager.channels_arg = arg;
}

WRAP(manager_listen);
int __wrap_manager_listen(struct manager *m, const struct channels_source *source,
                          const char *channel, struct err *e)
{
    if (fake_answers.sqlstate[0])
        return err_set(e, ERR_IO, "as planned");
    manager.source = *source;
    if (!fake_answers.holding)
        manager.channels->listening(manager.channels_arg, source, channel, &(struct err){0});
    return 0;
}

WRAP(manager_channels_sync);
void __wrap_manager_channels_sync(struct manager *m, const struct channels_source *source)
{
    manager.channels->synced(manager.channels_arg, source);
}

WRAP(status_members);
struct table *__wrap_status_members(struct manager *m)
{
    return NULL;
}

/* clang-format off */
WRAP(manager_want_sample); void __wrap_manager_want_sample(struct manager *m, int cluster, enum sample_need need) { manager.sample_wanted = true; }
WRAP(member_secrets_announce); void __wrap_member_secrets_announce(struct manager *m, const char *secret) {}

WRAP(limit_take_control); bool __wrap_limit_take_control(struct limit *node, int budget) { return false; }
WRAP(manager_hint); void __wrap_manager_hint(struct manager *m, int cluster, int node) {}
WRAP(manager_hint_disk_full); void __wrap_manager_hint_disk_full(struct manager *m, int cluster) {}
WRAP(collation_check_hint); void __wrap_collation_check_hint(struct manager *m, int cluster, const char *dbname, bool has_libc) {}
WRAP(login_check_hint); void __wrap_login_check_hint(struct manager *m, int cluster, int node) {}
WRAP(outage_check_hint); void __wrap_outage_check_hint(struct manager *m, int cluster, int node, enum outage_hint hint) {}
WRAP(shutdown_check_report); void __wrap_shutdown_check_report(struct manager *m, int cluster, uint32_t pid) {}
WRAP(status_note_no_rules); void __wrap_status_note_no_rules(struct manager *m, int cluster, bool no_rules) {}
WRAP(status_add_failed_journals); void __wrap_status_add_failed_journals(struct manager *m, struct table *t) {}
WRAP(server_hba_store); void __wrap_server_hba_store(const char *state_dir, const char *cluster, const struct table *rows) {}
WRAP(server_hba_stored); struct table *__wrap_server_hba_stored(const char *state_dir, const char *cluster) { return NULL; }
WRAP(manager_check_writes); void __wrap_manager_check_writes(struct manager *m) {}
WRAP(manager_query_leave); void __wrap_manager_query_leave(struct manager *m, int cluster, const char *dbname) {}
WRAP(manager_unlisten); void __wrap_manager_unlisten(struct manager *m, const struct channels_source *source, const char *channel) {}
WRAP(manager_channels_mark); void __wrap_manager_channels_mark(struct manager *m, const struct channels_source *source, const char *channel, uint32_t number) {}
/* clang-format on */
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,misc-unused-parameters) */
