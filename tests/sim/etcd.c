/* The model of etcd (replication/core/coordination/kv.h) and its failures. A transaction without an answer may have been carried
 * out, or may be later. A lagging server answers reads with old data. Watches stay silent. Without a quorum nothing answers.
 * An operator restores a backup, or deletes a key. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/coordination/coord_text.h"
#include "replication/core/coordination/lines.h"
#include "replication/cluster/journal.h"
#include "sim.h"

#define TIMEOUT (400 * SIM_MS) /* as the real one has it for a request */

enum { TEXT_MAX_ = 64 << 20 };

/* Beside the run's state: too large to be wiped for each. */
static char text[TEXT_MAX_];
static uint32_t text_used;

static uint32_t keep(const char *value)
{
    const size_t n = strlen(value) + 1;
    const uint32_t at = text_used;
    BUG_ON(text_used + n > TEXT_MAX_);
    memcpy(text + at, value, n);
    text_used += (uint32_t)n;
    return at;
}

void sim_etcd_init(struct sim *s)
{
    text_used = 1; /* 0 is no text */
    for (int site = 0; site < SIM_SITES_MAX; site++) {
        if (!sim_sites_etcd_name(s, site))
            continue;
        /* The revisions of two etcds have nothing to do with each other. */
        s->store.now[site] =
            (struct sim_picture){.id = sim_id(s), .revision = 1 + site * (int64_t)(s->seed % 200)};
        s->store.then[site] = s->store.system[site] = s->store.now[site];
    }
    sim_files_init(s);
    sim_failsafe_init(s);
}

void sim_etcd_connect(const struct sim *s, struct sim_daemon *d)
{
    struct sim_process *p = &d->process;
    for (int site = 0; site < SIM_SITES_MAX; site++) {
        const char *name = sim_sites_etcd_name(s, site);
        if (!name)
            continue;
        p->clients[site] = (struct etcd){.daemon = d->index, .site = site};
        p->etcds.at[site] =
            (struct etcd_set_entry){.client = &p->clients[site], .serial = ++p->etcds.last_serial};
        (void)str_copy(p->etcds.at[site].name, TOPO_NAME_MAX, name);
    }
}

/* ---- the keys ---- */

static struct sim_etcd_key *find(struct sim_picture *p, const char *key)
{
    for (int i = 0; i < p->n; i++)
        if (strcmp(text + p->rows[i].key, key) == 0)
            return &p->rows[i];
    return NULL;
}

static bool holds(struct sim_picture *p, const struct kv_txn *t)
{
    for (int i = 0; i < t->n_compares; i++) {
        const struct sim_etcd_key *r = find(p, t->compares[i].key);
        if ((r ? r->revision : 0) != t->compares[i].revision)
            return false;
    }
    return true;
}

static void put(struct sim_picture *p, const char *key, uint32_t value)
{
    struct sim_etcd_key *r = find(p, key);
    if (!value) {
        if (r)
            *r = p->rows[--p->n];
        for (int i = p->n - 1; i >= 0 && key[strlen(key) - 1] == '/'; i--)
            if (slice_starts(slice_of(text + p->rows[i].key), key))
                p->rows[i] = p->rows[--p->n];
        return;
    }
    if (!r) {
        BUG_ON(p->n == KV_ROWS_MAX);
        r = &p->rows[p->n++];
        r->key = keep(key);
    }
    r->value = value;
    r->revision = p->revision;
}

static struct location location_in(struct sim_picture *p)
{
    const struct sim_etcd_key *r = find(p, "location");
    struct slice rest = slice_of(r ? text + r->value : "");
    struct location location = {0};
    struct line line;
    while (line_next(&rest, &line))
        (void)location_read_line(&line, &location);
    return location;
}

static int active_site(const struct sim *s)
{
    for (int site = 1; site < SIM_SITES_MAX; site++) {
        const char *name = sim_sites_etcd_name(s, site);
        if (name && strcmp(name, s->store.location.etcd) == 0)
            return site;
    }
    return 0;
}

