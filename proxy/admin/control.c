#include "control.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/manager.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/request/cancel_request.h"
#include "proxy/pool/cancel.h"
#include "proxy/metadata/catalogs.h"
#include "proxy/client/state/client.h"
#include "proxy/pool/limits.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"

enum { COUNT_MS = 20, ORDERS_MAX = 128, WAIT_CLOSES_MAX = 64 /* leave room for others */ };

/* -- what is in force ------------------------------------------------------------------------------------------------ */

static const struct control_gate *find_gate(const struct control_gates *c, const char *database)
{
    for (int i = 0; i < c->n; i++)
        if (strcmp(c->gates[i].database, database) == 0)
            return &c->gates[i];
    return NULL;
}

bool control_paused(const struct control_gates *c, const char *database)
{
    const struct control_gate *g = find_gate(c, database);
    return c->all_paused || (g && g->paused);
}

bool control_disabled(const struct control_gates *c, const char *database)
{
    const struct control_gate *g = find_gate(c, database);
    return g && g->disabled;
}

/* Returns the index of the database's gate, or else of an unused one; CONTROL_NAMES_MAX if all are in use. */
static int gate_index(const struct control_gates *c, const char *database)
{
    const struct control_gate *g = find_gate(c, database);
    if (g)
        return (int)(g - c->gates);
    int i = 0;
    while (i < c->n && (c->gates[i].paused || c->gates[i].disabled))
        i++;
    return i;
}

/* KILL pauses what may be paused already. */
static void set_gate(bool *gate, usec_t *since, bool on, usec_t now)
{
    if (on && !*gate)
        *since = now;
    *gate = on;
}

/* What an order changes. The manager has made sure that there is room. */
static void change_gates(struct control_gates *c, const struct control_req *r, usec_t now)
{
    const bool pause = r->op == CONTROL_PAUSE || r->op == CONTROL_KILL;
    if (!pause && r->op != CONTROL_RESUME && r->op != CONTROL_DISABLE && r->op != CONTROL_ENABLE)
        return;
    if (!r->database[0]) {
        set_gate(&c->all_paused, &c->all_paused_at, pause, now);
        return;
    }
    const int i = gate_index(c, r->database);
    BUG_ON(i == CONTROL_NAMES_MAX);
    if (i == c->n)
        c->gates[c->n++] = (struct control_gate){0};
    struct control_gate *g = &c->gates[i];
    str_copy(g->database, sizeof(g->database), r->database);
    if (r->op == CONTROL_DISABLE || r->op == CONTROL_ENABLE)
        set_gate(&g->disabled, &g->disabled_at, r->op == CONTROL_DISABLE, now);
    else
        set_gate(&g->paused, &g->paused_at, pause, now);
}

void control_apply(const struct control_gates *c, struct pool_group *g)
{
    const bool paused = control_paused(c, g->database);
    if (g->paused && !paused) {
        g->resumed_at = worker_now();
        wait_check_queue(&g->w->waits.queues[g->cluster][QUEUE_HELD], SIZE_MAX);
    }
    g->paused = paused;
    g->disabled = control_disabled(c, g->database);
}

/* -- on a worker ----------------------------------------------------------------------------------------------------- */

struct order {
    struct control *control;
    struct control_req req;
    control_done done;
    void *arg;
    bool counting;
    usec_t at;
    int waiting; /* workers that have not answered */
    long left;   /* what they counted */
    struct list_node node;
};

struct part {
    struct loop_msg msg;
    struct order *of;
    struct control_req req;
    bool counting;
    usec_t at;
    long left;
};

static bool meant(const struct control_req *r, const struct pool_group *g)
{
    return !r->database[0] || strcmp(r->database, g->database) == 0;
}

static void kill_client(struct client *c)
{
    if (c->relay)
        cancel_server(c->relay, CANCEL_MAY_COMMIT);
    /* Otherwise the node would go on with the request by itself. */
    if (c->session.server && batch_opened(c->batch))
        cancel_server(c->session.server, CANCEL_MAY_COMMIT);
    if (c->session.server)
        c->session.server->close_after = true;
    if (c->session.parked)
        c->session.parked->close_after = true;
    client_fatal(c, ERRRESP_ADMIN_SHUTDOWN,
                 "terminating connection due to administrator command (KILL)", NULL);
}

