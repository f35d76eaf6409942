#include "cluster_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "replication/base/bug.h"
#include "replication/base/statefile.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/roll.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/forecast.h"
#include "replication/core/decide/sites.h"

/* ---- nodes ---- */

const char *cluster_node_name(const struct cluster *c, int i)
{
    return i >= 0 && i < c->view.n_nodes ? c->view.nodes[i].name : "none";
}

int cluster_last_primary(const struct cluster *c)
{
    return c->topo.writer >= 0 ? c->topo.writer : view_find(&c->view, c->memory.writer);
}

void cluster_place(const struct cluster *c, int node, struct action_place *out)
{
    const struct node *n = c->nodes[node];
    *out = (struct action_place){.port = (uint16_t)n->conf.port, .server = node_server(n)};
    str_copy(out->name, sizeof(out->name), n->conf.name);
    str_copy(out->host, sizeof(out->host), n->conf.host);
    str_copy(out->addr, sizeof(out->addr), node_addr(n));
    str_copy(out->conninfo, sizeof(out->conninfo), c->conf.monitor);
}

struct action *cluster_new_action(const struct cluster *c, enum failover_effect_kind kind, int node,
                                  usec_t timeout)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    struct action *a = calloc(1, sizeof(*a));
    BUG_ON(!a);
    a->kind = kind;
    a->timeout = timeout > USEC_PER_MS ? timeout : USEC_PER_MS;
    a->term = cluster_term(c);
    str_copy(a->cluster, sizeof(a->cluster), c->conf.name);
    cluster_place(c, node, &a->node);
    return a;
}

static int check_site_for(const struct cluster *c, enum failover_effect_kind kind, const char *name,
                          struct err *e)
{
    const int node = view_find(&c->view, name);
    const bool repoints = kind == FX_REPOINT || kind == FX_CREATE_SLOT;
    return repoints && node >= 0 && (cluster_repointable(c) & BIT(node))
               ? 0
               : cluster_check_site(c, node, e);
}

int cluster_start_action(struct cluster *c, struct action *a, action_done_cb done, void *arg,
                         struct err *e)
{
    int rc = check_site_for(c, a->kind, a->node.name, e);
    /* A slot is made on the node's upstream. */
    if (rc == 0 && a->kind == FX_CREATE_SLOT)
        rc = check_site_for(c, a->kind, a->to.name, e);
    if (rc == 0) {
        c->ticks.changed_at = clock_now(c->clock);
        rc = c->actions->start(c->actions, a, done, arg, e);
    }
    /* The connection string may hold a password. */
    explicit_bzero(a, sizeof(*a));
    free(a);
    return rc;
}

int cluster_rank(const struct cluster *c, const struct failover_request *r,
                 struct candidate_list *list)
{
    const int primary = cluster_last_primary(c);
    struct candidate_rules rules = forecast_rules(&c->view, &c->memory, &c->policy.decide, primary);
    rules.named = r->named;
    rules.accept_loss = r->accept_loss;
    rules.force = r->force;
    rules.will_catch_up = r->kind == FAILOVER_SWITCHOVER;
    rules.as_if_down = !rules.will_catch_up;
    /* Without the quorum's proof, the bound of asynchronous mode applies. */
    if (r->accept_loss)
        rules.max_lag = c->policy.failover.failover_max_lag;
    (void)candidate_rank(&c->view, &rules, list);
    return primary;
}

void cluster_probe_all(struct cluster *c)
{
    for (int i = 0; i < c->n_nodes; i++)
        node_probe(c->nodes[i], health_probe_timeout(&c->view.nodes[i].health, &c->policy.health));
}

/* ---- members ---- */

enum authority cluster_authority(const struct cluster *c)
{
    if (c->coord)
        return coord_authority(c->coord, clock_now(c->clock));
    return cluster_election_follows(&c->election) ? AUTHORITY_LOST : AUTHORITY_HELD;
}

uint32_t cluster_term(const struct cluster *c)
{
    return (uint32_t)c->member_status.term;
}

const char *cluster_leader_name(const struct cluster *c)
{
    return c->coord->leader[0] ? c->coord->leader : "nobody";
}

bool cluster_others_drained(const struct cluster *c)
{
    const struct coord *k = c->coord;
    const struct cluster_member_status *s = &c->member_status;
    if (!k)
        return true;
    /* A snapshot from before the state may have a high enough epoch and still name the old primary. */
    const bool here = s->generation == k->state.generation &&
                      strcmp(s->wanted, k->state.primary) == 0 &&
                      publish_all_drained(c->publish, c->index, s->epoch);
    return here && !k->has_pending &&
           coord_barrier(k, k->state.generation, clock_now(c->clock), NULL);
}

