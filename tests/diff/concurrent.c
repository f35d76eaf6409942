#include "concurrent.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "replication/base/bug.h"
#include "workload.h"

enum {
    /* These two only end a run that hangs. */
    ANSWER_MS = 90000,
    AWAIT_SECONDS = 90,
    CANCEL_AGAIN_MS = 200,
    HISTORY = 30,
    NODES = 1 + TESTER_REPLICAS,
    /* Open transactions hold server connections from round to round, and must leave some to the others. */
    TRANSACTIONS_MAX = 4
};

enum side { PROXIED = 0, DIRECT, SIDE_NR };

enum fault { FAULT_NONE = 0, FAULT_REPLICA, FAULT_PRIMARY };

/* What a session does in a round. */
enum part {
    PART_PLAIN = 0,
    PART_COMMIT,
    PART_JOIN_DEFAULT,
    PART_JOIN_LOCK_TIMEOUT,
    PART_JOIN_STATEMENT_TIMEOUT,
    PART_RARE,
    /* The cancel races with the read, through the port only. Either may win. */
    PART_CANCEL,
    PART_RARE_CANCEL,
    /* The client disconnects behind its request, and logs in again after the round. */
    PART_LEAVE,
    PART_FLOOD,
    PART_BLOCK,
    PART_BLOCK_CANCEL,
    /* A plain request that is a read. */
    PART_BYSTANDER,
    /* The request of an earlier round is outstanding. The session neither sends nor reads. */
    PART_OUTSTANDING,
    PART_NR
};

static const struct {
    const char *name;
    /* A cancel request follows the request at once. */
    bool cancels;
    /* The round does not wait for the answer. */
    bool outlasts;
} parts[PART_NR] = {
    [PART_PLAIN] = {"plain"},
    [PART_COMMIT] = {"commit"},
    [PART_JOIN_DEFAULT] = {"set"},
    [PART_JOIN_LOCK_TIMEOUT] = {"set"},
    [PART_JOIN_STATEMENT_TIMEOUT] = {"set"},
    [PART_RARE] = {"rare value"},
    [PART_CANCEL] = {"cancelled", .cancels = true},
    [PART_RARE_CANCEL] = {"rare value, cancelled", .cancels = true},
    [PART_LEAVE] = {"disconnects"},
    [PART_FLOOD] = {"does not read", .outlasts = true},
    [PART_BLOCK] = {"blocked", .outlasts = true},
    [PART_BLOCK_CANCEL] = {"blocked, cancelled", .cancels = true, .outlasts = true},
    [PART_BYSTANDER] = {"plain"},
    [PART_OUTSTANDING] = {"outstanding", .outlasts = true},
};

struct request {
    struct step step;
    unsigned round;
    enum part part;
};

struct session {
    struct link links[SIDE_NR];
    struct workload_session state;
    enum part part;
    /* A ring of the last requests, and the number of all since the login. */
    struct request history[HISTORY];
    unsigned n_requests;
};

struct run {
    struct concurrent_options o;
    struct tester_options world;
    struct target targets[SIDE_NR];
    struct workload workload;
    struct session sessions[CONCURRENT_SESSIONS_MAX];
    /* The sessions in random order. The first ones get the special parts of a period. */
    struct session *order[CONCURRENT_SESSIONS_MAX];
    /* The tester's own connections: one to each node that runs, the primary first, and one on each side that takes locks. */
    struct link nodes[NODES], lockers[SIDE_NR];
    int n_nodes;
    struct oids oids;
    enum fault fault;
    unsigned n_owners;
    uint64_t n_statements, n_errors, n_blocked, n_cancelled, n_failed;
};

static struct request *last_request(struct session *s)
{
    BUG_ON(s->n_requests == 0);
    return &s->history[(s->n_requests - 1) % HISTORY];
}

