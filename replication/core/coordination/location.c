#include "location.h"

#include <string.h>

#include "coord_text.h"
#include "lines.h"
#include "replication/base/bug.h"

static const usec_t READ_EVERY = 500 * USEC_PER_MS, WRITE_PAUSE = 200 * USEC_PER_MS;
/* For an etcd that answers, and has the newest copy. Its watch reports a takeover at once. */
static const usec_t BRIEF_EVERY = 1200 * USEC_PER_MS, WHOLE_EVERY = 60 * USEC_PER_SEC;
/* A lost site may have gone on unseen. A takeover skips more generations and terms than it has used. */
enum { TAKEOVER_SKIP = 1000000 };

static const char *const keys[LOCATION_KEYS] = {"state", "decider", "settings", "failsafe"};

/* ---- locations ---- */

int location_compare(const struct location *a, const struct location *b)
{
    if (a->takeovers != b->takeovers)
        return a->takeovers < b->takeovers ? -1 : 1;
    if (a->takeover_id != b->takeover_id)
        return a->takeover_id < b->takeover_id ? -1 : 1;
    return (a->moves > b->moves) - (a->moves < b->moves);
}

void location_write(const struct location *l, struct strbuf *b)
{
    if (l->takeovers || l->moves)
        strbuf_addf(b, "takeovers %llu\ntakeover_id %llu\nmoves %llu\netcd %s\n",
                    (unsigned long long)l->takeovers, (unsigned long long)l->takeover_id,
                    (unsigned long long)l->moves, l->etcd);
}

bool location_read_line(const struct line *line, struct location *l)
{
    return line_u64(line, "takeovers", &l->takeovers) ||
           line_u64(line, "takeover_id", &l->takeover_id) || line_u64(line, "moves", &l->moves) ||
           line_text(line, "etcd", l->etcd, sizeof(l->etcd));
}

/* ---- what is known ---- */

int locator_find(const struct locator *l, const char *name)
{
    for (int i = 0; i < KV_ETCDS_MAX; i++)
        if (l->etcds[i].configured && strcmp(l->etcds[i].name, name) == 0)
            return i;
    return -1;
}

int locator_active(const struct locator *l)
{
    return locator_find(l, l->newest.location.etcd);
}

bool locator_answers(const struct locator *l, int i, usec_t now)
{
    struct coord_policy p;
    coord_policy_default(&p);
    return i >= 0 && l->etcds[i].answered_at && now - l->etcds[i].answered_at < p.leader_lease;
}

bool locator_is_current(const struct locator *l, int i, usec_t now)
{
    return locator_answers(l, i, now) && l->etcds[i].mark.generation &&
           location_compare(&l->etcds[i].location, &l->newest.location) == 0;
}

bool locator_all_tried(const struct locator *l)
{
    for (int i = 0; i < KV_ETCDS_MAX; i++)
        if (l->etcds[i].configured && !l->etcds[i].tried && i != locator_active(l))
            return false;
    return true;
}

/* ---- answers ---- */

static bool read_location(const char *text, struct location_etcd *e)
{
    struct slice rest = slice_of(text);
    struct line line;
    uint64_t revision = 0;
    e->location = (struct location){0};
    while (line_next(&rest, &line))
        if (!location_read_line(&line, &e->location) && !line_u64(&line, "revision", &revision) &&
            !line_is_note(&line))
            return false;
    e->mark.revision = (int64_t)revision;
    return rest.n == 0;
}

static uint64_t generation_of(const struct kv_row *state)
{
    struct slice rest = slice_of(state ? state->value : "");
    struct line line;
    uint64_t generation = 0;
    while (line_next(&rest, &line))
        if (line_u64(&line, "reign", &generation))
            break;
    return generation;
}

static void take_copy(struct location_copy *copy, const struct location_etcd *e,
                      const struct kv_answer *a)
{
    copy->location = e->location;
    copy->mark = e->mark;
    for (int k = 0; k < LOCATION_KEYS; k++) {
        const struct kv_row *row = kv_find(a, keys[k]);
        (void)str_copy(copy->values[k], KV_VALUE_MAX, row ? row->value : "");
        copy->revisions[k] = row ? row->revision : 0;
    }
}

