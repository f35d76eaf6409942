/* The consistency checker's clients. Each has one register that only it writes, in several ways, and reads all of them;
 * everything is recorded with its times and judged at the end (history.h).
 *
 *   consistency --conninfo C --clients N --reads TOTAL --writes PERCENT --allow-ms N [--session SQL] [--seconds MAX]
 *
 * Expects table reg (k int, v bigint) with an index on (k, v), functions bump(int, bigint), here() and procedure
 * bump_proc(int, bigint). It ends when TOTAL reads are done, with --held 1 not before SIGUSR1. A client whose connection ends connects again as a new session. Prints key=value lines.
 *
 * With --registers FILE there is a client for each line of the file (registers.h).
 * With --replica-reads N it ends only when nodes other than --primary PORT have served N reads since SIGUSR1.
 * With --until-stale 1 it ends at the first stale read. --list-wrong 1 prints a line for each
 * rule that a read breaks. */
#include <errno.h>
#include <libpq-fe.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "replication/base/prng.h"
#include "history.h"
#include "registers.h"

enum { CLIENTS_MAX = 256, PORTS_MAX = 16, SQL_MAX = 512 };

/* A run lasts for so many reads of each awaited register on replicas. If that is reindexed or
 * reloaded, it also lasts for so many reports across its writes. */
enum { AWAITED_READS = 10, AWAITED_REPORTS = 3 };

struct options {
    const char *conninfo, *session;
    unsigned clients, writes; /* writes: percent */
    unsigned long long reads, replica_reads;
    unsigned primary;
    int64_t allow;
    unsigned seconds;
    unsigned pause_us; /* between two statements, at most */
    bool show_stale, list_wrong, until_stale;
};

struct client {
    pthread_t thread;
    unsigned id;
    uint32_t sessions;
    PGconn *conn, *subscriber;
    struct prng prng;
    uint64_t value;
    /* These four are about the client's register. */
    _Atomic uint64_t begun, confirmed, reads_on_replicas, reports_across;
    unsigned next_write;
    int64_t began; /* Its last BEGIN was sent then. */
    bool prepared[CLIENTS_MAX][REGISTER_FORMS_MAX];
    uint64_t aborted; /* These reads got 40001 inside of a transaction. */
    struct history history;
    uint64_t errors, unknown, connects, waited; /* waited: nanoseconds of all reads */
};

static struct options opt = {.clients = 16, .writes = 5, .reads = 100000, .seconds = 600};
static struct own_register registers[CLIENTS_MAX];
static unsigned n_registers;
static struct client clients[CLIENTS_MAX];
static _Atomic unsigned long long n_reads, n_replica_reads; /* relaxed: all clients together */
static _Atomic bool stop;
static volatile sig_atomic_t held;
static int64_t deadline;

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static bool run(struct client *c, const char *sql)
{
    PGresult *r = PQexec(c->conn, sql);
    const ExecStatusType s = PQresultStatus(r);
    PQclear(r);
    return s == PGRES_COMMAND_OK || s == PGRES_TUPLES_OK;
}

static const char SHARED_READ[] = "SELECT coalesce(max(v), 0), here() FROM reg WHERE k = $1";

static bool prepare_read(struct client *c)
{
    PGresult *r = PQprepare(c->conn, "r", SHARED_READ, 1, (const Oid[]){23});
    const bool ok = PQresultStatus(r) == PGRES_COMMAND_OK;
    PQclear(r);
    return ok;
}

static bool connect_client(struct client *c)
{
    while (!atomic_load(&stop) && now_ns() < deadline) {
        if (c->conn) {
            fprintf(stderr, "client %u, session %u ended: %s", c->id, c->sessions,
                    PQerrorMessage(c->conn));
            PQfinish(c->conn);
        }
        c->conn = PQconnectdb(registers[c->id].conninfo ? registers[c->id].conninfo : opt.conninfo);
        memset(c->prepared, 0, sizeof(c->prepared));
        c->sessions++;
        c->connects++;
        if (PQstatus(c->conn) == CONNECTION_OK && (!opt.session || run(c, opt.session)) &&
            (n_registers || prepare_read(c)))
            return true;
        usleep(20000);
    }
    return false;
}

static void note(struct client *c, const struct op *op)
{
    if (!history_add(&c->history, op)) {
        fprintf(stderr, "no memory\n");
        exit(2);
    }
}

