#include "last_primary.h"

#include "replication/base/bug.h"

static bool is_replica(const struct view_node *n)
{
    return n->seen && n->obs.role == ROLE_REPLICA;
}

static struct last_primary_disk disk_of(const struct view *v, const struct last_primary_disk *disks,
                                        int i)
{
    const bool silent = v->nodes[i].health.verdict != HEALTH_OK;
    return disks && silent ? disks[i] : (struct last_primary_disk){.role = ROLE_UNKNOWN};
}

static uint32_t newest_timeline(const struct view *v, const struct last_primary_disk *disks)
{
    uint32_t newest = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const uint32_t on_disk = disk_of(v, disks, i).timeline;
        newest = v->nodes[i].timeline > newest ? v->nodes[i].timeline : newest;
        newest = on_disk > newest ? on_disk : newest;
    }
    return newest;
}

/* Returns -1 if there is none, or there are several. */
static int primary_on_disk(const struct view *v, const struct last_primary_disk *disks,
                           uint32_t timeline)
{
    int found = -1;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct last_primary_disk disk = disk_of(v, disks, i);
        if (disk.role != ROLE_PRIMARY || disk.timeline != timeline)
            continue;
        if (found >= 0)
            return -1;
        found = i;
    }
    return found;
}

/* Follows primary_conninfo from replica i to the first node that follows no other. Returns -1 if
 * that leads in a circle, or out of the configuration. */
static int root_of(const struct view *v, int i)
{
    for (int hops = 0; hops < v->n_nodes && i >= 0; hops++) {
        const struct observation *o = &v->nodes[i].obs;
        if (!is_replica(&v->nodes[i]) || !o->has_primary_conninfo)
            return i;
        i = view_pointed_at(v, i);
    }
    return -1;
}

/* A replica on an older timeline has missed a promotion, and still names the primary before. */
static int primary_of_replicas(const struct view *v, uint32_t timeline)
{
    int found = -1;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!is_replica(n) || n->timeline != timeline || !n->obs.has_primary_conninfo)
            continue;
        const int root = root_of(v, i);
        if (root < 0 || (found >= 0 && root != found))
            return -1;
        found = root;
    }
    return found;
}

struct last_primary last_primary_find(const struct view *v, const struct last_primary_disk *disks)
{
    const uint32_t timeline = newest_timeline(v, disks);
    struct last_primary l = {
        .evidence = LAST_PRIMARY_BY_DISK, .node = primary_on_disk(v, disks, timeline), .doubt = -1};
    if (l.node < 0) {
        l.evidence = LAST_PRIMARY_BY_REPLICAS;
        l.node = primary_of_replicas(v, timeline);
    }
    /* A stopped replica may be the middle of a cascade. */
    if (l.node < 0 || disk_of(v, disks, l.node).role == ROLE_REPLICA)
        return (struct last_primary){.node = -1, .doubt = -1};
    for (int i = v->n_nodes - 1; i >= 0; i--) {
        const struct last_primary_disk disk = disk_of(v, disks, i);
        const bool excluded = is_replica(&v->nodes[i]) || disk.role == ROLE_REPLICA ||
                              (disk.role == ROLE_PRIMARY && disk.timeline < timeline);
        if (i != l.node && !excluded && !v->nodes[i].found)
            l.doubt = i;
    }
    return l;
}

void last_primary_text(const struct view *v, const struct last_primary *l, struct strbuf *out)
{
    if (l->evidence == LAST_PRIMARY_UNKNOWN) {
        strbuf_adds(out, "there is no journal, and the nodes do not show which one was the last "
                         "primary: promote none before all of them answer");
        return;
    }
    BUG_ON(l->node < 0 || l->node >= v->n_nodes);
    const struct view_node *n = &v->nodes[l->node];
    strbuf_addf(out, "%s was the primary last, as %s", n->name,
                l->evidence == LAST_PRIMARY_BY_DISK ? "its data directory shows"
                                                    : "the replicas' primary_conninfo shows");
    if (l->doubt >= 0)
        strbuf_addf(out, ". But %s does not answer and may have been promoted later: start both",
                    v->nodes[l->doubt].name);
    else if (is_replica(n))
        strbuf_adds(out, ". It is in recovery now");
}
