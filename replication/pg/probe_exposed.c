#include "probe_exposed.h"

#include "probe.h"
#include "replication/base/str.h"
#include "replication/core/decide/sync_standbys.h"

/* Without synchronous standbys, no commit lacks a confirmation. */
static lsn_t confirmed_lsn(const struct probe_result *r)
{
    struct sync_standbys standbys;
    if (!r->obs.synchronous_standby_names[0])
        return UINT64_MAX;
    sync_standbys_of(r->obs.synchronous_standby_names, &r->peers, false, &standbys);
    return standbys.confirmed;
}

static const char *query_of_primary(struct probe *p, const char **param)
{
    struct exposed_sample *s = &p->result.exposed;
    s->confirmed = confirmed_lsn(&p->result);
    s->list.at = 0;
    if (!p->view || !view_shows_exposed(p->view, *p->index, &p->result.obs))
        return NULL;
    *param = exposed_list_since(&p->view->exposed, &p->result.obs, s->confirmed);
    return *param ? EXPOSED_LIST_SQL : NULL;
}

const char *probe_exposed_query(struct probe *p, const char **param)
{
    if (p->result.obs.role == ROLE_PRIMARY)
        return query_of_primary(p, param);
    if (!p->view || !p->view->exposed.list.ids[0])
        return NULL;
    p->result.exposed_reply.list_at = p->view->exposed.list.at;
    *param = p->view->exposed.list.ids;
    return EXPOSED_CHECK_SQL;
}

static void take_list(struct probe *p, const struct pgresult *r)
{
    struct exposed_list *list = &p->result.exposed.list;
    const char *flushed = r ? pgresult_text(r, 0, 0) : NULL,
               *ids = r ? pgresult_text(r, 0, 1) : NULL;
    if (!flushed || !lsn_parse(flushed, &list->lsn) ||
        !str_copy(list->ids, sizeof(list->ids), ids ? ids : ""))
        *list = (struct exposed_list){.lsn = p->result.obs.flush_lsn, .failed = true};
    else
        list->failed = false;
    list->at = clock_now(p->clock);
}

static void take_reply(struct probe *p, const struct pgresult *r)
{
    struct exposed_reply *reply = &p->result.exposed_reply;
    const char *replayed = pgresult_text(r, 0, 0);
    if (!replayed)
        reply->verdict = exposed_judge_absence(&p->view->exposed, &p->result.obs,
                                               p->view->nodes[*p->index].obs.replay_lsn);
    else if (lsn_parse(replayed, &reply->replayed))
        reply->verdict = EXPOSED_HAS_ALL;
}

void probe_exposed_take(struct probe *p, const struct pgresult *r)
{
    const struct pgresult *row = r && pgresult_rows(r) == 1 ? r : NULL;
    if (p->result.obs.role == ROLE_PRIMARY)
        take_list(p, row);
    else if (row)
        take_reply(p, row);
}
