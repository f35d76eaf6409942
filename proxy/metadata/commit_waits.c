#include "commit_waits.h"

#include <stdio.h>
#include <stdlib.h>

#include "metadata.h"

struct commit_query {
    struct commit_wait wait;
    char pid[12];
};

void commit_waits_on_request(void *owner, const void *copy)
{
    struct commit_query *q = malloc(sizeof(*q));
    if (!q)
        return;
    q->wait = *(const struct commit_wait *)copy;
    snprintf(q->pid, sizeof(q->pid), "%d", (int)q->wait.pid);
    const struct watch about = {.cluster = q->wait.cluster, .node = q->wait.node, .data = q};
    struct watch *k = watch_new(metadata_watches(owner, WATCH_COMMIT_WAITS), about);
    if (k)
        watch_request(k);
    else
        free(q);
}

bool commit_waits_prepare(struct watch *k, struct query_spec *spec)
{
    spec->params[spec->n_params++] = ((struct commit_query *)k->data)->pid;
    return true;
}

enum watch_step commit_waits_parse(struct watch *k, const struct query_result *r, struct err *e)
{
    struct commit_query *q = k->data;
    if (!e->code)
        q->wait.answer = query_n_rows(r) > 0 ? COMMIT_WAIT_YES : COMMIT_WAIT_NO;
    return WATCH_ENDS;
}

void commit_waits_done(struct watch *k, const struct err *e, enum check_verdict verdict)
{
    struct commit_query *q = k->data;
    (void)e;
    (void)verdict;
    note_send(q->wait.from, q->wait.on_answer, &q->wait, sizeof(q->wait));
    free(q);
    watch_free(k);
}
