#include "host_loss.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/decide/sync_standbys.h"

#define NOT_SURVIVED "the loss of one host can stop writes: "

static const char *const names[HOST_LOSS_NR] = {
    [HOST_LOSS_SURVIVED] = "ok",
    [HOST_LOSS_NO_PRIMARY] = "no-primary",
    [HOST_LOSS_ETCD] = "etcd",
    [HOST_LOSS_MEMBERS] = "members",
    [HOST_LOSS_NO_FAILOVER] = "no-failover",
    [HOST_LOSS_NODES] = "nodes",
    [HOST_LOSS_COMMITS_WAIT] = "commits-wait",
    [HOST_LOSS_ALONE] = "alone",
    [HOST_LOSS_BY_COMMAND] = "by-command",
    [HOST_LOSS_FOLLOW] = "follow",
    [HOST_LOSS_UNASKED] = "unasked",
};

static enum host_loss_reason say(enum host_loss_reason r, const char *text, struct strbuf *out)
{
    strbuf_adds(out, text);
    return r;
}

/* ---- members ---- */

static bool may_lead(const struct member_status *m)
{
    return m->may_decide && !m->difference && m->state != MEMBER_SILENT && m->state != MEMBER_LEFT;
}

static size_t host_length(const char *address)
{
    const char *port = strrchr(address, ':');
    return port ? (size_t)(port - address) : strlen(address);
}

static bool leaders_on_two_hosts(const struct host_loss_facts *f)
{
    const char *first = NULL;
    for (int i = 0; i < f->n_members; i++) {
        const char *address = f->members[i].address;
        const size_t n = host_length(address);
        if (!may_lead(&f->members[i]))
            continue;
        if (first && (host_length(first) != n || strncmp(first, address, n) != 0))
            return true;
        first = address;
    }
    return false;
}

/* ---- nodes ---- */

static uint64_t nodes_beside(const struct view *v, int node)
{
    const struct view_node *a = &v->nodes[node];
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *b = &v->nodes[i];
        const bool sockets = a->host[0] == '/' && b->host[0] == '/';
        const bool same_address = a->addr[0] && strcmp(a->addr, b->addr) == 0;
        if (!b->found && (sockets || same_address || strcmp(a->host, b->host) == 0))
            bits |= BIT(i);
    }
    return bits;
}

/* Outside of quorum mode, nobody takes a lost standby out of the operator's own list. */
static bool own_standbys_lack(const struct zones_facts *f, uint64_t lost)
{
    const struct view *v = f->view;
    struct sync_standbys s;
    if (f->policy->k || (lost & BIT(f->primary)) || v->peers_of != f->primary)
        return false;
    sync_standbys_of(v->nodes[f->primary].obs.synchronous_standby_names, &v->peers, false, &s);
    return s.needed > 0 && (lost & ~sync_nodes_of(v, f->primary, 0).async) &&
           s.present - __builtin_popcountll(lost & view_ready(v, f->primary)) < s.needed;
}

static enum host_loss_reason judge_nodes(const struct zones_facts *f, struct strbuf *out)
{
    const struct view *v = f->view;
    for (int i = 0; i < v->n_nodes; i++) {
        const uint64_t lost = nodes_beside(v, i);
        if (v->nodes[i].found)
            continue;
        const int primary = zones_primary_without(f, lost);
        if (primary < 0) {
            strbuf_addf(out, NOT_SURVIVED "a failover needs a replica on the primary's host, %s",
                        v->nodes[i].host);
            return HOST_LOSS_NODES;
        }
        if (zones_commits_wait(f, primary, lost) || own_standbys_lack(f, lost)) {
            strbuf_addf(out, NOT_SURVIVED "without %s, too few replicas could confirm commits",
                        v->nodes[i].name);
            return HOST_LOSS_COMMITS_WAIT;
        }
    }
    return HOST_LOSS_SURVIVED;
}

/* What can be repaired comes before what the configuration has chosen, which raises no alert. */
enum host_loss_reason host_loss_judge(const struct host_loss_facts *f, struct strbuf *out)
{
    const enum etcd_reserve reserve = f->etcd ? etcd_members_reserve(f->etcd) : ETCD_RESERVE_HOST;
    if (reserve == ETCD_RESERVE_NONE || reserve == ETCD_RESERVE_MEMBER) {
        strbuf_adds(out, NOT_SURVIVED);
        etcd_members_describe(f->etcd, out);
        return HOST_LOSS_ETCD;
    }
    if (f->nodes.primary < 0)
        return say(HOST_LOSS_NO_PRIMARY, "", out);
    if (f->etcd && !leaders_on_two_hosts(f))
        return say(HOST_LOSS_MEMBERS, NOT_SURVIVED "fewer than two have a tanist that may lead",
                   out);
    if (f->failover == FAILOVER_OTHER_MANAGER)
        return say(HOST_LOSS_FOLLOW, "", out);
    if (f->failover != FAILOVER_WOULD_WORK)
        return say(HOST_LOSS_NO_FAILOVER, NOT_SURVIVED "no failover is possible", out);
    const enum host_loss_reason nodes = judge_nodes(&f->nodes, out);
    if (nodes != HOST_LOSS_SURVIVED)
        return nodes;
    if (!f->etcd)
        return say(HOST_LOSS_ALONE, NOT_SURVIVED "no other tanist takes over from this one", out);
    if (!f->automatic)
        return say(HOST_LOSS_BY_COMMAND, NOT_SURVIVED "a failover waits for a command", out);
    if (reserve == ETCD_RESERVE_UNKNOWN)
        return say(HOST_LOSS_UNASKED, "", out);
    strbuf_adds(out, "the cluster survives the loss of any one host");
    if (etcd_members_lack_one(f->etcd)) {
        strbuf_adds(out, "; ");
        etcd_members_describe(f->etcd, out);
    }
    return HOST_LOSS_SURVIVED;
}

bool host_loss_is_known(enum host_loss_reason r)
{
    return r != HOST_LOSS_FOLLOW && r != HOST_LOSS_UNASKED;
}

const char *host_loss_name(enum host_loss_reason r)
{
    BUG_ON((unsigned)r >= HOST_LOSS_NR);
    return names[r];
}