usec_t cluster_answered_at(const struct cluster *c)
{
    const usec_t here = publish_heard_at(c->publish, c->index);
    const usec_t there = c->coord ? coord_answered_at(c->coord) : 0;
    return here > there ? here : there;
}

usec_t cluster_silent_until(const struct cluster *c)
{
    return c->coord && !coord_counted(c->coord) ? coord_silent_until(c->coord) : 0;
}

/* ---- sites ---- */

int cluster_etcd_of(const struct cluster *c, int node)
{
    BUG_ON(!c->location || node < 0);
    const struct view_node *n = &c->view.nodes[node];
    const int own = n->site ? locator_find(&c->location->core, n->zone) : -1;
    return own < 0 ? 0 : own;
}

uint64_t cluster_unconfirmed(const struct cluster *c)
{
    if (!c->location)
        return 0;
    const struct locator *l = &c->location->core;
    const int active = locator_active(l);
    uint64_t nodes = 0;
    for (int i = 0; i < c->view.n_nodes; i++) {
        const int etcd = cluster_etcd_of(c, i);
        if (etcd != active && !view_mark(&c->view.nodes[i])->site_lost &&
            !locator_answers(l, etcd, clock_now(c->clock)))
            nodes |= BIT(i);
    }
    return nodes;
}

uint64_t cluster_repointable(const struct cluster *c)
{
    const uint64_t nodes = cluster_unconfirmed(c);
    return nodes ? nodes & sites_without_takeover(&c->view, ACTIONS_NOWHERE) : 0;
}

bool cluster_is_remote(const struct cluster *c)
{
    const int primary = cluster_last_primary(c);
    return primary >= 0 && c->view.nodes[primary].site != c->member_status.site;
}

struct site_boot_facts cluster_site_boot_facts(const struct cluster *c)
{
    BUG_ON(!c->location);
    const struct locator *l = &c->location->core;
    return (struct site_boot_facts){
        .coord = c->coord,
        .view = &c->view,
        .memory = &c->memory,
        .unconfirmed = cluster_unconfirmed(c),
        .lost_active_site = cluster_is_remote(c) &&
                            c->view.nodes[cluster_last_primary(c)].health.verdict == HEALTH_DOWN &&
                            !locator_answers(l, locator_active(l), clock_now(c->clock))};
}

uint64_t cluster_awaited_sites(const struct cluster *c)
{
    if (!c->location || c->policy.decide.mode == FAILOVER_FOLLOW)
        return 0;
    const struct site_boot_facts f = cluster_site_boot_facts(c);
    return site_boot_awaited(&c->location->boot, &f);
}

int cluster_check_site(const struct cluster *c, int node, struct err *e)
{
    if (node < 0 || !(cluster_unconfirmed(c) & BIT(node)))
        return 0;
    return err_set(e, ERR_REFUSED,
                   "%s is not changed while the etcd of site %s does not answer: repair that, or "
                   "the link",
                   cluster_node_name(c, node), sites_name(&c->view, node));
}

bool cluster_suspects_takeover(const struct cluster *c)
{
    const uint64_t nodes = cluster_unconfirmed(c);
    for (int i = 0; nodes && i < c->view.n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if ((nodes & BIT(i)) && view_is_remote(&c->view, cluster_last_primary(c), i) &&
            view_of_cluster(n, c->memory.system_identifier) && n->health.verdict == HEALTH_OK &&
            n->obs.role == ROLE_PRIMARY && !n->obs.read_only &&
            strcmp(n->name, c->memory.target) != 0 && !history_may_precede(&c->view, &c->memory, i))
            return true;
    }
    return false;
}

/* ---- notes ---- */

enum { NOTE_PATH_MAX = 1024 };

static void note_path(const struct cluster *c, const char *suffix, char out[NOTE_PATH_MAX])
{
    snprintf(out, NOTE_PATH_MAX, "%s/%s.%s", c->journal.dir, c->conf.name, suffix);
}

void cluster_read_note(const struct cluster *c, const char *suffix, char *out, size_t cap)
{
    char path[NOTE_PATH_MAX];
    BUG_ON(cap == 0);
    note_path(c, suffix, path);
    FILE *f = c->journal.dir[0] ? fopen(path, "re") : NULL;
    out[f ? fread(out, 1, cap - 1, f) : 0] = '\0';
    if (f)
        fclose(f);
}