[[noreturn]] static void report_difference(struct run *r, struct session *s, const char *what)
{
    printf("DIFFERENCE (seed %" PRIu64 ", round %u, session %d%s): %s\n", r->o.seed,
           r->workload.round, (int)(s - r->sessions), r->fault ? ", a node is killed" : "", what);
    workload_print(stdout, &s->state);
    for (unsigned i = s->n_requests > HISTORY ? s->n_requests - HISTORY : 0; i < s->n_requests;
         i++) {
        const struct request *q = &s->history[i % HISTORY];
        printf("round %u, %s:\n", q->round, parts[q->part].name);
        step_print(stdout, &q->step);
    }
    printf("  directly:\n");
    step_print_messages(stdout, &s->links[DIRECT].got);
    printf("  through the port:\n");
    step_print_messages(stdout, &s->links[PROXIED].got);
    printf("  => %s\n", what);
    exit(1);
}

[[noreturn]] static void give_up(const char *what)
{
    fprintf(stderr, "%s\n", what);
    exit(3);
}

/* -- the cluster ---------------------------------------------------------------------------------------------------- */

/* Pauses between two checks of what must become true. */
static void await_more(time_t began, const char *what)
{
    if (time(NULL) - began > AWAIT_SECONDS)
        give_up(what);
    poll(NULL, 0, 1);
}

static bool open_superuser(struct link *l, const char *host, int port)
{
    const char *const pairs[] = {"user", "postgres", NULL};
    link_close(l, false);
    return link_open(l, &(struct target){.host = host, .port = port, .database = "app"}, pairs) ==
           0;
}

/* Connects to the nodes that run, whichever of them is the primary now. */
static void find_nodes(struct run *r)
{
    int primaries = 0;
    r->n_nodes = 0;
    for (int i = 0; i <= r->world.n_replicas; i++) {
        const int port = i == 0 ? r->world.primary : r->world.replicas[i - 1];
        struct link *l = &r->nodes[r->n_nodes];
        if (!open_superuser(l, r->world.host, port))
            continue;
        r->n_nodes++;
        if (strcmp(link_value(l, "SELECT pg_is_in_recovery()"), "f") != 0)
            continue;
        const struct link primary = *l;
        *l = r->nodes[0];
        r->nodes[0] = primary;
        primaries += open_superuser(&r->lockers[PROXIED], r->world.host, port);
    }
    if (primaries != 1)
        give_up("the cluster has not exactly one primary");
}

/* The commit of the message flushes all WAL before it, which includes the locks of open transactions. */
static void await_replay(struct run *r)
{
    char sql[128];
    link_value(&r->nodes[0], "SELECT pg_logical_emit_message(true, 'diff', '')");
    snprintf(sql, sizeof(sql), "SELECT pg_last_wal_replay_lsn() >= '%.40s'",
             link_value(&r->nodes[0], "SELECT pg_current_wal_flush_lsn()"));
    for (int i = 1; i < r->n_nodes; i++)
        for (const time_t began = time(NULL); strcmp(link_value(&r->nodes[i], sql), "t") != 0;)
            await_more(began, "a replica does not replay");
}

/* The objects were made directly on the primary. Only a shape that tanist knows as a read can be shared. */
static void await_catalog(struct run *r)
{
    static const char verdict[] = "may run on a replica";
    const char *const pairs[] = {"user", "tanist", NULL};
    struct target target = r->targets[PROXIED];
    target.database = "tanist";
    target.password = "tanist-secret";
    struct link console;
    if (link_open(&console, &target, pairs) < 0)
        give_up("no connection to the console");
    link_value(&console, "RELOAD");
    struct buf sql = {0};
    for (int shape = 0; shape <= SHAPE_OWN_ROWS; shape++) {
        sql.n = 0;
        buf_adds(&sql, "EXPLAIN ROUTE (DATABASE app) ");
        workload_sample(&sql, shape);
        buf_cstr(&sql, " -- is not taken for a read");
        for (const time_t began = time(NULL);
             !link_try(&console, (char *)sql.p) ||
             !memmem(console.got.p, console.got.n, verdict, sizeof(verdict) - 1);)
            await_more(began, (char *)sql.p);
    }
    buf_free(&sql);
    link_close(&console, false);
}

static void run_on_both_sides(struct run *r, const char *sql)
{
    for (enum side side = 0; side < SIDE_NR; side++)
        link_ask(&r->lockers[side], sql);
    for (enum side side = 0; side < SIDE_NR; side++)
        link_hear(&r->lockers[side], sql);
}

/* -- one session ---------------------------------------------------------------------------------------------------- */

