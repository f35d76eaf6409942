#include "idle_closing.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/manager.h"
#include "own_answers.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/client/state/client.h"
#include "proxy/core/sql/dbcommand.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"

/* Replicas replay a new name later than the primary: a server that logs in there meanwhile is in the wrong database. */
static const usec_t STALE_MAX = 60 * USEC_PER_SEC;

enum idle_closing_state {
    IDLE_CLOSING_RUNS = 1, /* the command does */
    IDLE_CLOSING_DONE,     /* and the name stands for no database now, or for another one */
    IDLE_CLOSING_STALE,    /* workers know, but replicas may not have replayed it */
    IDLE_CLOSING_OVER
};

struct idle_closing {
    struct list_node node;
    uint32_t slot; /* of its client */
    uint64_t serial;
    int cluster;
    struct dbcommand command;
    enum idle_closing_state state;
    usec_t done_at;
    bool asking; /* the workers are being asked */
};

enum lap_step {
    LAP_COUNTS = 1, /* clients */
    LAP_CLOSES,     /* servers */
    LAP_STALES,     /* the same on replicas */
    LAP_FORGETS     /* whatever was known of the database */
};

/* Goes round the workers, and back to the first. */
struct lap {
    struct loop_msg msg;
    struct worker *from;
    struct idle_closing *of; /* It lasts while it is asking, and only `from` may use it. */
    int cluster;
    struct dbcommand command;
    enum lap_step step;
    int hops;
    uint64_t clients;
};

/* -- on each worker ------------------------------------------------------------------------------------------------- */

static bool is_meant(const struct lap *l, const struct pool_group *g)
{
    return g && g->cluster == l->cluster && strcmp(g->dbname, l->command.database) == 0;
}

static void count_clients(struct lap *l, struct worker *w)
{
    GROUPS_FOR_EACH (g, w)
        l->clients += is_meant(l, g) ? g->n_clients : 0;
    /* Its own session does not count: a database may be the template while one is in it. */
    const struct client *c = w == l->from ? client_find(w, l->of->slot, l->of->serial) : NULL;
    if (c && is_meant(l, c->group))
        l->clients--;
}

static void close_stale(struct pool *p)
{
    LIST_FOR_EACH (n, &p->busy)
        LIST_ENTRY(n, struct server, node)->close_after = true;
    LIST_FOR_EACH (n, &p->login)
        LIST_ENTRY(n, struct server, node)->close_after = true;
    pool_close_idle(p, NULL, 0, "its database has another name now");
}

static void close_servers(const struct lap *l, struct worker *w)
{
    const struct topology *t = worker_topo(w, l->cluster);
    GROUPS_FOR_EACH (g, w) {
        if (!is_meant(l, g))
            continue;
        if (l->step == LAP_CLOSES)
            pool_group_reconnect(g, worker_now());
        for (int i = 0; l->step == LAP_STALES && t && i < POOL_SLOTS; i++)
            if (g->pools[i] && i != t->writer)
                close_stale(g->pools[i]);
    }
}

/* WITH (FORCE) has ended their sessions, though some had no server. Closing one client may close any other, so they are found by
 * slot. */
static void end_clients(const struct lap *l, struct worker *w)
{
    for (uint32_t i = 0; i < w->clients.n_slots; i++) {
        struct client *c = w->clients.slots[i];
        if (c && is_meant(l, c->group))
            client_fatal(c, ERRRESP_ADMIN_SHUTDOWN,
                         "terminating connection due to administrator command", NULL);
    }
}

static void forget(const struct lap *l, struct worker *w)
{
    if (l->command.force)
        end_clients(l, w);
    GROUPS_FOR_EACH (g, w)
        if (is_meant(l, g))
            (void)pool_group_forget(g);
}

static void take_part(struct lap *l, struct worker *w)
{
    if (l->step == LAP_COUNTS)
        count_clients(l, w);
    else if (l->step == LAP_FORGETS)
        forget(l, w);
    else
        close_servers(l, w);
}

/* -- on the client's own ---------------------------------------------------------------------------------------------- */

static void lap_ends(struct lap *l);

static void on_lap(struct loop_msg *m, struct loop *on)
{
    struct lap *l = CONTAINER_OF(m, struct lap, msg);
    struct worker *w = on->data;
    const struct proxy *p = w->proxy;
    if (w->life.stopping) {
        free(l);
        return;
    }
    if (l->hops == p->n_workers) {
        lap_ends(l);
        return;
    }
    take_part(l, w);
    l->hops++;
    loop_post(&p->workers[(w->id + 1) % p->n_workers]->loop, &l->msg);
}

/* By a message for its own worker, too: the caller may be in the middle of something. */
static void lap_starts(struct lap *l, enum lap_step step)
{
    struct worker *w = l->from;
    l->step = step;
    l->hops = 0;
    l->msg.run = on_lap;
    if (step == LAP_CLOSES)
        catalogs_leave(w, l->cluster, l->command.database);
    loop_post(&w->loop, &l->msg);
}

