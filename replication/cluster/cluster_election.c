#include "cluster_election.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster_failover.h"
#include "cluster_history.h"
#include "cluster_publish.h"
#include "cluster_quorum.h"
#include "cluster_sql.h"
#include "cluster_state.h"
#include "replication/action/advisory_lock.h"
#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

/* A leader restarts, or opens its session again, within this time and one probe. */
static const usec_t VACANCY = 3 * USEC_PER_SEC;
/* A session that was told to end is gone after this time. */
static const usec_t SESSION_END = USEC_PER_SEC;
static const usec_t RECORD_TIMEOUT = 5 * USEC_PER_SEC;
/* The pause between two writes of the record, and that after a failed one. */
static const usec_t RECORD_PAUSE = USEC_PER_SEC, RECORD_RETRY = 10 * USEC_PER_SEC;
/* For so long after a follower has lost its primary, or has written its record, it probes at every tick. */
static const usec_t URGENT_FOR = 10 * USEC_PER_SEC;

static const char NOTE[] = "leader", FOLLOWER_NOTE[] = "follower";

static bool is_needed(const struct cluster *c)
{
    return !c->coord && c->n_nodes > 1 && c->policy.decide.mode != FAILOVER_FOLLOW;
}

static struct election_look look(const struct cluster *c)
{
    const struct health_policy *h = &c->policy.health;
    const usec_t named_at = c->election.session.first_named_at;
    return (struct election_look){.view = &c->view,
                                  .memory = &c->memory,
                                  .policy = &c->policy.decide,
                                  .sole_since = named_at ? named_at + SESSION_END : 0,
                                  .vacancy = VACANCY + h->check_interval + h->check_timeout,
                                  .random = c->election.random,
                                  .now = clock_now(c->clock)};
}

/* ---- the note ---- */

void cluster_election_load(struct cluster *c)
{
    struct cluster_election *s = &c->election;
    struct election *e = &s->core;
    char host[TOPO_HOST_MAX] = "";
    (void)gethostname(host, sizeof(host) - 1);
    leader_info_set_host(&e->self, host);
    e->self.pid = (uint32_t)getpid();
    s->random = cluster_random();
    cluster_read_note(c, NOTE, s->note, sizeof(s->note));
    const bool followed = strcmp(s->note, FOLLOWER_NOTE) == 0;
    s->active = is_needed(c);
    e->role = followed ? ELECTION_FOLLOWER : ELECTION_LEADER;
    e->wait = followed ? ELECTION_WAIT_PRIMARY : ELECTION_WAIT_NONE;
    e->self.claim = leader_info_parse_record(s->note);
    if (!followed && !e->self.claim)
        e->self.claim = leader_info_claim(0, s->random);
    leader_session_init(&s->session, &c->loop->uv, c->clock);
}

static void save_note(struct cluster *c)
{
    struct cluster_election *s = &c->election;
    char text[LEADER_NAME_MAX];
    if (s->core.role == ELECTION_LEADER)
        leader_info_record(s->core.self.claim, text);
    else
        (void)str_copy(text, sizeof(text), FOLLOWER_NOTE);
    if (strcmp(text, s->note) == 0)
        return;
    (void)str_copy(s->note, sizeof(s->note), text);
    cluster_write_note(c, NOTE, slice_of(text));
}

/* ---- words ---- */

static void name_leader(const struct leader_info *l, struct strbuf *b)
{
    strbuf_addf(b, "the tanist on %s (", l->host);
    if (l->addr[0])
        strbuf_addf(b, "%s, ", l->addr);
    strbuf_addf(b, "pid %u)", (unsigned)l->pid);
}

void cluster_election_describe(const struct cluster *c, struct strbuf *b)
{
    const struct election *e = &c->election.core;
    if (e->wait == ELECTION_WAIT_LEADER) {
        name_leader(&e->leader, b);
        strbuf_adds(b, " is the leader, and only it changes the cluster: run commands there");
    } else if (e->wait == ELECTION_WAIT_PRIMARY) {
        strbuf_adds(b, "only the leader fails over");
        if (e->leader.claim) {
            strbuf_adds(b, ", which was ");
            name_leader(&e->leader, b);
        }
        strbuf_adds(b, ". Start it or the primary. If both are lost, run tanist failover "
                       "--accept-data-loss --force here");
    } else if (e->wait == ELECTION_WAIT_STANDBYS) {
        strbuf_adds(b, "the leader is gone from the primary, and may be promoting a replica. This "
                       "tanist takes over when the synchronous replicas stream: start them, or "
                       "drain the dead ones here");
    } else if (e->wait == ELECTION_WAIT_RECORD && c->election.record_error.code) {
        strbuf_addf(b, "the leader is gone, and this tanist cannot write the leader record: %s",
                    c->election.record_error.text);
    } else {
        strbuf_adds(b, "the leader is gone from the primary, and this tanist is about to take "
                       "over: wait some seconds");
    }
}