static bool lost(struct client *c)
{
    return PQstatus(c->conn) != CONNECTION_OK;
}

static PGresult *read_shared_table(struct client *c, struct op *op)
{
    char k[16];
    op->reg = prng_below(&c->prng, 4) == 0 ? c->id : prng_below(&c->prng, opt.clients);
    snprintf(k, sizeof(k), "%u", op->reg);
    const char *values[] = {k};
    return prng_below(&c->prng, 8)
               ? PQexecPrepared(c->conn, "r", 1, values, NULL, NULL, 0)
               : PQexecParams(c->conn, SHARED_READ, 1, (const Oid[]){23}, values, NULL, NULL, 0);
}

static PGresult *read_prepared(struct client *c, unsigned reg, unsigned form)
{
    char name[32];
    snprintf(name, sizeof(name), "r%u_%u", reg, form);
    if (!c->prepared[reg][form]) {
        PGresult *r = PQprepare(c->conn, name, registers[reg].reads.sql[form], 0, NULL);
        if (PQresultStatus(r) != PGRES_COMMAND_OK)
            return r;
        PQclear(r);
        c->prepared[reg][form] = true;
    }
    return PQexecPrepared(c->conn, name, 0, NULL, NULL, NULL, 0);
}

static PGresult *read_register(struct client *c, unsigned reg)
{
    const unsigned form = prng_below(&c->prng, registers[reg].reads.n);
    const char *sql = registers[reg].reads.sql[form];
    if (registers[c->id].varied && prng_below(&c->prng, 4))
        return read_prepared(c, reg, form);
    return prng_below(&c->prng, 2) ? PQexec(c->conn, sql)
                                   : PQexecParams(c->conn, sql, 0, NULL, NULL, NULL, NULL, 0);
}

static bool is_rebuilt(unsigned reg)
{
    return registers[reg].reindexed || registers[reg].reloaded;
}

static bool has_read_enough(void)
{
    if (held || atomic_load(&n_reads) <= opt.reads ||
        atomic_load(&n_replica_reads) < opt.replica_reads)
        return false;
    for (unsigned reg = 0; reg < n_registers; reg++)
        if (registers[reg].awaited &&
            (atomic_load(&clients[reg].reads_on_replicas) < AWAITED_READS ||
             (is_rebuilt(reg) && atomic_load(&clients[reg].reports_across) < AWAITED_REPORTS)))
            return false;
    return true;
}

/* Runs the read that the caller has begun to describe, and returns it as it was recorded. A read of
 * a snapshot comes with the `from` of that snapshot. */
static struct op run_read(struct client *c, struct op op)
{
    const uint64_t confirmed = n_registers ? atomic_load(&clients[op.reg].confirmed) : 0;
    const int64_t sent = now_ns();
    op.kind = OP_READ;
    op.session = c->sessions;
    if (registers[op.reg].timed && PQtransactionStatus(c->conn) != PQTRANS_IDLE)
        op.from = c->began;
    else if (!op.from)
        op.from = sent;
    PGresult *r = n_registers ? read_register(c, op.reg) : read_shared_table(c, &op);
    const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);
    op.to = now_ns();
    if (PQresultStatus(r) == PGRES_TUPLES_OK && PQntuples(r) == 1) {
        op.outcome = OP_OK;
        op.value = strtoull(PQgetvalue(r, 0, 0), NULL, 10);
        op.port = (uint16_t)strtoul(PQgetvalue(r, 0, 1), NULL, 10);
        note(c, &op);
        c->waited += (uint64_t)(op.to - sent);
        if (op.port != opt.primary)
            atomic_fetch_add(&clients[op.reg].reads_on_replicas, 1);
        if (!held && op.port != opt.primary)
            atomic_fetch_add(&n_replica_reads, 1);
        if (opt.until_stale && op.from == sent && op.value < confirmed)
            atomic_store(&stop, true);
    } else if (PQtransactionStatus(c->conn) == PQTRANS_INERROR && state &&
               !strcmp(state, "40001")) {
        op.outcome = OP_FAILED;
        note(c, &op);
        if (c->aborted++ == 0)
            fprintf(stderr, "aborted: %s", PQresultErrorMessage(r));
    } else {
        if (c->errors++ == 0)
            fprintf(stderr, "read: %s", PQresultErrorMessage(r));
    }
    PQclear(r);
    atomic_fetch_add_explicit(&n_reads, 1, memory_order_relaxed);
    if (has_read_enough())
        atomic_store(&stop, true);
    return op;
}

