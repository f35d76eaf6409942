#include "cluster_preflight.h"

#include "cluster_slots.h"
#include "replication/base/str.h"

void cluster_preflight(struct cluster *c, int node, struct preflight_request r)
{
    static const struct preflight_result nothing;
    const struct cluster_preflight_service *service = &c->checks.preflight;
    r.c = c;
    (void)str_copy(r.node, sizeof(r.node), cluster_node_name(c, node));
    if (service->start && node >= 0)
        service->start(service->arg, &r);
    else
        r.done(&r, &nothing);
}

bool cluster_preflight_loss(const struct cluster *c, int next,
                            const struct unreplicated_tables *tables, struct strbuf *out)
{
    struct slots_look l;
    cluster_slots_look(c, &l);
    return unreplicated_loss(&l, next, tables, out);
}

int cluster_preflight_judge(const struct cluster *c, int next, const struct preflight_result *found,
                            bool accepted, struct err *e)
{
    char lost[ERR_TEXT_MAX];
    struct strbuf b;
    if (found->unfenceable.code)
        return err_set(e, ERR_REFUSED, "%s", found->unfenceable.text);
    strbuf_init(&b, lost, sizeof(lost));
    if (accepted || !cluster_preflight_loss(c, next, &found->tables, &b))
        return 0;
    /* The advice comes first, because long names may be cut off. */
    const bool tables = cluster_preflight_loss(c, -1, &found->tables, NULL);
    return err_set(e, ERR_REFUSED, "a switchover needs --accept-data-loss%s, as it would lose %s",
                   tables ? " (see also disposable_tables)" : "", lost);
}