/* What the record says now, for the checks. */
static void read_state(struct sim *s, struct sim_picture *p)
{
    static struct journal_record record;
    struct err e = {0};
    const struct sim_etcd_key *r = find(p, "state");
    BUG_ON(!r || !coord_read_state(text + r->value, &s->store.state));
    s->store.mark = (struct coord_mark){s->store.state.generation, r->revision};
    const char *of = s->store.state.record;
    BUG_ON(journal_decode(of, strlen(of), &record, &e) != 0);
    s->store.record = record.memory;
}

static void fire_watches(struct sim *s, int site, bool of_state)
{
    usec_t delay;
    for (int i = 0; !s->store.silent && i < s->n_daemons; i++)
        if (sim_send(s, SIM_STORE_END + site, sim_manager_end(i), &delay))
            sim_push(s, delay,
                     (struct sim_event){.kind = SIM_EV_ETCD_WATCH,
                                        .daemon = i,
                                        .a = site,
                                        .c = of_state,
                                        .id = (uint64_t)s->store.now[site].revision});
}

/* Returns the value that r writes into that key, or NULL. */
static const char *written(const struct sim_request *r, const char *key)
{
    for (int i = 0; i < r->txn.n_changes; i++)
        if (r->values[i] && strcmp(r->txn.changes[i].key, key) == 0)
            return text + r->values[i];
    return NULL;
}

/* Returns true if r has changed the keys that count, and not a copy or those of a lost site. */
static bool follow_location(struct sim *s, const struct sim_request *r)
{
    const struct location is = location_in(&s->store.now[r->site]), was = s->store.location;
    const int order = location_compare(&is, &was);
    if (order > 0) {
        sim_trace(s, "etcd %d names the etcd '%s'", r->site, is.etcd);
        s->store.location = is;
        if (is.takeover_id != was.takeover_id)
            sim_sites_recorded(s, is.takeover_id);
        else
            s->sites.etcd_moves++;
        return true;
    }
    if (order == 0 && r->site == active_site(s))
        return true;
    const bool renews =
        written(r, "decider") || slice_starts(slice_of(r->txn.changes[0].key), "member/");
    if (is.takeover_id == was.takeover_id && renews && !written(r, "location"))
        sim_check_fail(s, "no lease is renewed in an etcd that has been left", "etcd %d", r->site);
    return false;
}

static void change_keys(struct sim *s, const struct sim_request *r)
{
    struct sim_picture *p = &s->store.now[r->site];
    const struct kv_txn *t = &r->txn;
    /* A member that has not noticed the restore may still forward a command, which nobody runs. */
    if (s->store.restore == RESTORE_DONE && !slice_starts(slice_of(t->changes[0].key), "command/"))
        sim_check_fail(s, "I4: a restored store gives no write lease and no leader lease",
                       "%s is written", t->changes[0].key);
    p->revision++;
    for (int i = 0; i < t->n_changes; i++)
        put(p, t->changes[i].key, r->values[i]);
    const bool counts = follow_location(s, r);
    const char *settings = written(r, "settings"), *state = written(r, "state");
    if (counts && settings)
        sim_files_check_recorded(s, settings);
    if (counts && state) {
        read_state(s, p);
        sim_check_state(s);
    }
    fire_watches(s, r->site, state != NULL);
}

static void carry_out(struct sim *s, struct sim_request *r)
{
    const struct kv_txn *t = &r->txn;
    r->outcome = holds(&s->store.now[r->site], t) ? KV_DONE : KV_REFUSED;
    if (r->outcome == KV_DONE && t->n_changes)
        change_keys(s, r);
    r->shown = s->store.now[r->site];
    if (!t->n_compares && !t->n_changes && s->store.behind && sim_chance(s, 50))
        r->shown = s->store.then[r->site];
}

static void claim_identifier(struct sim *s, struct sim_request *r)
{
    struct sim_picture *p = &s->store.system[r->site];
    r->outcome = holds(p, &r->txn) ? KV_DONE : KV_REFUSED;
    if (r->outcome == KV_DONE)
        put(p, r->txn.changes[0].key, r->values[0]);
    r->shown = *p;
}

/* ---- requests ---- */