/* Returns whether a transaction may go on after this read. */
static bool read_one(struct client *c)
{
    struct op op = {0};
    if (n_registers)
        op.reg = (c->id + 1 + prng_below(&c->prng, n_registers - !registers[c->id].varied)) %
                 n_registers;
    op = run_read(c, op);
    return op.outcome == OP_OK && !registers[op.reg].ddl;
}

static bool begin(struct client *c, const char *sql)
{
    c->began = now_ns();
    return run(c, sql);
}

/* At READ COMMITTED each statement must be as fresh as one outside of a transaction. */
static void read_in_transaction(struct client *c)
{
    bool goes_on = begin(c, prng_below(&c->prng, 2) ? "BEGIN READ ONLY" : "BEGIN");
    for (int i = 0; i < 3 && goes_on; i++)
        goes_on = read_one(c);
    (void)run(c, "COMMIT");
}

static bool is_plain(unsigned reg)
{
    return !registers[reg].ddl;
}

static unsigned draw_register(struct client *c, bool (*fits)(unsigned reg))
{
    unsigned fitting[CLIENTS_MAX], n = 0;
    for (unsigned reg = 0; reg < n_registers; reg++)
        if (fits(reg))
            fitting[n++] = reg;
    if (n == 0)
        abort();
    return fitting[prng_below(&c->prng, n)];
}

/* Pauses until the register's next write is confirmed, but not for long, because that write may wait
 * for the caller's transaction. Returns whether the write has begun. */
static bool pause_for_a_write(struct client *c, unsigned reg)
{
    const uint64_t before = atomic_load(&clients[reg].begun);
    const int64_t end = now_ns() + (int64_t)prng_below(&c->prng, 1500) * 1000000;
    while (atomic_load(&clients[reg].confirmed) <= before && now_ns() < end)
        usleep(2000);
    usleep(prng_below(&c->prng, 50000));
    return atomic_load(&clients[reg].begun) > before;
}

/* Runs a READ ONLY transaction that reads a register after DDL has rebuilt its table or index. Beside
 * an index it has an older snapshot, and beside TRUNCATE it has read the table before. Only that last
 * read may get 40001. */
static void run_report(struct client *c)
{
    const unsigned reg = draw_register(c, is_rebuilt);
    const bool repeatable = registers[reg].reindexed;
    usleep(prng_below(&c->prng, 100000));
    (void)begin(c,
                repeatable ? "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY" : "BEGIN READ ONLY");
    const struct op first =
        run_read(c, (struct op){.reg = repeatable ? draw_register(c, is_plain) : reg});
    const bool across =
        first.outcome == OP_OK && first.port != opt.primary && pause_for_a_write(c, reg);
    const int64_t from = repeatable ? first.from : 0;
    if (first.outcome == OP_OK &&
        run_read(c, (struct op){.reg = draw_register(c, is_plain), .from = from}).outcome ==
            OP_OK) {
        (void)run_read(
            c, (struct op){
                   .reg = reg, .from = from, .may_abort_since = first.from, .locked = !repeatable});
        atomic_fetch_add(&clients[reg].reports_across, across);
    }
    (void)run(c, "COMMIT");
}

enum { WAYS = 7 };

/* Every way to write that a session has. */
static void write_sql(struct client *c, unsigned way, char *sql)
{
    static const char *const forms[WAYS] = {
        "INSERT INTO reg VALUES (%u, %llu)",
        "SELECT bump(%u, %llu)",
        "CALL bump_proc(%u, %llu)",
        "BEGIN; SELECT 1; INSERT INTO reg VALUES (%u, %llu); COMMIT",
        "WITH w AS (INSERT INTO reg VALUES (%u, %llu) RETURNING v) SELECT v FROM w",
        "DO $$ BEGIN PERFORM bump(%u, %llu); END $$",
        "COPY reg FROM STDIN /* %u %llu */",
    };
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    snprintf(sql, SQL_MAX, forms[way], c->id, (unsigned long long)c->value);
#pragma GCC diagnostic pop
}

