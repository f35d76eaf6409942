#include "cluster_slots.h"

#include "replication/base/log.h"
#include "replication/base/str.h"

static const char *fate(const struct observe_slot *s)
{
    return s->physical ? "its client (pg_receivewal, a backup) needs a new slot there, and starts "
                         "at that position"
                       : "its subscriber misses changes until it is copied anew (PostgreSQL 17 and "
                         "later keep a slot with failover = true)";
}

void cluster_slots_plan(const struct cluster *c, int writer, int next, struct strbuf *b)
{
    struct observe_slots left;
    if (writer < 0 || next < 0)
        return;
    slots_of_others(&c->view, &c->nodes[writer]->slots, &left);
    for (int i = 0; i < left.n; i++)
        strbuf_addf(b, "slot %s would stay behind, unless %s has it: %s\n", left.slots[i].name,
                    cluster_node_name(c, next), fate(&left.slots[i]));
}

/* What the last writer had is remembered from when all was well: later nobody can tell any more which slots its replicas
 * used. */
void cluster_slots_look(struct cluster *c, int writer)
{
    for (int i = 0; i < c->slots_of_others.n && writer != c->slots_seen_on; i++) {
        const struct observe_slot *s = &c->slots_of_others.slots[i];
        if (slots_find(&c->nodes[writer]->slots, s->name))
            continue;
        log_event(LOG_WARNING, "slot.lost",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, writer)},
                         {"slot", s->name}, {"kind", s->physical ? "physical" : "logical"}),
                  4, "%s has no slot %s: %s", cluster_node_name(c, writer), s->name, fate(s));
    }
    c->slots_seen_on = writer;
    slots_of_others(&c->view, &c->nodes[writer]->slots, &c->slots_of_others);
}
