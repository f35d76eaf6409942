/* Clients of a chaos run: each thread is one connection that inserts rows with keys of its own and moves money between
 * accounts, in autocommit and in transactions, by every way of asking, and notes what it was told of each transaction.
 *
 *   chaos CLIENTS PACE_MS SEED FOLDER CONNINFO...
 *
 * Of several connection strings client N begins with the Nth, and goes on to the next one every few seconds: so there are always
 * clients at every tanist. Every second one then locks nothing that others wait for: what a tanist had locked when it was cut off from
 * the primary stays locked.
 *
 * FOLDER/client.N gets a line for each: seq kind outcome begun ended state lsn. outcome: c (told that it is committed), n (told
 * that it is not, or never asked to commit), u (08007, or the connection went while it committed: unknown). state: the
 * SQLSTATE, "lost" for a connection that went without one, "-". lsn: a position within the transaction, where it was
 * asked for. After SIGUSR1 no transaction begins until SIGUSR2. Ends on SIGTERM. */
#include <libpq-fe.h>

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { CLIENTS_MAX = 200, ACCOUNTS = 100, BALANCE = 1000, SQL_MAX = 500 };

enum kind {
    INSERT_QUERY = 0,
    INSERT_PARAMS,
    INSERT_PREPARED,
    TRANSFER_QUERY,
    TRANSFER_PARAMS,
    TRANSFER_CTE,
    TRANSFER_CTE_PARAMS,
    TRANSFER_ONE_QUERY,
    ROLLED_BACK,
    READ_SUM,
    KIND_NR
};

static const char *const kind_names[KIND_NR] = {
    "insert",       "insert-params",       "insert-prepared",    "transfer", "transfer-params",
    "transfer-cte", "transfer-cte-params", "transfer-one-query", "rollback", "sum"};
/* Out of 100. */
static const int weight[KIND_NR] = {12, 10, 12, 18, 12, 10, 8, 2, 4, 12};

struct chaos_client {
    int id;
    unsigned short rnd[3];
    PGconn *conn;
    double until; /* it logs in anew */
    int logins;
    bool prepared;
    FILE *log;
    long seq;
    char outcome; /* of the transaction under way */
    char state[8];
    char lsn[32];
};

static struct chaos_client clients[CLIENTS_MAX];
static char **conninfos;
static int n_conninfos;
static int pace_ms;
static atomic_bool stopped, paused;

static void on_term(int sig)
{
    (void)sig;
    atomic_store(&stopped, true);
}

static void on_pause_or_resume(int sig)
{
    atomic_store(&paused, sig == SIGUSR1);
}

static double now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void nap(int ms)
{
    const struct timespec t = {ms / 1000, ms % 1000 * 1000000L};
    nanosleep(&t, NULL);
}

static int draw(struct chaos_client *k, int n)
{
    return (int)(nrand48(k->rnd) % n);
}

/* A line that is no transaction; of the text its first one. */
static void remark(struct chaos_client *k, const char *what, const char *text)
{
    fprintf(k->log, "# %s: %.*s\n", what, (int)strcspn(text, "\n"), text);
}

/* What an answer that is no success says. commits: the request may have committed before the answer went. */
static void failed(struct chaos_client *k, const PGresult *r, bool commits)
{
    const bool lost = PQstatus(k->conn) == CONNECTION_BAD;
    const char *state = r ? PQresultErrorField(r, PG_DIAG_SQLSTATE) : NULL;
    k->outcome = commits && (lost || (state && strcmp(state, "08007") == 0)) ? 'u' : 'n';
    snprintf(k->state, sizeof(k->state), "%s", lost ? "lost" : state ? state : "none");
    if (!lost)
        return;
    char what[32];
    snprintf(what, sizeof(what), "lost with %s", state ? state : "nothing");
    remark(k, what, r ? PQresultErrorMessage(r) : PQerrorMessage(k->conn));
    PQfinish(k->conn);
    k->conn = NULL;
}

/* True if the answer is a success with the tag that is wanted. The last request of a transaction (or the only one)
 * decides about the outcome. */
static bool answered(struct chaos_client *k, PGresult *r, const char *tag, bool commits)
{
    const ExecStatusType st = PQresultStatus(r);
    bool ok = st == PGRES_COMMAND_OK || st == PGRES_TUPLES_OK;
    if (!ok) {
        failed(k, r, commits);
    } else if (tag && strncmp(PQcmdStatus(r), tag, strlen(tag)) != 0) {
        /* COMMIT that says ROLLBACK: not applied, without an error. */
        k->outcome = 'n';
        snprintf(k->state, sizeof(k->state), "tag");
        ok = false;
    } else if (st == PGRES_TUPLES_OK && PQntuples(r) == 1) {
        snprintf(k->lsn, sizeof(k->lsn), "%s", PQgetvalue(r, 0, 0));
    }
    PQclear(r);
    return ok;
}

static bool query(struct chaos_client *k, const char *sql, const char *tag, bool commits)
{
    return answered(k, PQexec(k->conn, sql), tag, commits);
}

