#include "weak_stream.h"

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* The pause after a failure doubles, so many times at most. */
static const usec_t PAUSE = 2 * USEC_PER_SEC;
enum { DOUBLINGS = 7 };
/* The probes show the new receiver within this time. */
static const usec_t SHOWN_WITHIN = 60 * USEC_PER_SEC;

static bool is_weak(const struct slots_look *l, int node, struct protection floor)
{
    const struct view_node *n = &l->view->nodes[node];
    const struct protection has = l->of[node]->server.stream;
    return floor.mode >= SSLMODE_REQUIRE && !n->found && n->health.verdict == HEALTH_OK &&
           n->obs.role == ROLE_REPLICA && n->obs.streaming && n->obs.sender_host[0] != '/' &&
           has.mode && sslmode_is_weaker(has, floor);
}

enum weak_stream_step weak_stream_next(struct weak_stream *w, const struct slots_look *l, int node,
                                       struct protection floor)
{
    BUG_ON(node < 0 || node >= l->view->n_nodes);
    if (w->running)
        return WEAK_STREAM_NOTHING;
    if (!is_weak(l, node, floor))
        w->tried[0] = '\0';
    else if (l->now >= w->not_before)
        w->running = w->tried[0] ? WEAK_STREAM_WRITE : WEAK_STREAM_TRY;
    return w->running;
}

void weak_stream_ended(struct weak_stream *w, bool worked, const char *tried, usec_t now)
{
    (void)str_copy(w->tried, sizeof(w->tried), worked ? tried : "");
    if (!worked) {
        w->not_before = now + (PAUSE << w->failures);
        w->failures += w->failures < DOUBLINGS;
    } else if (w->running == WEAK_STREAM_WRITE) {
        w->not_before = now + SHOWN_WITHIN;
        w->failures = 0;
    }
    w->running = WEAK_STREAM_NOTHING;
}