/* Drops the session's connections, and logs in again. The new session has new rows, because it need not see the old one's writes. */
static void log_in(struct run *r, struct session *s)
{
    const char *const pairs[] = {"user", "app", NULL};
    char text[TESTER_WHAT];
    workload_login(&s->state, ++r->n_owners);
    s->part = PART_PLAIN;
    s->n_requests = 0;
    for (enum side side = 0; side < SIDE_NR; side++) {
        link_close(&s->links[side], true);
        if (link_open(&s->links[side], &r->targets[side], pairs) < 0) {
            step_print_messages(stdout, &s->links[side].hello);
            report_difference(r, s, "a login failed");
        }
    }
    const char *what =
        compare_hello(&s->links[DIRECT].hello, &s->links[PROXIED].hello, text, sizeof(text));
    if (what)
        report_difference(r, s, what);
}

static void make_request(struct run *r, struct session *s)
{
    struct workload *w = &r->workload;
    s->n_requests++;
    struct request *q = last_request(s);
    step_fini(&q->step);
    *q = (struct request){.step = {.kind = STEP_BATCH, .client = (int)(s - r->sessions)},
                          .round = w->round,
                          .part = s->part};
    switch (s->part) {
    case PART_PLAIN:
        workload_next(w, &s->state, s->links[DIRECT].tx, &q->step);
        break;
    case PART_COMMIT:
        workload_commit(&s->state, &q->step);
        break;
    case PART_JOIN_DEFAULT:
        workload_join(&s->state, GROUP_DEFAULT, &q->step);
        break;
    case PART_JOIN_LOCK_TIMEOUT:
        workload_join(&s->state, GROUP_LOCK_TIMEOUT, &q->step);
        break;
    case PART_JOIN_STATEMENT_TIMEOUT:
        workload_join(&s->state, GROUP_STATEMENT_TIMEOUT, &q->step);
        break;
    case PART_BYSTANDER:
        workload_read(w, &s->state, &q->step);
        break;
    case PART_FLOOD:
        workload_flood(w, &s->state, &q->step);
        break;
    case PART_RARE:
    case PART_RARE_CANCEL:
        workload_read_favourite(w, &s->state, true, &q->step);
        break;
    case PART_CANCEL:
    case PART_LEAVE:
    case PART_BLOCK:
    case PART_BLOCK_CANCEL:
        workload_read_favourite(w, &s->state, false, &q->step);
        break;
    case PART_OUTSTANDING:
    case PART_NR:
        BUG_ON(true);
    }
    for (enum side side = 0; side < SIDE_NR; side++)
        link_forget_step(&s->links[side]);
}

static void send_request(struct session *s, enum side side)
{
    const struct buf *bytes = &last_request(s)->step.bytes;
    buf_add(&s->links[side].out, bytes->p, bytes->n);
    link_send(&s->links[side]);
}

/* Reads until the n sessions have their answers on that side. Returns NULL, or one that has none after ms without any input. */
static struct session *receive(struct run *r, struct session *const *list, int n, enum side side,
                               int ms)
{
    for (;;) {
        struct pollfd fds[CONCURRENT_SESSIONS_MAX];
        struct session *waiting[CONCURRENT_SESSIONS_MAX];
        nfds_t n_waiting = 0;
        for (int i = 0; i < n; i++) {
            const struct link *l = &list[i]->links[side];
            if (l->fd < 0)
                report_difference(r, list[i], side == DIRECT ? "the twin closed" : "tanist closed");
            if (l->ready >= last_request(list[i])->step.n_ready)
                continue;
            fds[n_waiting] = (struct pollfd){
                .fd = l->fd, .events = (short)(POLLIN | (link_has_output(l) ? POLLOUT : 0))};
            waiting[n_waiting++] = list[i];
        }
        if (n_waiting == 0)
            return NULL;
        if (poll(fds, n_waiting, ms) == 0)
            return waiting[0];
        for (nfds_t i = 0; i < n_waiting; i++)
            if (fds[i].revents)
                link_pump(&waiting[i]->links[side]);
    }
}

static void await_answers(struct run *r, struct session *const *list, int n, enum side side)
{
    struct session *silent = receive(r, list, n, side, ANSWER_MS);
    if (silent)
        report_difference(r, silent,
                          side == DIRECT ? "no answer directly" : "no answer through the port");
}

