#include "cluster_agree.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster_state.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/core/coordination/coord_forget.h"
#include "replication/etcd/etcd.h"
#include "replication/conf/repl_conf_quorum.h"
#include "replication/conf/repl_conf_sites.h"

/* Between two lookups of the system identifier: after a failure, while it belongs to another name, and while it is ours. */
static const usec_t CLAIM_RETRY = 200 * USEC_PER_MS;
static const usec_t CLAIM_RECHECK_OTHER = USEC_PER_SEC;
static const usec_t CLAIM_RECHECK_OURS = 5 * USEC_PER_SEC;

/* ---- shared settings ---- */

/* A command's text may differ between hosts. */
static const char *set_or_empty(const char *command)
{
    return command[0] ? "set" : "empty";
}

/* Versions that lack a setting do not compare its line. So these two extend a value that all versions compare, unless they have
 * their defaults: a member that would ignore them then differs, and does not lead. */
static void add_quorum(struct strbuf *b, const struct failover_conf *f, int quorum)
{
    strbuf_addf(b, "failover.quorum %d", quorum);
    if (f->quorum_zone == REPL_ZONE_OTHER)
        strbuf_adds(b, " quorum_zone=other");
    if (f->quorum_yield > 0)
        strbuf_addf(b, " quorum_yield=%lldms", (long long)(f->quorum_yield / USEC_PER_MS));
    strbuf_addc(b, '\n');
    if (f->quorum_yield <= 0)
        strbuf_addf(b, "%s %s\n", COORD_SETTINGS_YIELD, f->quorum_yield ? "auto" : "off");
}

/* The settings that decide whether, and to which node, a failover happens, and what it may lose. */
static void add_failover(struct strbuf *b, const struct failover_conf *f, int quorum)
{
    static const char *const modes[] = {[FAILOVER_AUTOMATIC] = "automatic",
                                        [FAILOVER_MANUAL] = "manual",
                                        [FAILOVER_FOLLOW] = "follow"};
    static const char *const weak[] = {
        [REPL_WEAK_MARK] = "mark", [REPL_WEAK_REFUSE] = "refuse", [REPL_WEAK_ALLOW] = "allow"};
    BUG_ON(f->mode < FAILOVER_AUTOMATIC || f->mode > FAILOVER_FOLLOW);
    BUG_ON(f->weak_commits < REPL_WEAK_MARK || f->weak_commits > REPL_WEAK_ALLOW);
    strbuf_addf(b, "failover.mode %s\n", modes[f->mode]);
    if (quorum > 0) {
        add_quorum(b, f, quorum);
        strbuf_addf(b, "failover.weak_commits %s\n", weak[f->weak_commits]);
    } else {
        strbuf_addf(b, "failover.failover_max_lag %lluB\n",
                    (unsigned long long)f->failover_max_lag);
    }
    strbuf_addf(b, "failover.ignore_manager %s\n", f->ignore_manager ? "on" : "off");
    strbuf_addf(b, "failover.demote %s\n", f->demote == REPL_DEMOTE_SQL ? "sql" : "off");
    strbuf_addf(b, "failover.fence_command %s\n", set_or_empty(f->fence_command));
    strbuf_addf(b, "failover.pre_promote_command %s\n", set_or_empty(f->pre_promote_command));
}

/* The zone is shortened so that 64 nodes fit COORD_SETTINGS_MAX. */
static void add_node(struct strbuf *b, const struct node_conf *n, const struct repl_conf *conf,
                     int quorum)
{
    const struct failover_conf *f = &conf->failover;
    char values[128], address[TOPO_HOST_MAX + 24];
    const bool standby = repl_conf_site(f, n->zone) != 0;
    const bool zoned = standby || (quorum > 0 && f->quorum_zone == REPL_ZONE_OTHER);
    const char *label = repl_conf_site_section(conf, n->zone) ? " etcd="
                        : standby                             ? " site="
                                                              : " zone=";
    snprintf(values, sizeof(values), "promotable=%s priority=%lld%s%.48s",
             n->promotable ? "on" : "off", (long long)n->priority, zoned ? label : "",
             zoned ? n->zone : "");
    /* The nodes that a name stands for differ between members, so only its section is compared. */
    if (n->discover)
        snprintf(values, sizeof(values), "discover=on");
    snprintf(address, sizeof(address), "%s:%lld", n->host, (long long)n->port);
    coord_settings_add_node(b, n->name, values, address);
}

