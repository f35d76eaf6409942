#include "lock_waits.h"

#include <stdlib.h>

#include "metadata.h"
#include "proxy/core/poolpolicy.h"

enum { PID_TEXT_MAX = 12 };

struct lock_query {
    struct lock_waits waits;
    char pids[(LOCK_WAITS_MAX + 1) * PID_TEXT_MAX];
};

void lock_waits_on_request(void *owner, const void *copy)
{
    struct lock_query *q = malloc(sizeof(*q));
    if (!q)
        return;
    q->waits = *(const struct lock_waits *)copy;
    const struct watch about = {
        .cluster = q->waits.cluster, .node = q->waits.on_replica ? q->waits.node : NULL, .data = q};
    struct watch *k = watch_new(metadata_watches(owner, WATCH_LOCKS), about);
    if (k)
        watch_request(k);
    else
        free(q);
}

bool lock_waits_prepare(struct watch *k, struct query_spec *spec)
{
    struct lock_query *q = k->data;
    struct strbuf b;
    strbuf_init(&b, q->pids, sizeof(q->pids));
    for (int i = 0; i < q->waits.n; i++)
        strbuf_addf(&b, "%c%d", i ? ',' : '{', (int)q->waits.backends[i].pid);
    strbuf_addc(&b, '}');
    spec->params[spec->n_params++] = q->pids;
    return true;
}

enum watch_step lock_waits_parse(struct watch *k, const struct query_result *r, struct err *e)
{
    struct lock_waits *waits = &((struct lock_query *)k->data)->waits;
    if (e->code || query_n_rows(r) != waits->n)
        return WATCH_ENDS;
    for (int i = 0; i < waits->n; i++) {
        const char *blockers = query_text(r, i, 0);
        const bool sleeps = query_text(r, i, 1) != NULL;
        waits->backends[i].blockers = blockers ? slice_hash(slice_of(blockers)) | 1
                                      : sleeps ? POOLPOLICY_ASLEEP
                                               : 0;
    }
    note_send(waits->from, waits->on_answer, waits, sizeof(*waits));
    return WATCH_ENDS;
}

void lock_waits_done(struct watch *k, const struct err *e, enum check_verdict verdict)
{
    (void)e;
    (void)verdict;
    free(k->data);
    watch_free(k);
}