/* Closing one client may close any other, so they are found by slot. */
static void kill_clients(struct worker *w, const struct control_req *r)
{
    for (uint32_t i = 0; i < w->clients.n_slots; i++) {
        struct client *c = w->clients.slots[i];
        if (!c || c->state == CLIENT_CONSOLE || !c->group || !meant(r, c->group))
            continue;
        kill_client(c);
    }
}

static void kill_servers(struct pool *p)
{
    struct server *s; /* no client is left that could be linked to one */
    while ((s = pool_find(&p->busy, NULL, 0)) != NULL)
        server_close(s, "KILL");
    while ((s = pool_find(&p->login, NULL, 0)) != NULL)
        server_close(s, "KILL");
}

static bool is_for_one_client(const struct control_req *r)
{
    return r->op == CONTROL_KILL_CLIENT || r->op == CONTROL_CANCEL_CLIENT;
}

/* Only one worker has the client, so the sum of all workers' outcomes is one of these. */
enum client_outcome { CLIENT_IS_UNKNOWN = 0, CLIENT_WAS_HIT, CLIENT_RUNS_NOTHING };

static enum client_outcome order_one(struct worker *w, const struct control_req *r)
{
    for (uint32_t i = 0; i < w->clients.n_slots; i++) {
        struct client *c = w->clients.slots[i];
        if (!c || c->session.serial != r->client)
            continue;
        if (r->op == CONTROL_KILL_CLIENT)
            kill_client(c);
        else if (c->state == CLIENT_READY && c->phase == PHASE_IDLE)
            return CLIENT_RUNS_NOTHING;
        else
            cancel_client(c);
        return CLIENT_WAS_HIT;
    }
    return CLIENT_IS_UNKNOWN;
}

static long count_left(const struct control_req *r, const struct pool *p)
{
    long n = 0;
    if (r->op == CONTROL_PAUSE)
        return (long)(p->idle.count + p->busy.count + p->login.count);
    LIST_FOR_EACH (i, &p->busy)
        n += pool_close_needed(LIST_ENTRY(i, struct server, node));
    LIST_FOR_EACH (i, &p->login)
        n += pool_close_needed(LIST_ENTRY(i, struct server, node));
    return n;
}

static void apply_to_group(const struct part *k, struct pool_group *g)
{
    const struct control_req *r = &k->req;
    if (r->op == CONTROL_RECONNECT) {
        pool_group_reconnect(g, k->at);
        return;
    }
    if (r->op == CONTROL_KILL)
        for (int i = 0; i < POOL_SLOTS; i++)
            if (g->pools[i])
                kill_servers(g->pools[i]);
    pool_group_gate(g);
}

static void on_answer(struct loop_msg *m, struct loop *on);

static void on_order(struct loop_msg *m, struct loop *on)
{
    struct part *k = CONTAINER_OF(m, struct part, msg);
    struct worker *w = on->data;
    const struct control_req *r = &k->req;
    if (!k->counting && !w->life.stopping) {
        change_gates(&w->control, r, k->at);
        /* before anybody is closed, which would let others go on */
        GROUPS_FOR_EACH (g, w)
            control_apply(&w->control, g);
        if (r->op == CONTROL_KILL)
            kill_clients(w, r);
        if (is_for_one_client(r))
            k->left = order_one(w, r);
    }
    GROUPS_FOR_EACH (g, w) {
        if (!meant(r, g) || is_for_one_client(r))
            continue;
        if (!k->counting)
            apply_to_group(k, g);
        for (int i = 0; i < POOL_SLOTS; i++)
            if (g->pools[i])
                k->left += count_left(r, g->pools[i]);
    }
    k->msg.run = on_answer;
    loop_post(&w->proxy->loop, &k->msg);
}

/* -- on the manager's thread ----------------------------------------------------------------------------------------- */

struct control {
    struct proxy *proxy;
    struct control_gates gates;
    struct list orders; /* under way */
    uv_timer_t timer;   /* while orders count */
    bool stopped;
};

struct control *control_new(struct proxy *p)
{
    struct control *c = calloc(1, sizeof(*c));
    if (!c)
        return NULL;
    c->proxy = p;
    list_init(&c->orders);
    uv_timer_init(&p->loop.uv, &c->timer);
    c->timer.data = c;
    return c;
}