WRAP(etcd_txn);
void __wrap_etcd_txn(struct etcd *etcd, const char *cluster, const struct kv_txn *t,
                     etcd_answer_cb done, void *arg)
{
    struct sim *s = sim_world;
    const struct sim_daemon *d = &s->daemons[etcd->daemon];
    usec_t delay;
    int i = 0;
    while (i < SIM_REQUESTS_MAX && s->store.requests[i].id)
        i++;
    BUG_ON(i == SIM_REQUESTS_MAX);
    struct sim_request *r = &s->store.requests[i];
    r->id = sim_id(s);
    r->of_system = cluster[0] == '.';
    r->site = etcd->site;
    r->boot = d->boot;
    r->done = done;
    r->arg = arg;
    r->txn = *t;
    r->awaited = true;
    for (int k = 0; k < t->n_changes; k++)
        r->values[k] = t->changes[k].value ? keep(t->changes[k].value) : 0;
    const struct sim_event ev = {.daemon = d->index, .a = i, .id = r->id};
    struct sim_event late = ev, at = ev;
    late.kind = SIM_EV_ETCD_LATE;
    at.kind = SIM_EV_ETCD_AT;
    sim_push(s, TIMEOUT + s->store.slow[d->index], late);
    r->coming = sim_send(s, sim_manager_end(d->index), SIM_STORE_END + r->site, &delay);
    if (r->coming)
        sim_push(s, delay, at);
}

WRAP(etcd_watch);
void __wrap_etcd_watch(struct etcd *etcd, const char *cluster, kv_watch_cb on_watch, void *arg)
{
    struct sim_daemon *d = &sim_world->daemons[etcd->daemon];
    (void)cluster;
    d->process.on_watch = on_watch;
    d->process.watch_arg = arg;
}

/* The model has no quota, and says nothing for people. */
WRAP(etcd_measure);
void __wrap_etcd_measure(struct etcd *etcd)
{
    (void)etcd;
}

WRAP(etcd_usage);
struct etcd_usage __wrap_etcd_usage(const struct etcd *etcd)
{
    (void)etcd;
    return (struct etcd_usage){0};
}

WRAP(etcd_trouble);
const char *__wrap_etcd_trouble(const struct etcd *etcd)
{
    (void)etcd;
    return "";
}

static void release(struct sim_request *r)
{
    if (!r->coming && !r->awaited)
        r->id = 0;
}

static void arrived(struct sim *s, const struct sim_event *ev)
{
    struct sim_request *r = &s->store.requests[ev->a];
    struct sim_event back = *ev;
    usec_t delay;
    if (s->store.restore == RESTORE_AWAY || r->id < s->store.served_from) {
        r->coming = false;
        release(r);
        return;
    }
    /* What came while there was no quorum is carried out when there is one again, or not at all. */
    if (s->store.lost && !s->healed && sim_chance(s, 97)) {
        sim_push(s, 100 * SIM_MS, *ev);
        return;
    }
    r->coming = false;
    if (!s->store.lost && r->of_system)
        claim_identifier(s, r);
    else if (!s->store.lost)
        carry_out(s, r);
    back.kind = SIM_EV_ETCD_BACK;
    const bool answers = !s->store.lost && !sim_chance(s, (uint32_t)s->store.forgetful_percent);
    const usec_t slow = s->store.slow[ev->daemon];
    if (answers && sim_send(s, SIM_STORE_END + r->site, sim_manager_end(ev->daemon), &delay))
        sim_push(s, delay + (slow ? (usec_t)sim_below(s, (uint32_t)slow) : 0), back);
    release(r);
}