/* Returns the offset of the first error with this SQLSTATE (NULL: any) in the answer, or the answer's length. */
static size_t find_error(const struct link *l, const char *sqlstate)
{
    size_t at = 0;
    for (; at < l->got.n; at += be32(l->got.p + at + 1) + 1) {
        const uint8_t *m = l->got.p + at;
        struct slice code;
        if (m[0] == 'E' && decode_error_field(m + FRAME_HEADER, be32(m + 1) - 4, 'C', &code) &&
            (!sqlstate || slice_eq(code, sqlstate)))
            break;
    }
    return at;
}

static bool has_error(const struct link *l, const char *sqlstate)
{
    return find_error(l, sqlstate) < l->got.n;
}

/* Removes the position in the text from the error of a lock_timeout. */
static void drop_position(struct link *l)
{
    const size_t at = find_error(l, "55P03");
    if (at == l->got.n)
        return;
    uint8_t *m = l->got.p + at;
    struct slice position;
    if (!decode_error_field(m + FRAME_HEADER, be32(m + 1) - 4, 'P', &position))
        return;
    /* A field is its letter, its value and a zero byte. */
    const size_t from = (size_t)((const uint8_t *)position.p - l->got.p) - 1, n = position.n + 2;
    memmove(l->got.p + from, l->got.p + from + n, l->got.n - from - n);
    l->got.n -= n;
    put_be32(m + 1, be32(m + 1) - (uint32_t)n);
}

/* Returns true if the request failed through the port in a way that the fault allows (concurrent.h). The twin must not get it then. */
static bool absorb_failure(struct run *r, struct session *s)
{
    struct workload_session *state = &s->state;
    if (r->fault == FAULT_NONE || state->kind == REQUEST_READ ||
        (state->kind == REQUEST_WRITE && r->fault != FAULT_PRIMARY))
        return false;
    const struct link *l = &s->links[PROXIED];
    const bool unknown = has_error(l, "08007") && l->tx == 'I' &&
                         (state->kind == REQUEST_SET || r->fault == FAULT_PRIMARY);
    if (!unknown && !has_error(l, "40001"))
        return false;
    for (enum side side = 0; side < SIDE_NR; side++)
        if (s->links[side].tx != 'I')
            link_value(&s->links[side], "ROLLBACK");
    if (state->kind == REQUEST_SET)
        state->group = state->group_before;
    else if (unknown)
        state->owner = ++r->n_owners;
    state->unnamed = SHAPE_UNKNOWN;
    r->n_failed++;
    return true;
}

static void compare_answers(struct run *r, struct session *s)
{
    const struct request *q = last_request(s);
    struct link *d = &s->links[DIRECT], *p = &s->links[PROXIED];
    /* A statement that was prepared earlier has a position only on a backend that must analyse it again (README). */
    if (q->step.bytes.p[0] == 'B') {
        drop_position(d);
        drop_position(p);
    }
    struct buf direct = d->got, proxied = p->got;
    const size_t cancel = find_error(p, "57014");
    if (parts[q->part].cancels && !parts[q->part].outlasts && cancel < proxied.n) {
        /* The cancel has won the race: a beginning of the twin's answer must stand before the error, and only ReadyForQuery behind. */
        if (p->got.p[cancel + be32(p->got.p + cancel + 1) + 1] != 'Z' || p->tx != 'I')
            report_difference(r, s, "the answer goes on behind a cancel");
        proxied.n = cancel;
        direct.n = 0;
        while (direct.n < cancel && direct.n < d->got.n)
            direct.n += be32(direct.p + direct.n + 1) + 1;
    }
    char text[TESTER_WHAT];
    const char *what = compare_messages(&r->oids, &direct, &proxied, text, sizeof(text));
    if (what)
        report_difference(r, s, what);
    /* The error of a cancel or a time-out may have come before or after the Parse. */
    if (parts[q->part].cancels || q->part == PART_BLOCK)
        s->state.unnamed = SHAPE_UNKNOWN;
    r->n_statements += q->step.n_statements;
    r->n_errors += has_error(d, NULL);
    r->n_cancelled += parts[q->part].cancels && cancel < p->got.n;
    s->part = PART_PLAIN;
}