void control_free(struct control *c)
{
    if (!c)
        return;
    BUG_ON(!list_empty(&c->orders));
    free(c);
}

const struct control_gates *control_gates(const struct control *c)
{
    return &c->gates;
}

bool control_any(const struct control *c)
{
    bool any = c->gates.all_paused;
    for (int i = 0; i < c->gates.n; i++)
        any |= c->gates.gates[i].paused || c->gates.gates[i].disabled;
    return any;
}

/* Answers; the order lives on until the workers have answered, too. */
static void finish(struct order *o, const struct err *e)
{
    control_done done = o->done;
    o->done = NULL;
    if (done)
        done(o->arg, e);
    if (o->waiting > 0)
        return;
    list_remove(&o->control->orders, &o->node);
    free(o);
}

static void tell_workers(struct order *o)
{
    struct proxy *p = o->control->proxy;
    o->left = 0;
    for (int i = 0; i < p->n_workers && !p->stopping; i++) {
        struct part *k = calloc(1, sizeof(*k));
        BUG_ON(!k); /* a worker that does not hear of it would do the opposite */
        *k = (struct part){.of = o, .req = o->req, .counting = o->counting, .at = o->at};
        k->msg.run = on_order;
        o->waiting++;
        loop_post(&p->workers[i]->loop, &k->msg);
    }
}

static bool waits(const struct order *o)
{
    return o->req.op == CONTROL_PAUSE || o->req.op == CONTROL_WAIT_CLOSE;
}

/* Have all workers done it, and is nothing left? */
static void consider(struct order *o)
{
    struct err e = {0};
    struct control *c = o->control;
    const char *database = o->req.database[0] ? o->req.database : NULL;
    if (!o->done || c->stopped) {
        err_set(&e, ERR_CANCELED, "tanist is shutting down");
        finish(o, &e);
        return;
    }
    if (is_for_one_client(&o->req)) {
        if (o->left == CLIENT_IS_UNKNOWN)
            err_set(&e, ERR_NOTFOUND, "there is no client with this id");
        else if (o->left == CLIENT_RUNS_NOTHING)
            err_set(&e, ERR_STATE, CONTROL_NOTHING_TO_CANCEL);
        finish(o, &e);
        return;
    }
    if (!waits(o)) {
        finish(o, &e);
        return;
    }
    if (o->req.op == CONTROL_PAUSE &&
        !(database ? control_paused(&c->gates, database) : c->gates.all_paused)) {
        err_set(&e, ERR_STATE, "RESUME came before every server was released");
        finish(o, &e);
        return;
    }
    /* Servers on their way between two workers are in nobody's list, but have their token. */
    if (o->req.op == CONTROL_PAUSE)
        o->left += limits_servers(c->proxy->limits, database);
    if (o->left > 0)
        return;
    finish(o, &e);
}

static void on_answer(struct loop_msg *m, struct loop *on)
{
    struct part *k = CONTAINER_OF(m, struct part, msg);
    struct order *o = k->of;
    (void)on;
    o->left += k->left;
    free(k);
    if (--o->waiting == 0)
        consider(o);
}

static void on_timer(uv_timer_t *t)
{
    struct control *c = t->data;
    bool some = false;
    LIST_FOR_EACH (n, &c->orders) {
        struct order *o = LIST_ENTRY(n, struct order, node);
        some |= waits(o);
        if (!waits(o) || o->waiting > 0)
            continue;
        o->counting = true;
        tell_workers(o);
    }
    if (!some)
        uv_timer_stop(t);
}

/* Whoever connects to a database that has no section of its own gets the one of *. */
static bool all_paused(const struct control *c, int cluster)
{
    const struct config *conf = c->proxy->conf;
    bool any = false;
    for (int i = 0; i < conf->n_databases && !c->gates.all_paused; i++) {
        if (config_database_cluster(conf, &conf->databases[i]) != cluster)
            continue;
        any = true;
        if (!control_paused(&c->gates, conf->databases[i].name))
            return false;
    }
    return any || c->gates.all_paused;
}