/* A copy would overwrite the keys in use, if a second name stood for the active etcd. */
static bool is_second_name(const struct locator *l, int i, uint64_t id)
{
    const int active = locator_active(l);
    return active >= 0 && i != active && l->etcds[active].id == id;
}

bool locator_learn(struct locator *l, int i, const struct kv_answer *a, usec_t sent_at)
{
    BUG_ON(i < 0 || i >= KV_ETCDS_MAX);
    const struct kv_row *row = kv_find(a, "location"), *state = kv_find(a, "state");
    l->etcds[i].tried = true;
    struct location_etcd e = l->etcds[i];
    if (a->outcome == KV_UNKNOWN || !e.configured || is_second_name(l, i, a->etcd_id) ||
        !read_location(row ? row->value : "", &e))
        return false;
    const bool names_itself = strcmp(e.location.etcd, e.name) == 0;
    e.id = a->etcd_id;
    e.revision = row ? row->revision : 0;
    e.mark.generation = generation_of(state);
    if (names_itself)
        e.mark.revision = state ? state->revision : 0;
    if (sent_at > e.answered_at)
        e.answered_at = sent_at;
    l->etcds[i] = e;

    const int order = location_compare(&e.location, &l->newest.location);
    /* The other keys of the active etcd change while its state stays. */
    const bool is_newer = names_itself ? !coord_mark_before(e.mark, l->newest.mark)
                                       : coord_mark_before(l->newest.mark, e.mark);
    if (order > 0 || (order == 0 && is_newer))
        take_copy(&l->newest, &e, a);
    if (order > 0 && l->proposing == PROPOSAL_DUE)
        l->proposing = PROPOSAL_NONE;
    return order >= 0 && names_itself;
}

bool locator_ended(struct locator *l, int i, const struct kv_answer *a)
{
    struct location_etcd *e = &l->etcds[i];
    const struct kv_row *row = kv_find(a, "location");
    e->asked = false;
    if (l->proposing == PROPOSAL_SENT && l->arbiter == i)
        l->proposing = PROPOSAL_NONE;
    if (!e->brief)
        return true;
    if (!row || row->revision != e->revision || a->etcd_id != e->id)
        e->whole_at = 0;
    else if (e->sent_at > e->answered_at)
        e->answered_at = e->sent_at;
    return false;
}

void locator_watch_fired(struct locator *l)
{
    for (int i = 0; i < KV_ETCDS_MAX; i++)
        l->etcds[i].whole_at = 0;
}

/* ---- requests ---- */

static void put_location(struct locator *l, int i, const struct location_copy *copy,
                         struct kv_txn *t)
{
    struct strbuf b;
    strbuf_init(&b, l->text, sizeof(l->text));
    location_write(&copy->location, &b);
    strbuf_addf(&b, "revision %lld\n", (long long)copy->mark.revision);
    BUG_ON(b.truncated);
    kv_compare(t, "location", l->etcds[i].revision);
    kv_change(t, "location", l->text);
}

/* Members and commands of an earlier location must not come back with a later one. */
static void put_copy(struct locator *l, int i, const struct location_copy *copy, struct kv_txn *t)
{
    put_location(l, i, copy, t);
    for (int k = 0; k < LOCATION_KEYS; k++)
        kv_change(t, keys[k], copy->values[k][0] ? copy->values[k] : NULL);
    kv_change(t, "member/", NULL);
    kv_change(t, "command/", NULL);
}

static void put_proposal(struct locator *l, struct kv_txn *t)
{
    put_copy(l, l->arbiter, &l->proposal, t);
    for (int k = 0; k < LOCATION_KEYS && l->proposal.location.moves > 0; k++)
        kv_compare(t, keys[k], l->proposal.revisions[k]);
    l->proposing = PROPOSAL_SENT;
}

/* An active etcd that has lost its keys gets no copy, because that may be old. It gets only its
 * location, and is then filled like any empty etcd. */
static void put_what_lacks(struct locator *l, int i, bool leads, struct kv_txn *t)
{
    const struct location_etcd *e = &l->etcds[i];
    const struct location_copy *newest = &l->newest;
    const bool behind = location_compare(&e->location, &newest->location) < 0;
    const bool active = i == locator_active(l);
    const bool wanted = active ? behind && !newest->mark.revision
                               : behind || (leads && coord_mark_before(e->mark, newest->mark));
    if (wanted && newest->mark.generation && !is_second_name(l, i, e->id)) {
        put_copy(l, i, newest, t);
    } else if (active && behind && !e->mark.generation) {
        kv_compare(t, "state", 0);
        put_location(l, i, newest, t);
    }
}