static char *settings_text(const struct repl_conf *conf, const char *cluster, int quorum)
{
    struct strbuf b;
    char *text = malloc(COORD_SETTINGS_MAX);
    BUG_ON(!text);
    strbuf_init(&b, text, COORD_SETTINGS_MAX);
    coord_settings_add_lease(&b,
                             (struct coord_lease_rules){.quorum_mode = quorum > 0,
                                                        .lease_ttl = conf->coordination.patience});
    add_failover(&b, &conf->failover, quorum);
    for (int i = 0; i < conf->n_nodes; i++)
        if (strcmp(conf->nodes[i].cluster, cluster) == 0)
            add_node(&b, &conf->nodes[i], conf, quorum);
    BUG_ON(b.truncated);
    return text;
}

char *cluster_shared_settings(const struct repl_conf *conf, const char *cluster)
{
    return settings_text(conf, cluster, repl_conf_quorum(conf, cluster));
}

char *cluster_asynchronous_settings(const struct repl_conf *conf, const char *cluster)
{
    const bool derived =
        conf->failover.synchronous == REPL_SYNCHRONOUS_AUTO && repl_conf_quorum(conf, cluster) > 0;
    return derived ? settings_text(conf, cluster, 0) : NULL;
}

static void choose_settings(struct cluster *c)
{
    struct cluster_agree *a = &c->member_status.agree;
    const struct coord_settings_choice texts = {.quorum = a->wanted,
                                                .asynchronous = a->asynchronous};
    a->stays_asynchronous = a->asynchronous && coord_stays_asynchronous(c->coord, texts);
    const char *text = a->stays_asynchronous ? a->asynchronous : a->wanted;
    if (strcmp(text, c->coord->agreement.own) != 0)
        coord_set_settings(c->coord, text);
}

void cluster_agree_configure(struct cluster *c, const struct repl_conf *conf)
{
    struct cluster_agree *a = &c->member_status.agree;
    BUG_ON(!c->coord);
    free(a->wanted);
    free(a->asynchronous);
    a->wanted = cluster_shared_settings(conf, c->conf.name);
    a->asynchronous = cluster_asynchronous_settings(conf, c->conf.name);
    choose_settings(c);
    if (!a->identifier)
        coord_set_claim(c->coord, COORD_CLAIM_PENDING, "");
    str_copy(a->prefix, sizeof(a->prefix), conf->coordination.prefix);
    a->n_siblings = conf->n_clusters;
    for (int i = 0; i < conf->n_clusters; i++)
        str_copy(a->siblings[i], sizeof(a->siblings[i]), conf->clusters[i].name);
}

/* ---- the cluster's name ---- */

static bool is_sibling(const struct cluster_agree *a, const char *name)
{
    for (int i = 0; i < a->n_siblings; i++)
        if (strcmp(a->siblings[i], name) == 0)
            return true;
    return false;
}

/* Returns 0 while it is not known. Without a journal every node gets a vote first: one may belong to another cluster. */
static uint64_t system_identifier(const struct cluster *c)
{
    if (c->memory.system_identifier)
        return c->memory.system_identifier;
    for (int i = 0; i < c->view.n_nodes; i++)
        if (c->view.nodes[i].health.verdict == HEALTH_UNKNOWN)
            return 0;
    return decide_common_identifier(&c->view);
}

/* The value ends at the first control character: it goes into a line of the member key. */
static void read_owner(const struct kv_answer *answer, char owner[TOPO_NAME_MAX])
{
    const struct kv_row *row = kv_find(answer, "cluster");
    (void)str_copy(owner, TOPO_NAME_MAX, row ? row->value : "");
    for (char *p = owner; *p; p++)
        if ((unsigned char)*p < ' ')
            *p = '\0';
}

