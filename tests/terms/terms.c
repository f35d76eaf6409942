/* A decider's hand without its head, for tests/t/436_terms.t: what the daemon does on a node in a term of its own choice.
 *
 *   terms HOST PORT TERM act MILLISECONDS     sets wal_receiver_timeout there
 *   terms HOST PORT TERM sync NAMES           sets synchronous_standby_names there
 *   terms HOST PORT TERM promote
 *   terms HOST PORT TERM claim                holds the leader lease there until its input ends
 *
 * Exit code 4: another tanist decides by now. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "replication/action/actions_pg.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/action/fencing_lock.h"
#include "replication/pg/probe.h"

static const char CONNINFO[] = "user=postgres dbname=postgres";
enum { KEEP_MS = 50 };

static int result;

static void on_done(void *arg, const struct err *e)
{
    (void)arg;
    if (e->code)
        fprintf(stderr, "%s\n", e->text);
    result = e->code == ERR_REFUSED ? 4 : e->code ? 1 : 0;
}

static void act(uv_loop_t *loop, const struct action *what)
{
    struct err e = {0};
    struct actions *a = actions_pg_new(loop, clock_real());
    BUG_ON(!a || a->start(a, what, on_done, NULL, &e) != 0);
    uv_run(loop, UV_RUN_DEFAULT);
    a->close(a, NULL, NULL);
}

static void on_keep(uv_timer_t *t)
{
    struct fencing_lock *o = t->data;
    /* No probe has named the server that an open session would be compared with. */
    if (o->control.state == PGCONTROL_CLOSED)
        fencing_lock_keep(o);
}

static void on_input(uv_poll_t *p, int status, int events)
{
    char c;
    (void)events;
    if (status == 0 && fread(&c, 1, 1, stdin) == 1)
        return;
    uv_stop(p->loop);
}

static void claim(uv_loop_t *loop, const struct probe_target *at, uint32_t term)
{
    struct fencing_lock o;
    uv_timer_t keep;
    uv_poll_t input;
    fencing_lock_init(&o, loop, clock_real(), at, "node");
    fencing_lock_claim(&o, term);
    uv_timer_init(loop, &keep);
    keep.data = &o;
    uv_timer_start(&keep, on_keep, KEEP_MS, KEEP_MS);
    uv_poll_init(loop, &input, 0);
    uv_poll_start(&input, UV_READABLE, on_input);
    uv_run(loop, UV_RUN_DEFAULT);
    fencing_lock_claim(&o, 0);
    uv_close((uv_handle_t *)&keep, NULL);
    uv_close((uv_handle_t *)&input, NULL);
    uv_run(loop, UV_RUN_DEFAULT);
}

int main(int argc, char **argv)
{
    uint64_t port, term, ms = 0;
    if (argc < 5 || !str_to_u64(argv[2], &port) || !str_to_u64(argv[3], &term))
        return 2;
    const char *host = argv[1], *what = argv[4], *value = argc > 5 ? argv[5] : "";
    uv_loop_t loop;
    uv_loop_init(&loop);
    struct probe_target at = {.port = (uint16_t)port, .is_socket = true};
    struct action a = {
        .term = (uint32_t)term, .timeout = 20 * USEC_PER_SEC, .node = {.port = (uint16_t)port}};
    str_copy(at.conninfo, sizeof(at.conninfo), CONNINFO);
    str_copy(at.host, sizeof(at.host), host);
    str_copy(a.node.conninfo, sizeof(a.node.conninfo), CONNINFO);
    str_copy(a.node.host, sizeof(a.node.host), host);
    str_copy(a.names, sizeof(a.names), value);
    a.receiver_timeout = str_to_u64(value, &ms) ? (usec_t)ms * USEC_PER_MS : 0;
    a.kind = strcmp(what, "promote") == 0 ? FX_PROMOTE
             : strcmp(what, "sync") == 0  ? FX_SET_SYNC
                                          : FX_WITNESS;
    if (strcmp(what, "claim") == 0)
        claim(&loop, &at, (uint32_t)term);
    else
        act(&loop, &a);
    uv_loop_close(&loop);
    return result;
}