static bool params(struct chaos_client *k, const char *sql, const char *tag, bool commits)
{
    return answered(k, PQexecParams(k->conn, sql, 0, NULL, NULL, NULL, NULL, 0), tag, commits);
}

/* Every second client's table has no unique key: what is applied twice is seen there as two rows. */
static const char *ledger(const struct chaos_client *k)
{
    return k->id % 2 ? "plain" : "keyed";
}

static void insert_prepared(struct chaos_client *k)
{
    char sql[SQL_MAX], id[16], seq[24];
    if (!k->prepared) {
        snprintf(sql, sizeof(sql), "INSERT INTO %s (client, seq) VALUES ($1, $2)", ledger(k));
        if (!answered(k, PQprepare(k->conn, "ins", sql, 0, NULL), NULL, false))
            return;
        k->prepared = true;
    }
    snprintf(id, sizeof(id), "%d", k->id);
    snprintf(seq, sizeof(seq), "%ld", k->seq);
    const char *const args[] = {id, seq};
    if (answered(k, PQexecPrepared(k->conn, "ins", 2, args, NULL, NULL, 0), "INSERT 0 1", true))
        k->outcome = 'c';
}

static void insert(struct chaos_client *k, bool extended)
{
    char sql[SQL_MAX];
    snprintf(sql, sizeof(sql), "INSERT INTO %s (client, seq) VALUES (%d, %ld)", ledger(k), k->id,
             k->seq);
    if ((extended ? params : query)(k, sql, "INSERT 0 1", true))
        k->outcome = 'c';
}

/* From one account to another of a higher number, so that there are no deadlocks. */
struct transfer {
    int from, to, sum;
};

static struct transfer some_transfer(struct chaos_client *k)
{
    struct transfer t = {.from = draw(k, ACCOUNTS - 1), .sum = 1 + draw(k, 9)};
    t.to = t.from + 1 + draw(k, ACCOUNTS - 1 - t.from);
    return t;
}

static void transfer_one_statement(struct chaos_client *k, bool extended)
{
    char sql[SQL_MAX];
    const struct transfer t = some_transfer(k);
    snprintf(sql, sizeof(sql),
             "WITH a AS (UPDATE acct SET bal = bal - %d WHERE id = %d), "
             "b AS (UPDATE acct SET bal = bal + %d WHERE id = %d) "
             "INSERT INTO %s (client, seq, a, b, x) VALUES (%d, %ld, %d, %d, %d)",
             t.sum, t.from, t.sum, t.to, ledger(k), k->id, k->seq, t.from, t.to, t.sum);
    if ((extended ? params : query)(k, sql, "INSERT 0 1", true))
        k->outcome = 'c';
}

static void transfer(struct chaos_client *k, bool extended, const char *end)
{
    char row[SQL_MAX], a[SQL_MAX], b[SQL_MAX];
    const struct transfer t = some_transfer(k);
    bool (*const ask)(struct chaos_client *, const char *, const char *, bool) =
        extended ? params : query;
    snprintf(row, sizeof(row),
             "INSERT INTO %s (client, seq, a, b, x) VALUES (%d, %ld, %d, %d, %d) RETURNING lsn",
             ledger(k), k->id, k->seq, t.from, t.to, t.sum);
    snprintf(a, sizeof(a), "UPDATE acct SET bal = bal - %d WHERE id = %d", t.sum, t.from);
    snprintf(b, sizeof(b), "UPDATE acct SET bal = bal + %d WHERE id = %d", t.sum, t.to);
    const bool commits = strcmp(end, "COMMIT") == 0;
    if (query(k, "BEGIN", "BEGIN", false) && ask(k, row, "INSERT 0 1", false) &&
        ask(k, a, "UPDATE 1", false) && ask(k, b, "UPDATE 1", false) && ask(k, end, end, commits))
        k->outcome = commits ? 'c' : 'n';
}

static void transfer_one_query(struct chaos_client *k)
{
    char sql[2 * SQL_MAX];
    const struct transfer t = some_transfer(k);
    snprintf(sql, sizeof(sql),
             "BEGIN; UPDATE acct SET bal = bal - %d WHERE id = %d; UPDATE acct SET bal = bal + %d "
             "WHERE id = %d; INSERT INTO %s (client, seq, a, b, x) VALUES (%d, %ld, %d, %d, %d); "
             "COMMIT",
             t.sum, t.from, t.sum, t.to, ledger(k), k->id, k->seq, t.from, t.to, t.sum);
    if (query(k, sql, "COMMIT", true))
        k->outcome = 'c';
}

/* What a snapshot shows on any server: no money comes or goes. */
static void read_sum(struct chaos_client *k)
{
    PGresult *r = PQexec(k->conn, "SELECT sum(bal) FROM acct");
    k->outcome = 'r';
    if (PQresultStatus(r) != PGRES_TUPLES_OK) {
        failed(k, r, false);
        k->outcome = 'f';
    } else if (atol(PQgetvalue(r, 0, 0)) != (long)ACCOUNTS * BALANCE) {
        snprintf(k->state, sizeof(k->state), "%s", PQgetvalue(r, 0, 0));
        k->outcome = 'v';
    }
    PQclear(r);
}