static void write_own_register(const struct client *c, char *sql)
{
    const struct register_forms *writes = &registers[c->id].writes;
    const char *form = writes->sql[c->next_write % writes->n], *at = strchr(form, '@');
    if (at)
        snprintf(sql, SQL_MAX, "%.*s%llu%s", (int)(at - form), form, (unsigned long long)c->value,
                 at + 1);
    else
        snprintf(sql, SQL_MAX, "%s", form);
}

static bool send_write(struct client *c, const char *sql)
{
    char value[24];
    snprintf(value, sizeof(value), "%llu", (unsigned long long)c->value);
    if (strstr(sql, "$1"))
        return PQsendQueryParams(c->conn, sql, 1, NULL, (const char *[]){value}, NULL, NULL, 0);
    return PQsendQuery(c->conn, sql);
}

static bool copy_row(struct client *c)
{
    char row[64];
    const int n = snprintf(row, sizeof(row), "%u\t%llu\n", c->id, (unsigned long long)c->value);
    return PQputCopyData(c->conn, row, n) == 1 && PQputCopyEnd(c->conn, NULL) == 1;
}

/* The last result of the statement that failed, or of the last one. */
static uint8_t outcome_of(struct client *c, const char *sql)
{
    uint8_t outcome = OP_OK;
    PGresult *r;
    if (!send_write(c, sql))
        return OP_UNKNOWN;
    while ((r = PQgetResult(c->conn)) != NULL) {
        const ExecStatusType s = PQresultStatus(r);
        const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);
        if (s == PGRES_COPY_IN && !copy_row(c))
            outcome = OP_UNKNOWN;
        if (s == PGRES_FATAL_ERROR) {
            /* These say for certain that nothing was done; of all else nobody knows. */
            const bool sure = state && (!strcmp(state, "40001") || !strcmp(state, "57P03") ||
                                        !strcmp(state, "53300"));
            outcome = sure && outcome == OP_OK ? OP_FAILED : OP_UNKNOWN;
            if (outcome == OP_UNKNOWN && c->unknown == 0)
                fprintf(stderr, "write: %s: %s", sql, PQresultErrorMessage(r));
        }
        PQclear(r);
    }
    return lost(c) && outcome == OP_OK ? OP_UNKNOWN : outcome;
}

/* Sends the requests of a write one after the other. Overwrites their separators. */
static uint8_t outcome_of_all(struct client *c, char *sql)
{
    for (bool is_first = true;; is_first = false) {
        char *end = strstr(sql, ";;");
        if (end)
            *end = 0;
        const uint8_t outcome = outcome_of(c, sql);
        if (outcome != OP_OK)
            return is_first ? outcome : OP_UNKNOWN;
        if (!end)
            return OP_OK;
        sql = end + 2;
    }
}

/* Returns whether the subscriber shows the client's last write before the run ends. */
static bool await_subscriber(struct client *c)
{
    const struct own_register *reg = &registers[c->id];
    if (!c->subscriber)
        c->subscriber = PQconnectdb(reg->subscriber);
    while (!atomic_load(&stop) && now_ns() < deadline) {
        PGresult *r = PQexec(c->subscriber, reg->reads.sql[0]);
        const bool shown = PQntuples(r) == 1 && strtoull(PQgetvalue(r, 0, 0), NULL, 10) >= c->value;
        PQclear(r);
        if (shown)
            return true;
        usleep(300);
    }
    return false;
}

static void write_one(struct client *c)
{
    char sql[SQL_MAX];
    struct op op = {.kind = OP_WRITE, .session = c->sessions, .reg = c->id, .value = ++c->value};
    if (n_registers)
        write_own_register(c, sql);
    else
        write_sql(c, prng_below(&c->prng, WAYS), sql);
    op.from = now_ns();
    atomic_store(&c->begun, op.value);
    op.outcome = outcome_of_all(c, sql);
    if (op.outcome == OP_OK && registers[c->id].subscriber && !await_subscriber(c))
        op.outcome = OP_UNKNOWN;
    op.to = now_ns();
    if (op.outcome == OP_UNKNOWN)
        c->unknown++;
    if (op.outcome == OP_OK)
        atomic_store(&c->confirmed, op.value);
    c->next_write = op.outcome == OP_OK ? c->next_write + 1 : 0;
    note(c, &op);
    if (!lost(c) && PQtransactionStatus(c->conn) != PQTRANS_IDLE)
        (void)run(c, "ROLLBACK");
}