static void on_claim_answer(void *arg, const struct kv_answer *answer)
{
    struct cluster *c = arg;
    struct cluster_agree *a = &c->member_status.agree;
    char owner[TOPO_NAME_MAX];
    a->claim_under_way = false;
    if (c->close.pending || c->member_status.parting)
        return;
    const usec_t now = clock_now(c->clock);
    if (answer->outcome == KV_UNKNOWN) {
        str_copy(a->claim_trouble, sizeof(a->claim_trouble), answer->why);
        a->claim_at = now + CLAIM_RETRY;
        return;
    }
    read_owner(answer, owner);
    const bool ours = !owner[0] || is_sibling(a, owner);
    a->claim_trouble[0] = '\0';
    a->claim_at = now + (ours ? CLAIM_RECHECK_OURS : CLAIM_RECHECK_OTHER);
    if (ours && c->coord->policy.spares_reads)
        a->claim_at += PROBE_BRIEF_EVERY;
    coord_set_claim(c->coord, ours ? COORD_CLAIM_OURS : COORD_CLAIM_OTHER, ours ? "" : owner);
    cluster_mark_dirty(c);
}

/* Writes our cluster name below the identifier unless a name is there. */
static void claim_identifier(struct cluster *c)
{
    struct cluster_agree *a = &c->member_status.agree;
    const uint64_t identifier = system_identifier(c);
    const struct kv_txn t = {.n_compares = 1,
                             .n_changes = 1,
                             .compares = {{.key = "cluster", .revision = 0}},
                             .changes = {{.key = "cluster", .value = c->conf.name}}};
    char place[TOPO_NAME_MAX];
    if (!identifier || a->claim_under_way || !c->coord->etcd_id || c->coord->trouble ||
        (identifier == a->identifier && clock_now(c->clock) < a->claim_at))
        return;
    a->identifier = identifier;
    a->claim_under_way = true;
    /* No cluster's name begins with a dot. */
    snprintf(place, sizeof(place), ".system/%llu", (unsigned long long)identifier);
    etcd_txn(c->etcd, place, &t, on_claim_answer, c);
}

const char *cluster_claim_trouble(const struct cluster *c)
{
    const char *trouble = c->member_status.agree.claim_trouble;
    const bool pending = c->coord && c->coord->agreement.claim == COORD_CLAIM_PENDING;
    return pending && trouble[0] ? trouble : NULL;
}

/* ---- reports ---- */

bool cluster_describe_difference(const struct cluster *c, struct strbuf *b)
{
    const struct coord *k = c->coord;
    if (!k || !coord_difference(k))
        return false;
    strbuf_addf(b, "the configuration differs, so this tanist cannot be the leader%s: %s. ",
                coord_writes_refused(k) ? " and takes no writes" : "", coord_difference(k));
    const usec_t now = clock_now(c->clock);
    const char *dissenter = coord_dissenter(k, now);
    if (k->agreement.claim == COORD_CLAIM_OTHER)
        strbuf_addf(b,
                    "Correct the name; for a copy of that cluster set another prefix; to rename "
                    "it, stop its members and delete the key %s/.system/%llu/cluster",
                    c->member_status.agree.prefix,
                    (unsigned long long)c->member_status.agree.identifier);
    else if (dissenter)
        strbuf_addf(b, "Correct the file, or make the same change on every member (next: %s)",
                    dissenter);
    else
        strbuf_adds(b, "Correct the file, or make the same change on every member");
    if (dissenter && !coord_writes_refused(k) &&
        coord_forget_verdict(k, dissenter, now) == COORD_FORGET_DUE)
        strbuf_addf(b, ". If %s is gone for good, run FORGET MEMBER %s on the console", dissenter,
                    dissenter);
    return true;
}

static void log_difference(struct cluster *c)
{
    struct cluster_agree *a = &c->member_status.agree;
    const char *difference = coord_difference(c->coord);
    char text[4 * COORD_DIFFERENCE_MAX];
    struct strbuf b;
    if (strcmp(a->logged, difference ? difference : "") == 0)
        return;
    str_copy(a->logged, sizeof(a->logged), difference ? difference : "");
    strbuf_init(&b, text, sizeof(text));
    if (cluster_describe_difference(c, &b))
        log_event(LOG_WARNING, "member.differs", LOG_KV({"cluster", c->conf.name}), 1, "%s", text);
    else
        log_event(LOG_NOTICE, "member.agrees", LOG_KV({"cluster", c->conf.name}), 1,
                  "the configuration is the cluster's");
}

void cluster_agree_tick(struct cluster *c)
{
    BUG_ON(!c->coord);
    if (!c->close.pending && !c->member_status.parting)
        claim_identifier(c);
    if (!failover_running(&c->failover))
        choose_settings(c);
    log_difference(c);
}