static void log_wait(struct cluster *c)
{
    char text[ERR_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    cluster_election_describe(c, &b);
    char term[16];
    snprintf(term, sizeof(term), "%u", leader_info_term(c->election.core.leader.claim));
    LOG_AT(LOG_WARNING, "office.lost", LOG_KV({"cluster", c->conf.name}, {"term", term}), "%s",
           text);
}

/* ---- the record ---- */

static void on_record(struct cluster *c, const struct cluster_sql *q, const struct err *e)
{
    struct cluster_election *s = &c->election;
    s->writing = false;
    if (e->code && !s->record_error.code)
        LOG_AT(LOG_INFO, "office.failed", LOG_KV({"node", q->name}, {"sqlstate", e->sqlstate}),
               "the leader record cannot be written on %s: %s", q->name, e->text);
    s->record_error = *e;
    cluster_probe_all(c);
}

static void write_record(struct cluster *c, int primary)
{
    struct cluster_election *s = &c->election;
    const usec_t now = clock_now(c->clock);
    const usec_t pause = s->record_error.code ? RECORD_RETRY : RECORD_PAUSE;
    if (s->writing || (s->written_at && now - s->written_at < pause) ||
        !election_lacks_record(&s->core, &c->view, primary))
        return;
    s->writing = true;
    s->written_at = now;
    /* The lock orders two candidates, so that the later one does not depose the winner. */
    char lock[sizeof(s->sql) - LEADER_RECORD_SQL_MAX - 2], record[LEADER_RECORD_SQL_MAX];
    advisory_lock_sql((int64_t)fnv64(slice_of("tanist leader record")), lock, sizeof(lock));
    leader_info_record_sql(s->core.self.claim, record);
    snprintf(s->sql, sizeof(s->sql), "%s; %s", lock, record);
    cluster_sql(c, &(struct cluster_sql){.kind = FX_STATEMENT,
                                         .node = primary,
                                         .timeout = RECORD_TIMEOUT,
                                         .statement = s->sql,
                                         .done = on_record});
}

/* ---- changes of the role ---- */

static void begin_leading(struct cluster *c, const char *why)
{
    c->view.follows = false;
    c->quorum.watch = (struct quorum_watch){0};
    c->interrupted = c->election.core.leader.activity == LEADER_CHANGES;
    c->repairs.inherited_at = clock_now(c->clock);
    cluster_journal_now(c);
    save_note(c);
    char term[16];
    snprintf(term, sizeof(term), "%u", leader_info_term(c->election.core.self.claim));
    LOG_AT(LOG_NOTICE, "office.taken", LOG_KV({"cluster", c->conf.name}, {"term", term}),
           "this tanist is the leader now: %s", why);
}

/* A tanist that takes over must not fail over while the operator works on the nodes. */
static void copy_maintenance(struct cluster *c)
{
    const struct election *e = &c->election.core;
    if (e->wait != ELECTION_WAIT_LEADER || c->maintenance == e->leader.maintenance)
        return;
    c->maintenance = e->leader.maintenance;
    cluster_journal_now(c);
}

static void probe_if_urgent(struct cluster *c)
{
    struct cluster_election *s = &c->election;
    const usec_t now = clock_now(c->clock);
    const bool urgent = (c->topo.writer < 0 && now - c->publishing.no_primary_since < URGENT_FOR) ||
                        (s->core.role == ELECTION_CANDIDATE && now - s->written_at < URGENT_FOR);
    if (!urgent || s->probed_at == c->ticks.last_at)
        return;
    s->probed_at = c->ticks.last_at;
    cluster_probe_all(c);
}

void cluster_election_tick(struct cluster *c)
{
    struct election *e = &c->election.core;
    if (!c->retired)
        c->election.active = is_needed(c);
    if (!c->election.active)
        return;
    const struct election was = *e;
    const struct election_look l = look(c);
    /* A process that has handed its state_dir over only goes on following. */
    struct election scratch = *e;
    const int primary = election_step(c->retired ? &scratch : e, &l);
    if (c->retired && e->role != ELECTION_LEADER && scratch.wait == ELECTION_WAIT_LEADER)
        e->leader = scratch.leader;
    if (e->role == ELECTION_LEADER && was.role != ELECTION_LEADER) {
        election_inherit(&c->memory, &c->view, &c->policy.decide, primary);
        begin_leading(c, "no other one has a session on the primary");
    }
    save_note(c);
    if (e->role == ELECTION_LEADER)
        return;
    c->view.follows = true;
    cluster_run_drop(c);
    if (e->wait != was.wait && e->wait != ELECTION_WAIT_RECORD && !c->retired)
        log_wait(c);
    if (e->role == ELECTION_CANDIDATE && primary >= 0 && !c->retired)
        write_record(c, primary);
    copy_maintenance(c);
    probe_if_urgent(c);
}

void cluster_election_announce(struct cluster *c)
{
    struct cluster_election *s = &c->election;
    const int primary = view_find(&c->view, c->memory.writer);
    if (!s->active || c->retired || s->core.role != ELECTION_LEADER || primary < 0) {
        leader_session_close(&s->session);
        return;
    }
    const bool serves = c->topo.writer == primary;
    s->core.self.activity = serves                           ? LEADER_SERVES
                            : failover_running(&c->failover) ? LEADER_CHANGES
                                                             : LEADER_HOLDS;
    s->core.self.maintenance = c->maintenance;
    s->core.self.safe = cluster_quorum_safe(c) == QUORUM_OK;
    const struct pgconn_target to = node_target(c->nodes[primary]);
    leader_session_keep(&s->session, &to, &c->view.nodes[primary], &s->core.self);
    if (serves && c->view.nodes[primary].health.verdict == HEALTH_OK)
        write_record(c, primary);
}

/* ---- a follower ---- */

void cluster_election_follow(struct cluster *c)
{
    BUG_ON(!cluster_election_follows(&c->election));
    struct decision *d = &c->decision;
    const struct election_look l = look(c);
    struct decide_policy policy = cluster_policy(c);
    policy.mode = FAILOVER_MANUAL;
    c->view.heard_at = cluster_answered_at(c);
    c->view.drained = publish_all_drained(c->publish, c->index, c->topo.epoch);
    decide(&c->view, &c->memory, &policy, AUTHORITY_HELD, &c->topo, l.now, d);
    int primary = election_served(&c->election.core, &l, d);
    /* Workers always have no primary between two primaries. */
    const bool changes =
        primary != c->topo.writer && strcmp(cluster_node_name(c, primary), c->memory.writer) != 0;
    if (changes && c->memory.writer[0] && (c->topo.writer >= 0 || !c->view.drained))
        primary = TOPO_NO_WRITER;
    if (election_forget(&c->memory, &c->view, primary))
        cluster_journal_now(c);
    policy.mode = FAILOVER_FOLLOW;
    decide(&c->view, &c->memory, &policy, AUTHORITY_LOST, &c->topo, l.now, d);
    cluster_history_announce(c, &policy, primary);
    cluster_publish(c, primary, primary < 0, 0);
}

int cluster_election_admit(struct cluster *c, const struct manager_cmd *cmd, struct err *e)
{
    BUG_ON(!cluster_election_follows(&c->election));
    /* These change only what this tanist remembers. */
    if (cmd->kind == MANAGER_DRAIN || cmd->kind == MANAGER_UNDRAIN || cmd->kind == MANAGER_ADOPT ||
        cmd->kind == MANAGER_REINDEXED)
        return 0;
    if (cmd->kind == MANAGER_FAILOVER && cmd->accept_data_loss && cmd->force && !cmd->dry_run &&
        c->election.core.wait == ELECTION_WAIT_PRIMARY && !c->retired) {
        const struct election_look l = look(c);
        election_seize(&c->election.core, &l);
        begin_leading(c, "by command");
        return 0;
    }
    char text[ERR_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    cluster_election_describe(c, &b);
    return err_set(e, ERR_REFUSED, "%s", text);
}
