#include "objection.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

static bool takes_no_sessions(const struct view_node *n)
{
    return n->faults & (NODE_FAULT_SESSIONS | NODE_FAULT_BARRED);
}

static bool has_bad_files(const struct view_node *n)
{
    return n->faults & NODE_FAULT_FILES;
}

static bool refuses_clients(const struct view_node *n)
{
    return n->faults & NODE_FAULT_HBA;
}

static bool is_read_only(const struct view_node *n)
{
    return n->obs.read_only;
}

/* The worst comes first. Damage outweighs what an operator mends by one line and a reload, and what only delays a promotion. */
static const struct {
    bool (*applies)(const struct view_node *n);
    const char *text;
} objections[] = {
    {takes_no_sessions,
     "it refuses new sessions, or rights that a failover needs: see tanist check --live"},
    {has_bad_files, "reads have failed there for a missing or damaged file: see its log, and "
                    "rebuild it, or repair and restart it"},
    {refuses_clients, "its pg_hba.conf refuses clients that the primary accepts: see the event "
                      "server.login.failed"},
    {is_read_only,
     "it would refuse writes as a primary: reset default_transaction_read_only there"},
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

enum { ENTRY_MAX = TOPO_NAME_MAX + sizeof(",=0") };

void objection_encode(const char *node, unsigned faults, struct strbuf *list)
{
    if (faults && list->n + strlen(node) + sizeof(",=0") <= list->cap)
        strbuf_addf(list, ",%s=%u", node, faults & NODE_FAULTS_OF_CLIENTS);
}

unsigned objection_decode(const char *list, const char *node)
{
    char key[ENTRY_MAX];
    struct strbuf b;
    strbuf_init(&b, key, sizeof(key));
    strbuf_addf(&b, ",%s=", node);
    const char *entry = strstr(list, key);
    unsigned faults = 0;
    for (const char *p = entry ? entry + b.n : ""; *p >= '0' && *p <= '9'; p++)
        faults = faults * 10 + (unsigned)(*p - '0');
    return faults & NODE_FAULTS_OF_CLIENTS;
}