bool locator_next(struct locator *l, int i, bool leads, usec_t now, struct kv_txn *t)
{
    BUG_ON(i < 0 || i >= KV_ETCDS_MAX);
    struct location_etcd *e = &l->etcds[i];
    if (!e->configured || e->asked)
        return false;
    kv_begin(t);
    if (l->proposing == PROPOSAL_DUE && l->arbiter == i)
        put_proposal(l, t);
    else if (e->answered_at && e->answered_at >= e->sent_at && now - e->written_at >= WRITE_PAUSE)
        put_what_lacks(l, i, leads, t);
    /* Without the active etcd a takeover is likely. */
    const bool brief = !t->n_changes && now < e->whole_at && e->answered_at >= e->sent_at &&
                       locator_is_current(l, i, now) && e->revision &&
                       locator_answers(l, locator_active(l), now);
    /* A poll that has failed or has shown a change is followed by a whole read at once. */
    const bool owes_whole = e->brief && !e->whole_at;
    const usec_t pause = owes_whole || !e->tried ? 0 : brief ? BRIEF_EVERY : READ_EVERY;
    /* The coordination reads the active etcd. */
    if (!t->n_changes && (i == locator_active(l) || now - e->sent_at < pause))
        return false;
    e->brief = brief;
    if (brief)
        t->only = "location";
    else
        e->whole_at = now + WHOLE_EVERY;
    if (t->n_changes)
        e->written_at = now;
    e->asked = true;
    e->sent_at = now;
    return true;
}

/* ---- proposals ---- */

void locator_move(struct locator *l, int to, usec_t now)
{
    const int from = locator_active(l);
    if (l->proposing || to == from || !locator_is_current(l, from, now) ||
        !locator_is_current(l, to, now) || coord_mark_before(l->etcds[to].mark, l->newest.mark) ||
        now - l->etcds[from].written_at < WRITE_PAUSE)
        return;
    l->proposal = l->newest;
    l->proposal.location.moves++;
    (void)str_copy(l->proposal.location.etcd, TOPO_NAME_MAX, l->etcds[to].name);
    l->proposal.mark.revision = 0;
    l->arbiter = from;
    l->proposing = PROPOSAL_DUE;
}

void locator_take_over(struct locator *l, int to, uint64_t id, struct coord_state *s, usec_t now)
{
    struct location_copy *p = &l->proposal;
    struct strbuf b;
    BUG_ON(l->proposing || !locator_answers(l, to, now) || !id || s->primary[0]);
    s->generation += TAKEOVER_SKIP;
    s->term = (l->newest.location.takeovers + 1) * TAKEOVER_SKIP;
    memset(p, 0, sizeof(*p));
    p->location.takeovers = l->newest.location.takeovers + 1;
    p->location.takeover_id = id;
    (void)str_copy(p->location.etcd, TOPO_NAME_MAX, l->etcds[to].name);
    p->mark.generation = s->generation;
    (void)str_copy(p->values[LOCATION_SETTINGS], KV_VALUE_MAX, l->newest.values[LOCATION_SETTINGS]);
    strbuf_init(&b, p->values[LOCATION_STATE], KV_VALUE_MAX);
    coord_write_state(s, &b);
    /* No member holds this lease, so all wait for its end. locator_answers() relies on that. */
    const struct coord_leader_lease lease = {
        .name = "(takeover)", .boot = id, .term = s->term, .safe = QUORUM_UNTOLD};
    strbuf_init(&b, p->values[LOCATION_LEADER], KV_VALUE_MAX);
    coord_write_leader_lease(&lease, &b);

    l->arbiter = to;
    for (int i = 0; i < KV_ETCDS_MAX; i++)
        if (locator_answers(l, i, now) && strcmp(l->etcds[i].name, l->etcds[l->arbiter].name) < 0)
            l->arbiter = i;
    l->proposing = PROPOSAL_DUE;
}