static void run_kind(struct chaos_client *k, enum kind kind)
{
    switch (kind) {
    case INSERT_QUERY:
    case INSERT_PARAMS:
        insert(k, kind == INSERT_PARAMS);
        return;
    case INSERT_PREPARED:
        insert_prepared(k);
        return;
    case TRANSFER_QUERY:
    case TRANSFER_PARAMS:
        transfer(k, kind == TRANSFER_PARAMS, "COMMIT");
        return;
    case TRANSFER_CTE:
    case TRANSFER_CTE_PARAMS:
        transfer_one_statement(k, kind == TRANSFER_CTE_PARAMS);
        return;
    case TRANSFER_ONE_QUERY:
        transfer_one_query(k);
        return;
    case ROLLED_BACK:
        transfer(k, false, "ROLLBACK");
        return;
    case READ_SUM:
    case KIND_NR:
    default:
        read_sum(k);
    }
}

static enum kind some_kind(struct chaos_client *k)
{
    const bool alone = n_conninfos > 1 && k->id % 2;
    int at = draw(k, alone ? weight[INSERT_QUERY] + weight[INSERT_PARAMS] + weight[INSERT_PREPARED]
                           : 100);
    for (int i = 0; i < KIND_NR; i++) {
        if (at < weight[i])
            return (enum kind)i;
        at -= weight[i];
    }
    return READ_SUM;
}

static void one(struct chaos_client *k)
{
    const enum kind kind = some_kind(k);
    k->seq++;
    k->outcome = 'n';
    snprintf(k->state, sizeof(k->state), "-");
    snprintf(k->lsn, sizeof(k->lsn), "-");
    const double begun = now();
    run_kind(k, kind);
    fprintf(k->log, "%ld %s %c %.6f %.6f %s %s\n", k->seq, kind_names[kind], k->outcome, begun,
            now(), k->state, kind == READ_SUM ? "-" : k->lsn);
    if (k->conn && PQtransactionStatus(k->conn) != PQTRANS_IDLE)
        PQclear(PQexec(k->conn, "ROLLBACK"));
    if (k->conn && PQstatus(k->conn) == CONNECTION_BAD) {
        PQfinish(k->conn);
        k->conn = NULL;
    }
}

static void *run(void *arg)
{
    struct chaos_client *k = arg;
    while (!atomic_load(&stopped)) {
        if (atomic_load(&paused)) {
            nap(50);
            continue;
        }
        if (!k->conn) {
            k->conn = PQconnectdb(conninfos[(k->id + k->logins++) % n_conninfos]);
            k->until = now() + 4 + draw(k, 4);
            k->prepared = false;
            if (PQstatus(k->conn) != CONNECTION_OK) {
                remark(k, "login", PQerrorMessage(k->conn));
                PQfinish(k->conn);
                k->conn = NULL;
                nap(50);
                continue;
            }
        }
        one(k);
        if (k->conn && n_conninfos > 1 && now() > k->until) {
            PQfinish(k->conn);
            k->conn = NULL;
        }
        nap(1 + draw(k, 2 * pace_ms));
    }
    fprintf(k->log, "# end\n");
    return NULL;
}

int main(int argc, char **argv)
{
    if (argc < 6 || atoi(argv[1]) < 1 || atoi(argv[1]) > CLIENTS_MAX || atoi(argv[2]) < 1) {
        fprintf(stderr, "usage: chaos CLIENTS PACE_MS SEED FOLDER CONNINFO...\n");
        return 2;
    }
    const int n = atoi(argv[1]);
    pace_ms = atoi(argv[2]);
    conninfos = argv + 5;
    n_conninfos = argc - 5;
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTERM, on_term);
    signal(SIGUSR1, on_pause_or_resume);
    signal(SIGUSR2, on_pause_or_resume);
    pthread_t thread[CLIENTS_MAX];
    for (int i = 0; i < n; i++) {
        struct chaos_client *k = &clients[i];
        char path[4096];
        snprintf(path, sizeof(path), "%s/client.%d", argv[4], i);
        k->id = i;
        k->rnd[0] = (unsigned short)i;
        k->rnd[1] = (unsigned short)atoi(argv[3]);
        k->log = fopen(path, "w");
        if (!k->log) {
            fprintf(stderr, "%s: %s\n", path, strerror(errno));
            return 1;
        }
        setvbuf(k->log, NULL, _IOLBF, 0);
        pthread_create(&thread[i], NULL, run, k);
    }
    /* A thread that waits for an answer does not hear of the end: its log is complete up to that. */
    while (!atomic_load(&stopped))
        nap(100);
    const double end = now() + 30;
    for (int i = 0; i < n; i++) {
        const struct timespec until = {.tv_sec = (time_t)end};
        if (pthread_timedjoin_np(thread[i], NULL, &until) != 0)
            fprintf(stderr, "client %d still waits for an answer\n", i);
    }
    return 0;
}
