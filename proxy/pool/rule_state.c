#include "rule_state.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/context/note.h"
#include "proxy/context/worker.h"
#include "lease.h"
#include "limits.h"

/* -- slots --------------------------------------------------------------------------------------------------------- */

/* in_flight and wanted are sequentially consistent here. A release lowers in_flight and then reads wanted; a wait sets wanted and then
 * reads in_flight. So one of the two always sees the other. */

static bool take_slot(struct limit *l)
{
    int n = atomic_load(&l->in_flight);
    while (n < atomic_load(&l->places))
        if (atomic_compare_exchange_weak(&l->in_flight, &n, n + 1))
            return true;
    return false;
}

static void hold_slot(struct rule_state *s, struct lease *l)
{
    BUG_ON(l->rule_slot != NULL);
    l->rule_slot = s;
    s->counters[RULE_IN_FLIGHT]++;
}

static void admit_first(struct rule_state *s)
{
    BUG_ON(list_empty(&s->queue));
    struct lease *l = lease_at(list_first(&s->queue));
    wait_end(&l->wait);
    l->ops->admitted(l);
}

static void on_slot(void *owner, const void *copy)
{
    const char *rule = copy;
    struct worker *w = owner;
    struct rule_state *s;
    HASH_FIND_STR(w->rules.by_name, rule, s);
    BUG_ON(!s);
    if (list_empty(&s->queue)) {
        atomic_fetch_sub(&s->limit->in_flight, 1);
    } else {
        hold_slot(s, lease_at(list_first(&s->queue)));
        admit_first(s);
    }
    rule_state_offer(w, s);
}

/* Sends a slot to the first worker behind w that wants one; w itself comes last. */
static bool send_slot(struct worker *w, const struct rule_state *s, uint64_t wanted)
{
    const uint64_t behind = wanted & ~((UINT64_C(2) << w->id) - 1);
    const int to = __builtin_ctzll(behind ? behind : wanted);
    atomic_fetch_and(&s->limit->wanted, ~(UINT64_C(1) << to));
    return note_send(&w->proxy->workers[to]->loop, on_slot, s->name, sizeof(s->name));
}

void rule_state_offer(struct worker *w, struct rule_state *s)
{
    if (!list_empty(&s->queue))
        atomic_fetch_or(&s->limit->wanted, UINT64_C(1) << w->id);
    for (int i = 0; i < w->proxy->n_workers && !w->life.stopping; i++) {
        const uint64_t wanted = atomic_load(&s->limit->wanted);
        if (!wanted || !take_slot(s->limit))
            return;
        if (!send_slot(w, s, wanted))
            atomic_fetch_sub(&s->limit->in_flight, 1);
    }
}

bool rule_slot_take(struct rule_state *s, struct lease *l)
{
    if (!list_empty(&s->queue) || !take_slot(s->limit))
        return false;
    hold_slot(s, l);
    return true;
}

struct rule_state *rule_awaited(const struct lease *l)
{
    const bool waits = l->wait.reason == WAIT_RULE_CAP || l->wait.reason == WAIT_RULE_CAP_LINKED;
    return waits ? CONTAINER_OF(l->wait.queue, struct rule_state, queue) : NULL;
}

void rule_slot_release(struct worker *w, struct lease *l)
{
    struct rule_state *s = l->rule_slot;
    if (rule_awaited(l))
        wait_end(&l->wait);
    l->rule_slot = NULL;
    if (!s)
        return;
    s->counters[RULE_IN_FLIGHT]--;
    const int was = atomic_fetch_sub(&s->limit->in_flight, 1);
    BUG_ON(was <= 0);
    rule_state_offer(w, s);
}

/* -- reload ---------------------------------------------------------------------------------------------------------- */

static struct rule_state *find_or_add(struct worker *w, const char *name)
{
    struct rule_state *s;
    HASH_FIND_STR(w->rules.by_name, name, s);
    if (s)
        return s;
    s = calloc(1, sizeof(*s));
    BUG_ON(!s);
    (void)str_copy(s->name, sizeof(s->name), name);
    s->limit = limits_rule(w->proxy->limits, name);
    BUG_ON(!s->limit);
    list_init(&s->queue);
    HASH_ADD_STR(w->rules.by_name, name, s);
    return s;
}

/* The waits at a rule that still has a cap keep their order, and get the slots that a higher cap has made. */
void rule_states_wake(struct worker *w)
{
    for (struct rule_state *s = w->rules.by_name; s; s = s->hh.next) {
        const bool capped = s->rule && s->rule->max_in_flight > 0 && !*s->rule->refuse;
        while (!capped && !list_empty(&s->queue))
            admit_first(s);
        rule_state_offer(w, s);
    }
}

void rule_states_configure(struct worker *w)
{
    const struct rule_set *set = &w->conf->rules;
    struct rule_states *all = &w->rules;
    if (set->n == 0 && all->generation == 0)
        return;
    all->generation++;
    free(all->by_index);
    all->by_index = calloc((size_t)set->n + 1, sizeof(struct rule_state *));
    BUG_ON(!all->by_index);
    for (struct rule_state *s = all->by_name; s; s = s->hh.next)
        s->rule = NULL;
    for (int i = 0; i < set->n; i++) {
        struct rule_state *s = all->by_index[i] = find_or_add(w, set->rules[i].name);
        s->rule = &set->rules[i];
        s->index = i;
        atomic_store(&s->limit->places, (int)s->rule->max_in_flight);
    }
}

void rule_states_fini(struct worker *w)
{
    struct rule_state *s = w->rules.by_name;
    HASH_CLEAR(hh, w->rules.by_name);
    while (s) {
        struct rule_state *next = s->hh.next;
        free(s);
        s = next;
    }
    free(w->rules.by_index);
}