/* -- rounds --------------------------------------------------------------------------------------------------------- */

static void shuffle(struct run *r, struct session **list, int n)
{
    for (int i = n - 1; i > 0; i--) {
        const unsigned k = prng_below(&r->workload.prng, (unsigned)i + 1);
        struct session *s = list[i];
        list[i] = list[k];
        list[k] = s;
    }
}

/* Each session plays its part. Afterwards its part is PART_PLAIN, or PART_OUTSTANDING until collect(). */
static void play_round(struct run *r, bool may_begin)
{
    struct session *senders[CONCURRENT_SESSIONS_MAX], *awaited[CONCURRENT_SESSIONS_MAX] = {0};
    int n_senders = 0, n_awaited = 0, transactions = 0;
    r->workload.round++;
    for (int i = 0; i < r->o.n_sessions; i++) {
        transactions += r->sessions[i].links[DIRECT].tx != 'I';
        if (r->sessions[i].part != PART_OUTSTANDING)
            senders[n_senders++] = &r->sessions[i];
    }
    shuffle(r, senders, n_senders);
    for (int i = 0; i < n_senders; i++) {
        struct session *s = senders[i];
        r->workload.may_begin = may_begin && transactions < TRANSACTIONS_MAX;
        make_request(r, s);
        transactions += s->links[DIRECT].tx == 'I' && s->state.kind == REQUEST_IN_TRANSACTION;
        if (!parts[s->part].outlasts && s->part != PART_LEAVE)
            awaited[n_awaited++] = s;
    }

    /* The twin is idle meanwhile, because its load would make the reads too slow to be shared. */
    for (int i = 0; i < n_senders; i++)
        send_request(senders[i], PROXIED);
    for (int i = 0; i < n_senders; i++) {
        if (senders[i]->part == PART_LEAVE)
            link_close(&senders[i]->links[PROXIED], true);
        if (parts[senders[i]->part].cancels)
            link_cancel(&senders[i]->links[PROXIED], &r->targets[PROXIED]);
    }
    await_answers(r, awaited, n_awaited, PROXIED);

    n_awaited = 0;
    for (int i = 0; i < n_senders; i++) {
        struct session *s = senders[i];
        if (s->part == PART_LEAVE) {
            log_in(r, s);
        } else if (parts[s->part].outlasts) {
            send_request(s, DIRECT);
            s->part = PART_OUTSTANDING;
        } else if (absorb_failure(r, s)) {
            s->part = PART_PLAIN;
        } else {
            send_request(s, DIRECT);
            awaited[n_awaited++] = s;
        }
    }
    await_answers(r, awaited, n_awaited, DIRECT);
    for (int i = 0; i < n_awaited; i++)
        compare_answers(r, awaited[i]);
}

/* Waits for an outstanding answer, and compares it. */
static void collect(struct run *r, struct session *s)
{
    BUG_ON(s->part != PART_OUTSTANDING);
    for (enum side side = 0; side < SIDE_NR; side++)
        await_answers(r, &s, 1, side);
    compare_answers(r, s);
}

/* PostgreSQL ignores a cancel that comes before the statement runs, so it is sent until the answer is there. */
static void cancel_blocked(struct run *r, struct session *s)
{
    for (enum side side = 0; side < SIDE_NR; side++)
        for (int i = 0; receive(r, &s, 1, side, i ? CANCEL_AGAIN_MS : 0); i++) {
            if (i > ANSWER_MS / CANCEL_AGAIN_MS)
                report_difference(r, s, "a cancel has no effect");
            link_cancel(&s->links[side], &r->targets[side]);
        }
}

/* -- periods -------------------------------------------------------------------------------------------------------- */

/* Plain rounds, and one more that ends all transactions. */
static void play_plain_rounds(struct run *r)
{
    for (unsigned i = 0; i < r->o.period; i++) {
        struct session *s = &r->sessions[prng_below(&r->workload.prng, (unsigned)r->o.n_sessions)];
        if (prng_once(&r->workload.prng, 10) && r->fault == FAULT_NONE)
            s->part = PART_LEAVE;
        play_round(r, true);
    }
    for (int i = 0; i < r->o.n_sessions; i++)
        if (r->sessions[i].links[DIRECT].tx != 'I')
            r->sessions[i].part = PART_COMMIT;
    play_round(r, false);
}

