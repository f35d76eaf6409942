#include "objection.h"

#include "replication/base/attrs.h"
#include "replication/base/str.h"

/* The worst comes first. */
static const struct {
    bool (*applies)(const struct view_node *n);
    const char *text;
} objections[] = {
    {view_restore_hangs, "its restore_command does not return, so it can neither be promoted nor "
                         "follow a primary: bring the archive back, or restart the node with an "
                         "empty restore_command"},
};

unsigned objection_weight(const struct view_node *n)
{
    unsigned weight = 0;
    for (size_t k = 0; k < ARRAY_LEN(objections); k++)
        weight = weight << 1 | objections[k].applies(n);
    return weight;
}

void objection_text(const struct view *v, int node, int primary, struct strbuf *out)
{
    const struct view_node *n = &v->nodes[node];
    if (n->health.verdict != HEALTH_OK || n->obs.role != ROLE_REPLICA)
        return;
    const size_t start = out->n;
    /* A promotion ends a pause, so that is no objection. */
    if (n->obs.replay_paused)
        strbuf_adds(out, "its replay is paused: run SELECT pg_wal_replay_resume() there, unless "
                         "its log names a setting that is too low or a recovery target");
    for (size_t k = 0; k < ARRAY_LEN(objections); k++)
        if (objections[k].applies(n) && (primary < 0 || !objections[k].applies(&v->nodes[primary])))
            strbuf_addf(out, "%s%s", out->n > start ? "; " : "", objections[k].text);
}