bool cluster_write_note(struct cluster *c, const char *suffix, struct slice text)
{
    char path[NOTE_PATH_MAX];
    struct err e = {0};
    if (!c->journal.dir[0] || c->retired)
        return true;
    note_path(c, suffix, path);
    const bool failed = statefile_replace(c->journal.dir, path, text, &e) != 0;
    if (failed && !c->journal.note_failed)
        LOG_AT(LOG_ERROR, "journal.note_failed", LOG_KV({"cluster", c->conf.name}),
               "%s cannot be written, so a restart of tanist would forget its content: %s. Repair "
               "state_dir",
               path, e.text);
    c->journal.note_failed = failed;
    return !failed;
}

/* ---- decisions ---- */

bool cluster_is_blind(const struct cluster *c)
{
    for (int i = 0; i < c->view.n_nodes; i++)
        if (c->view.nodes[i].health.verdict == HEALTH_OK)
            return false;
    return c->coord && coord_others_vouch(c->coord, clock_now(c->clock));
}

struct decide_policy cluster_policy(const struct cluster *c)
{
    struct decide_policy p = c->policy.decide;
    p.deliberate = c->history.work_at != 0;
    p.on_hold = (c->maintenance & MAINTENANCE_HOLD) != 0;
    p.coordinated = c->coord != NULL;
    p.is_blind = c->topo.writer >= 0 && cluster_is_blind(c);
    return p;
}

enum proof_reason cluster_proof(const struct cluster *c, const struct proof_request *r)
{
    const struct decide_policy policy = cluster_policy(c);
    /* A journal that has never named a primary misleads no later process. */
    const bool has_record = c->coord || c->stored.writer[0];
    const struct proof_facts f = {.view = &c->view,
                                  .memory = &c->memory,
                                  .stored = has_record ? &c->stored : &c->memory,
                                  .policy = &policy};
    return proof_check(&f, r);
}

int cluster_check_proof(const struct cluster *c, const struct proof_request *r, struct err *e)
{
    const enum proof_reason reason = cluster_proof(c, r);
    if (reason == PROOF_OK)
        return 0;
    return err_set(e, ERR_AGAIN, "%s %s", cluster_node_name(c, r->node), proof_reason_text(reason));
}

uint64_t cluster_random(void)
{
    uint64_t x = 0;
    while (x == 0 && getrandom(&x, sizeof(x), 0) != (ssize_t)sizeof(x))
        x = 0; /* only a signal can interrupt it once the kernel's pool is seeded */
    return x;
}

struct failover_input cluster_input(struct cluster *c)
{
    return (struct failover_input){
        .view = &c->view,
        .topology = &c->topo,
        .policy = &c->policy.failover,
        .authority = cluster_authority(c),
        .random = cluster_random(),
        .now = clock_now(c->clock),
    };
}

void cluster_fill_record(const struct cluster *c, const struct decide_memory *m,
                         struct journal_record *r)
{
    str_copy(r->cluster, sizeof(r->cluster), c->conf.name);
    r->memory = *m;
    r->version_reserved = c->journal.version_reserved;
    r->maintenance = c->maintenance;
    r->planned = (int)c->planned.state;
    if (c->scheduled.at) {
        r->switchover_at = c->scheduled.wall;
        r->switchover_accepts_loss = c->scheduled.cmd.accept_data_loss;
        str_copy(r->switchover_to, sizeof(r->switchover_to), c->scheduled.cmd.node);
    }
    for (int i = 0; i < c->view.n_nodes; i++) {
        if (c->view.nodes[i].rolling)
            roll_drain_name(c->view.nodes[i].name, r->drained[r->n_drained++]);
        else if (c->view.nodes[i].drained)
            str_copy(r->drained[r->n_drained++], TOPO_NAME_MAX, c->view.nodes[i].name);
    }
    const uint64_t followers = view_on_timeline(&c->view, m->timeline);
    for (int i = 0; i < c->view.n_nodes; i++) {
        if (!((followers >> i) & 1))
            continue;
        struct journal_follower *f = &r->followers[r->n_followers++];
        f->lsn = c->view.nodes[i].obs.replay_lsn;
        str_copy(f->name, sizeof(f->name), c->view.nodes[i].name);
    }
}

void cluster_decide_in(struct cluster *c, usec_t wait)
{
    if (!c->ticks.dirty && !c->close.pending)
        uv_timer_start(&c->ticks.soon, c->ticks.on_soon,
                       (uint64_t)((wait + USEC_PER_MS - 1) / USEC_PER_MS), 0);
}

void cluster_mark_dirty(struct cluster *c)
{
    cluster_decide_in(c, 0);
    c->ticks.dirty = true;
}