static void play_rare_values(struct run *r)
{
    static const enum part list[] = {PART_FLOOD,       PART_RARE,   PART_RARE,   PART_RARE,
                                     PART_RARE_CANCEL, PART_CANCEL, PART_CANCEL, PART_LEAVE};
    for (size_t i = 0; i < ARRAY_LEN(list); i++)
        r->order[i]->part = list[i];
    play_round(r, false);
    /* The others must be served while one client does not read. */
    play_round(r, false);
    collect(r, r->order[0]);
}

/* How the wait of a session for a locked table ends. */
enum ending {
    ENDING_PROCEEDS = 0,
    ENDING_CANCEL,
    ENDING_LOCK_TIMEOUT,
    ENDING_STATEMENT_TIMEOUT,
    ENDING_LEAVES,
    /* The session does not wait. It has the settings of those that hit lock_timeout, so it can share their connection. */
    ENDING_BYSTANDER,
    ENDING_NR
};

/* The parts before, during and after the lock. */
static const struct {
    enum part before, during, after;
} endings[ENDING_NR] = {
    [ENDING_PROCEEDS] = {PART_PLAIN, PART_BLOCK, PART_PLAIN},
    [ENDING_CANCEL] = {PART_PLAIN, PART_BLOCK_CANCEL, PART_PLAIN},
    [ENDING_LOCK_TIMEOUT] = {PART_JOIN_LOCK_TIMEOUT, PART_BLOCK, PART_JOIN_DEFAULT},
    /* On a busy machine even the RESET could time out, so this session ends. */
    [ENDING_STATEMENT_TIMEOUT] = {PART_JOIN_STATEMENT_TIMEOUT, PART_BLOCK, PART_LEAVE},
    [ENDING_LEAVES] = {PART_PLAIN, PART_LEAVE, PART_PLAIN},
    [ENDING_BYSTANDER] = {PART_JOIN_LOCK_TIMEOUT, PART_BYSTANDER, PART_JOIN_DEFAULT},
};

static void play_lock(struct run *r)
{
    static const enum ending cast[] = {
        ENDING_PROCEEDS,     ENDING_PROCEEDS,     ENDING_CANCEL,    ENDING_CANCEL,
        ENDING_LOCK_TIMEOUT, ENDING_LOCK_TIMEOUT, ENDING_LEAVES,    ENDING_STATEMENT_TIMEOUT,
        ENDING_BYSTANDER,    ENDING_BYSTANDER,    ENDING_BYSTANDER, ENDING_BYSTANDER};
    static_assert(ARRAY_LEN(cast) <= CONCURRENT_SESSIONS_MIN, "a session for each");
    for (size_t i = 0; i < ARRAY_LEN(cast); i++)
        r->order[i]->part = endings[cast[i]].before;
    play_round(r, false);

    char sql[64];
    const int shape = r->workload.locked = workload_favourite(&r->workload);
    snprintf(sql, sizeof(sql), "BEGIN; LOCK public.t%d, other.t%d", shape, shape);
    run_on_both_sides(r, sql);
    await_replay(r);
    /* All other sessions must get their answers while the lock is held: in the round in which some block, and in the next. */
    for (size_t i = 0; i < ARRAY_LEN(cast); i++) {
        r->order[i]->part = endings[cast[i]].during;
        r->n_blocked += cast[i] != ENDING_BYSTANDER;
    }
    play_round(r, false);
    for (size_t i = 0; i < ARRAY_LEN(cast); i++)
        if (cast[i] == ENDING_BYSTANDER)
            r->order[i]->part = PART_BYSTANDER;
    play_round(r, false);
    for (size_t i = 0; i < ARRAY_LEN(cast); i++) {
        if (cast[i] == ENDING_CANCEL)
            cancel_blocked(r, r->order[i]);
        if (r->order[i]->part == PART_OUTSTANDING && cast[i] != ENDING_PROCEEDS)
            collect(r, r->order[i]);
    }

    run_on_both_sides(r, "COMMIT");
    await_replay(r);
    r->workload.locked = SHAPE_NONE;
    for (size_t i = 0; i < ARRAY_LEN(cast); i++) {
        if (cast[i] == ENDING_PROCEEDS)
            collect(r, r->order[i]);
        r->order[i]->part = endings[cast[i]].after;
    }
    play_round(r, false);
}