static void *client_main(void *arg)
{
    struct client *c = arg;
    if (!connect_client(c))
        return NULL;
    while (!atomic_load_explicit(&stop, memory_order_relaxed) && now_ns() < deadline) {
        if (prng_below(&c->prng, 1000) <
            (n_registers ? registers[c->id].writes_permille : 10 * opt.writes))
            write_one(c);
        else if (registers[c->id].direct)
            usleep(1000);
        else if (registers[c->id].reporter)
            run_report(c);
        else if (registers[c->id].varied && prng_below(&c->prng, 32) == 0)
            read_in_transaction(c);
        else
            (void)read_one(c);
        if (lost(c) && !connect_client(c))
            break;
        if (opt.pause_us)
            usleep(prng_below(&c->prng, opt.pause_us));
    }
    PQfinish(c->conn);
    PQfinish(c->subscriber);
    return NULL;
}

static void print_ports(void)
{
    uint16_t ports[PORTS_MAX] = {0};
    uint64_t counts[PORTS_MAX] = {0};
    for (unsigned i = 0; i < opt.clients; i++)
        for (size_t j = 0; j < clients[i].history.n; j++) {
            const struct op *op = &clients[i].history.ops[j];
            int p = 0;
            if (op->kind != OP_READ || op->outcome != OP_OK)
                continue;
            while (p < PORTS_MAX - 1 && ports[p] && ports[p] != op->port)
                p++;
            ports[p] = op->port;
            counts[p]++;
        }
    for (int p = 0; p < PORTS_MAX && ports[p]; p++)
        printf("reads_on_%u=%llu\n", ports[p], (unsigned long long)counts[p]);
}

static int by_size(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return x < y ? -1 : x > y;
}

static void print_latency(void)
{
    size_t n = 0, max = 0;
    for (unsigned i = 0; i < opt.clients; i++)
        max += clients[i].history.n;
    int64_t *all = malloc((max + 1) * sizeof(*all));
    if (!all)
        return;
    for (unsigned i = 0; i < opt.clients; i++)
        for (size_t j = 0; j < clients[i].history.n; j++) {
            const struct op *op = &clients[i].history.ops[j];
            if (op->kind == OP_READ && op->outcome == OP_OK)
                all[n++] = op->to - op->from;
        }
    qsort(all, n, sizeof(*all), by_size);
    static const int parts[] = {50, 90, 95, 99};
    for (size_t i = 0; n && i < sizeof(parts) / sizeof(parts[0]); i++)
        printf("read_p%d_us=%lld\n", parts[i], (long long)(all[n * (size_t)parts[i] / 100] / 1000));
    free(all);
}

static void print_wrong(size_t client, const struct op *op, unsigned broken)
{
    static const char *const RULES[] = {"own",    "back",      "stale",  "alien",
                                        "across", "overtaken", "aborted"};
    for (size_t i = 0; i < sizeof(RULES) / sizeof(RULES[0]); i++)
        if (broken & (1U << i))
            printf("wrong %s %zu %u %u %llu %lld %lld\n", RULES[i], client, op->reg, op->port,
                   (unsigned long long)op->value, (long long)(op->from / 1000),
                   (long long)(op->to / 1000));
}

static void print_registers(void)
{
    for (unsigned reg = 0; reg < n_registers; reg++)
        printf("register %u %llu %llu %llu\n", reg,
               (unsigned long long)atomic_load(&clients[reg].confirmed),
               (unsigned long long)atomic_load(&clients[reg].reads_on_replicas),
               (unsigned long long)atomic_load(&clients[reg].reports_across));
}