/* To the daemon that waits for it, if it is still the same process. */
static void answered(struct sim *s, const struct sim_event *ev, bool late)
{
    static struct kv_answer a;
    struct sim_request *r = &s->store.requests[ev->a];
    struct sim_daemon *d = &s->daemons[ev->daemon];
    if (r->id != ev->id || !r->awaited)
        return;
    const char *only = r->txn.only;
    a.outcome = late ? KV_UNKNOWN : r->outcome;
    a.etcd_id = late ? 0 : r->shown.id;
    a.revision = late ? 0 : r->shown.revision;
    a.n_rows = 0;
    for (int i = 0; !late && i < r->shown.n; i++) {
        const struct sim_etcd_key *row = &r->shown.rows[i];
        if (!only || strcmp(text + row->key, only) == 0)
            a.rows[a.n_rows++] = (struct kv_row){text + row->key, text + row->value, row->revision};
    }
    r->awaited = false;
    release(r);
    if (d->boot != r->boot)
        return;
    /* The nodes that a takeover gives up are in its state, which an answer of one key lacks. */
    if (!late && !only && s->sites.takeovers &&
        location_in(&r->shown).takeover_id == s->store.location.takeover_id)
        s->sites.informed |= BIT(d->index);
    r->done(r->arg, &a);
}

/* A deletion shows only if it is the whole change. Nothing but speed may depend on a watch. */
static void report_change(const struct sim_picture *p, int64_t revision, const struct sim_daemon *d)
{
    static struct kv_answer a;
    a.n_rows = 0;
    for (const struct sim_etcd_key *row = p->rows; row < p->rows + p->n; row++)
        if (row->revision >= revision)
            a.rows[a.n_rows++] = (struct kv_row){text + row->key, text + row->value, row->revision};
    d->process.on_watch(d->process.watch_arg, a.n_rows ? &a : NULL);
}

void sim_etcd_event(struct sim *s, const struct sim_event *ev)
{
    struct sim_daemon *d = &s->daemons[ev->daemon];
    switch ((int)ev->kind) { /* the others are not for this file */
    case SIM_EV_ETCD_AT:
        arrived(s, ev);
        break;
    case SIM_EV_ETCD_BACK:
        answered(s, ev, false);
        break;
    case SIM_EV_ETCD_LATE:
        answered(s, ev, true);
        break;
    case SIM_EV_ETCD_WATCH:
        if (!d->alive)
            break;
        sim_bugs_watch(s, d, ev->c);
        report_change(&s->store.now[ev->a], (int64_t)ev->id, d);
        break;
    default:
        BUG("not the store's event");
    }
}

/* ---- what people do to it ---- */

void sim_etcd_lag(struct sim *s, bool on)
{
    s->store.behind = on;
    memcpy(s->store.then, s->store.now, sizeof(s->store.then));
}

static int find_member(const struct sim_picture *p, int daemon)
{
    const char whose[] = {'m', 'e', 'm', 'b', 'e', 'r', '/', 't', (char)('0' + daemon), '.', '\0'};
    for (int i = 0; i < p->n; i++)
        if (strncmp(text + p->rows[i].key, whose, strlen(whose)) == 0)
            return i;
    return -1;
}

/* An operator tidies up: the key of a daemon is gone. That is also how a change of settings is forced, so the key of t0, whose file
 * is always right, stays while another file is wrong. */
bool sim_etcd_has_member(const struct sim *s, int daemon)
{
    return find_member(&s->store.now[active_site(s)], daemon) >= 0;
}

void sim_etcd_delete(struct sim *s, int daemon)
{
    struct sim_picture *p = &s->store.now[active_site(s)];
    const int i = find_member(p, daemon);
    if (i < 0 || (daemon == 0 && sim_files_mistaken(s)))
        return;
    sim_excuses_key_deleted(s, &s->daemons[daemon]);
    p->revision++;
    p->rows[i] = p->rows[--p->n];
    fire_watches(s, active_site(s), false);
}

/* As another cluster or the same, with the revision of then or a higher one. The checks go on with the last true record. */
void sim_etcd_restore(struct sim *s)
{
    struct sim_picture *b = &s->store.backup;
    if (sim_chance(s, 30))
        b->id = sim_id(s);
    if (sim_chance(s, 50))
        b->revision = s->store.now[0].revision + 1000;
    s->store.then[0] = s->store.now[0] = *b;
}

void sim_etcd_clear(struct sim *s)
{
    s->store.now[0].n = 0;
    s->store.now[0].revision++;
    s->store.then[0] = s->store.now[0];
    s->store.state.generation = 0;
    for (int i = 0; i < s->n_daemons; i++)
        sim_disk_remove(&s->daemons[i], ".failsafe");
    s->store.served_from = sim_id(s);
}