static void play_period(struct run *r, void (*trouble)(struct run *))
{
    r->workload.period++;
    play_plain_rounds(r);
    shuffle(r, r->order, r->o.n_sessions);
    trouble(r);
}

static char await_caller(void)
{
    char byte;
    if (read(STDIN_FILENO, &byte, 1) != 1)
        give_up("the caller has not answered");
    return byte;
}

static bool caller_wants_lock(void)
{
    printf("another lock?\n");
    return await_caller() == 'y';
}

static void play_fault(struct run *r, enum fault fault)
{
    r->fault = fault;
    /* A pipeline that was answered in part cannot run again on another node. */
    r->workload.may_pipeline = false;
    printf("kill %s\n", fault == FAULT_PRIMARY ? "the primary" : "a replica");
    /* The rounds go on until the node is dead, so that it dies under load however slow the caller is. */
    while (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) == 0)
        play_round(r, true);
    await_caller();
    play_plain_rounds(r);
    await_caller();
    find_nodes(r);
    r->workload.may_pipeline = true;
    r->fault = FAULT_NONE;
}

static void start_run(struct run *r)
{
    r->targets[PROXIED] = (struct target){
        .host = "127.0.0.1", .port = r->world.port, .database = "app", .password = "app-secret"};
    r->targets[DIRECT] =
        (struct target){.host = r->world.twin_host, .port = r->world.twin, .database = "app"};
    r->workload = (struct workload){
        .prng = prng_of(r->o.seed, 0), .locked = SHAPE_NONE, .may_pipeline = true};
    r->workload.period = prng_below(&r->workload.prng, 1000);
    for (int i = 0; i < NODES; i++)
        link_init(&r->nodes[i]);
    for (enum side side = 0; side < SIDE_NR; side++) {
        link_init(&r->lockers[side]);
        for (int i = 0; i < r->o.n_sessions; i++)
            link_init(&r->sessions[i].links[side]);
    }
    find_nodes(r);
    if (!open_superuser(&r->lockers[DIRECT], r->world.twin_host, r->world.twin))
        give_up("no connection to the twin");

    struct buf sql = {0};
    workload_schema(&sql);
    buf_u8(&sql, 0);
    run_on_both_sides(r, (char *)sql.p);
    buf_free(&sql);
    await_replay(r);
    for (int i = 0; i < r->o.n_sessions; i++) {
        r->order[i] = &r->sessions[i];
        log_in(r, &r->sessions[i]);
    }
    await_catalog(r);
}

void concurrent_run(const struct tester_options *world, const struct concurrent_options *o)
{
    static struct run run;
    struct run *r = &run;
    BUG_ON(o->n_sessions < CONCURRENT_SESSIONS_MIN || o->n_sessions > CONCURRENT_SESSIONS_MAX);
    r->o = *o;
    r->world = *world;
    start_run(r);

    /* A replica is killed after one third of the statements, the primary after two. At least one period follows each. */
    const time_t began = time(NULL);
    enum fault done = FAULT_NONE;
    while (r->n_statements < o->statements || done != FAULT_PRIMARY) {
        if (done != FAULT_PRIMARY && r->n_statements >= o->statements * (done + 1) / 3)
            play_fault(r, ++done);
        play_period(r, r->workload.period % 3 == 2 ? play_lock : play_rare_values);
    }
    while (caller_wants_lock())
        play_period(r, play_lock);
    printf("%" PRIu64 " statements in %u rounds, %" PRIu64 " reads, seed %" PRIu64
           ", %ld s, %" PRIu64 " errors, %" PRIu64 " blocked, %" PRIu64 " cancelled, %" PRIu64
           " failed with a node: 0 differences\n",
           r->n_statements, r->workload.round, r->workload.n_reads, o->seed,
           (long)(time(NULL) - began), r->n_errors, r->n_blocked, r->n_cancelled, r->n_failed);
}