static void report(int64_t started)
{
    struct history all[CLIENTS_MAX];
    uint64_t errors = 0, unknown = 0, connects = 0, waited = 0, aborted = 0;
    for (unsigned i = 0; i < opt.clients; i++) {
        all[i] = clients[i].history;
        errors += clients[i].errors;
        unknown += clients[i].unknown;
        connects += clients[i].connects;
        aborted += clients[i].aborted;
        waited += clients[i].waited;
    }
    const struct verdict v =
        history_check(all, opt.clients, opt.allow,
                      CHECK_OWN | CHECK_BACK | CHECK_ACROSS | (opt.show_stale ? CHECK_STALE : 0));
    printf(
        "reads=%llu\nwrites=%llu\nown=%llu\nback=%llu\nstale=%llu\nalien=%llu\nstalest_us=%lld\n",
        (unsigned long long)v.reads, (unsigned long long)v.writes, (unsigned long long)v.own,
        (unsigned long long)v.back, (unsigned long long)v.stale, (unsigned long long)v.alien,
        (long long)(v.stalest / 1000));
    printf(
        "read_errors=%llu\nwrites_unknown=%llu\nconnects=%llu\nread_mean_us=%.0f\nseconds=%.1f\n",
        (unsigned long long)errors, (unsigned long long)unknown, (unsigned long long)connects,
        v.reads ? (double)waited / (double)v.reads / 1000 : 0.0,
        (double)(now_ns() - started) / 1e9);
    printf("across=%llu\nreads_aborted=%llu\nreplica_reads=%llu\n", (unsigned long long)v.across,
           (unsigned long long)aborted, atomic_load(&n_replica_reads));
    if (opt.list_wrong)
        history_list_wrong(all, opt.clients, print_wrong);
    print_registers();
    print_ports();
    print_latency();
    for (int i = 0; i < v.n_examples; i++)
        fprintf(stderr, "example: session %u register %u value %llu on port %u at %.6f s\n",
                v.examples[i].session, v.examples[i].reg, (unsigned long long)v.examples[i].value,
                v.examples[i].port, (double)(v.examples[i].from - started) / 1e9);
}

static bool load_registers(const char *path)
{
    opt.clients = n_registers = registers_load(path, registers, CLIENTS_MAX);
    return n_registers >= 2;
}

static bool set_option(const char *name, const char *value)
{
    const unsigned long long n = strtoull(value, NULL, 10);
    if (!strcmp(name, "--registers"))
        return load_registers(value);
    if (!strcmp(name, "--conninfo"))
        opt.conninfo = value;
    else if (!strcmp(name, "--session"))
        opt.session = value;
    else if (!strcmp(name, "--clients"))
        opt.clients = (unsigned)n;
    else if (!strcmp(name, "--reads"))
        opt.reads = n;
    else if (!strcmp(name, "--writes"))
        opt.writes = (unsigned)n;
    else if (!strcmp(name, "--allow-ms"))
        opt.allow = (int64_t)n * 1000000;
    else if (!strcmp(name, "--seconds"))
        opt.seconds = (unsigned)n;
    else if (!strcmp(name, "--show-stale"))
        opt.show_stale = n != 0;
    else if (!strcmp(name, "--list-wrong"))
        opt.list_wrong = n != 0;
    else if (!strcmp(name, "--until-stale"))
        opt.until_stale = n != 0;
    else if (!strcmp(name, "--primary"))
        opt.primary = (unsigned)n;
    else if (!strcmp(name, "--replica-reads"))
        opt.replica_reads = n;
    else if (!strcmp(name, "--held"))
        held = n != 0;
    else if (!strcmp(name, "--pause-us"))
        opt.pause_us = (unsigned)n;
    else
        return false;
    return true;
}

static void on_signal(int sig)
{
    (void)sig;
    held = 0;
}

int main(int argc, char **argv)
{
    signal(SIGUSR1, on_signal);
    for (int i = 1; i < argc; i += 2) {
        if (i + 1 >= argc || !set_option(argv[i], argv[i + 1])) {
            fprintf(stderr, "%s is not understood\n", argv[i]);
            return 2;
        }
    }
    if (!opt.conninfo || opt.clients < 1 || opt.clients > CLIENTS_MAX)
        return 2;
    const int64_t started = now_ns();
    deadline = started + (int64_t)opt.seconds * 1000000000;
    for (unsigned i = 0; i < opt.clients; i++) {
        clients[i].id = i;
        prng_init(&clients[i].prng, 1000 + i);
        if (pthread_create(&clients[i].thread, NULL, client_main, &clients[i]) != 0)
            return 2;
    }
    for (unsigned i = 0; i < opt.clients; i++)
        pthread_join(clients[i].thread, NULL);
    report(started);
    return 0;
}