static void end(struct worker *w, struct idle_closing *v)
{
    list_remove(&w->idle_closings, &v->node);
    free(v);
}

static void ask(struct worker *w, struct idle_closing *v, enum lap_step step);

/* Nobody is being asked. */
static void settle(struct worker *w, struct idle_closing *v)
{
    if (v->state == IDLE_CLOSING_DONE)
        ask(w, v, LAP_FORGETS);
    else if (v->state == IDLE_CLOSING_OVER)
        end(w, v);
}

static void lap_ends(struct lap *l)
{
    struct worker *w = l->from;
    struct idle_closing *v = l->of;
    if (l->step == LAP_COUNTS && l->clients == 0 && v->state == IDLE_CLOSING_RUNS) {
        lap_starts(l, LAP_CLOSES);
        return;
    }
    v->asking = false;
    if (v->state == IDLE_CLOSING_DONE && l->step == LAP_FORGETS)
        v->state = IDLE_CLOSING_STALE;
    free(l);
    settle(w, v);
}

static void ask(struct worker *w, struct idle_closing *v, enum lap_step step)
{
    struct lap *l = calloc(1, sizeof(*l));
    if (!l)
        return; /* the janitor comes back to it */
    *l = (struct lap){.from = w, .of = v, .cluster = v->cluster, .command = v->command};
    v->asking = true;
    lap_starts(l, step);
}

/* Have all replicas that serve reads replayed what was done by then? */
static bool is_known_to_all(const struct topology *t, usec_t done_at)
{
    for (int i = 0; t && i < t->n_nodes; i++)
        if (i != t->writer && t->nodes[i].unreadable == READ_OK && t->nodes[i].fresh_at < done_at)
            return false;
    return t != NULL;
}

static void check(struct worker *w, struct idle_closing *v, usec_t now)
{
    if (v->asking)
        return;
    if (v->state == IDLE_CLOSING_RUNS && !client_find(w, v->slot, v->serial)) {
        v->state = IDLE_CLOSING_OVER;
        settle(w, v);
    } else if (v->state == IDLE_CLOSING_RUNS) {
        ask(w, v, v->command.force ? LAP_CLOSES : LAP_COUNTS);
    } else if (v->state == IDLE_CLOSING_STALE) {
        if (is_known_to_all(worker_topo(w, v->cluster), v->done_at) || now - v->done_at > STALE_MAX)
            v->state = IDLE_CLOSING_OVER; /* behind this last time */
        manager_want_sample(w->proxy->manager, v->cluster, SAMPLE_AWAITED);
        ask(w, v, LAP_STALES);
    } else { /* there was no memory to ask */
        settle(w, v);
    }
}

void idle_closing_begin(struct client *c, struct slice sql)
{
    struct worker *w = c->w;
    struct dbcommand command;
    if (c->session.tx != TX_IDLE ||
        !dbcommand_parse(sql, params_syntax(c->session.reported), &command))
        return; /* in a transaction it is refused */
    LIST_FOR_EACH (n, &w->idle_closings) {
        const struct idle_closing *v = LIST_ENTRY(n, struct idle_closing, node);
        if (v->state == IDLE_CLOSING_RUNS && v->serial == c->session.serial &&
            strcmp(v->command.database, command.database) == 0)
            return; /* it waited, and is looked at again */
    }
    struct idle_closing *v = calloc(1, sizeof(*v));
    if (!v)
        return;
    *v = (struct idle_closing){.slot = c->links.slot,
                               .serial = c->session.serial,
                               .cluster = c->group->cluster,
                               .command = command,
                               .state = IDLE_CLOSING_RUNS};
    list_push_back(&w->idle_closings, &v->node);
    log_debug("database.vacated", "a command of %s needs exclusive use of database %s", c->id.peer,
              command.database);
    check(w, v, worker_now());
}

void idle_closing_end(struct client *c, bool done)
{
    LIST_FOR_EACH (n, &c->w->idle_closings) {
        struct idle_closing *v = LIST_ENTRY(n, struct idle_closing, node);
        if (v->serial != c->session.serial || v->state != IDLE_CLOSING_RUNS)
            continue;
        const bool goes = done && v->command.goes;
        v->state = goes ? IDLE_CLOSING_DONE : IDLE_CLOSING_OVER;
        v->done_at = goes ? worker_now() : 0;
        if (goes)
            catalogs_forget(c->w, v->cluster, v->command.database);
        if (!v->asking)
            settle(c->w, v);
    }
}

void idle_closing_tick(struct worker *w, usec_t now)
{
    LIST_FOR_EACH (n, &w->idle_closings)
        check(w, LIST_ENTRY(n, struct idle_closing, node), now);
}

void idle_closing_fini(struct worker *w)
{
    while (!list_empty(&w->idle_closings))
        end(w, LIST_ENTRY(list_first(&w->idle_closings), struct idle_closing, node));
}