/* Planned work is no failure: the control plane has to know of it. */
static void tell_manager(struct control *c)
{
    for (int i = 0; i < c->proxy->conf->repl.n_clusters; i++)
        manager_paused(c->proxy->manager, i, all_paused(c, i));
}

void control_reloaded(struct control *c)
{
    tell_manager(c);
}

/* One that a reload has taken away may be KILLed while clients are there, and RESUMEd. */
static bool is_known(const struct control *c, const struct control_req *r)
{
    const struct control_gate *g = find_gate(&c->gates, r->database);
    return config_database(c->proxy->conf, r->database) || (g && g->paused) ||
           (r->op == CONTROL_KILL && limits_servers(c->proxy->limits, r->database) > 0);
}

static int check(const struct control *c, const struct control_req *r, struct err *e)
{
    const char *db = r->database;
    const size_t most = r->op == CONTROL_WAIT_CLOSE ? WAIT_CLOSES_MAX : ORDERS_MAX;
    if (c->orders.count >= most)
        return err_set(e, ERR_LIMIT, "%zu orders are under way already", most);
    if (strcmp(db, "tanist") == 0 || strcmp(db, "pgbouncer") == 0)
        return err_set(e, ERR_INVALID, "\"%s\" is the console", db);
    if (*db && !is_known(c, r))
        return err_set(e, ERR_NOTFOUND, "there is no database \"%s\"", db);
    const struct control_gate *g = find_gate(&c->gates, db);
    if (r->op == CONTROL_PAUSE && (*db ? g && g->paused : c->gates.all_paused))
        return err_set(e, ERR_STATE, *db ? "database \"%s\" is paused already" : "paused already%s",
                       db);
    if (r->op == CONTROL_RESUME && !(*db ? g && g->paused : c->gates.all_paused))
        return err_set(e, ERR_STATE, *db ? "database \"%s\" is not paused" : "not paused%s", db);
    if (*db && gate_index(&c->gates, db) == CONTROL_NAMES_MAX)
        return err_set(e, ERR_LIMIT, "%d databases are paused or disabled already",
                       CONTROL_NAMES_MAX);
    return 0;
}

static bool issue(struct control *c, const struct control_req *req, control_done done, void *arg)
{
    struct order *o = calloc(1, sizeof(*o));
    if (!o)
        return false;
    *o = (struct order){
        .control = c, .req = *req, .done = done, .arg = arg, .at = clock_now(clock_real())};
    list_push_back(&c->orders, &o->node);
    change_gates(&c->gates, req, o->at);
    tell_workers(o);
    tell_manager(c);
    if (waits(o) && !uv_is_active((uv_handle_t *)&c->timer))
        uv_timer_start(&c->timer, on_timer, COUNT_MS, COUNT_MS);
    return true;
}

void control_run(struct control *c, const struct control_req *req, control_done done, void *arg)
{
    struct err e = {0};
    if (c->stopped)
        err_set(&e, ERR_CANCELED, "tanist is shutting down");
    else if (req->op == CONTROL_RESUME && !req->database[0] && !c->gates.all_paused &&
             manager_resume_left(c->proxy->manager))
        done(arg, &e);
    else if (check(c, req, &e) == 0 && !issue(c, req, done, arg))
        err_set(&e, ERR_NOMEM, "out of memory");
    if (e.code != 0)
        done(arg, &e);
}

void control_give_up(struct control *c, uint64_t asker, bool cancels)
{
    struct err e;
    err_set(&e, ERR_CANCELED, "canceling statement due to user request");
    LIST_FOR_EACH (n, &c->orders) {
        struct order *o = LIST_ENTRY(n, struct order, node);
        if (!o->done || !waits(o) || o->req.asker != asker)
            continue;
        struct control_req resume = o->req;
        resume.op = CONTROL_RESUME;
        if (cancels && o->req.op == CONTROL_PAUSE && !issue(c, &resume, NULL, NULL))
            return; /* it waits on */
        finish(o, &e);
        return; /* a client has one at a time */
    }
}

void control_stop(struct control *c)
{
    struct err e;
    err_set(&e, ERR_CANCELED, "tanist is shutting down");
    c->stopped = true;
    LIST_FOR_EACH (n, &c->orders)
        finish(LIST_ENTRY(n, struct order, node), &e);
    uv_close((uv_handle_t *)&c->timer, NULL);
}
