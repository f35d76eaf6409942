/* The WAL parser on made-up WAL: its bounds, damaged input, and random transactions against a model. The formats of real servers
 * are the matter of tests/t/345_wal_parser.t. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/prng.h"
#include "replication/core/wal/wal_parser.h"
#include "wal_writer.h"

enum { SEGMENT = 1 << 20, PAGE = 1024, TABLESPACE = 1663, DATABASE = 5, XID = 1000, MANY = 100000 };
enum { HAS_SUBTRANSACTIONS = 0x02, HAS_PREPARED_XID = 0x10, RMGR_MESSAGE = 21 };

static struct wal_parser parser;
static struct wal_writer wal;
static struct prng prng;
static struct run {
    lsn_t damaged; /* the byte at this position is changed on its way */
    int rc;
    struct err err;
    size_t n_commits;
    struct wal_commit last;
    uint64_t files; /* one bit for each filenode of the last commit */
} run;

static void on_commit(const struct wal_commit *commit, void *arg)
{
    (void)arg;
    run.n_commits++;
    run.last = *commit;
    run.files = 0;
    for (size_t i = 0; i < commit->n_changes; i++)
        run.files |= UINT64_C(1) << commit->changes[i].number % 64;
}

static void feed_in_pieces(const uint8_t *p, size_t n)
{
    if (wal.position < wal_parser_position(&parser))
        return;
    for (size_t at = 0, piece; at < n && !run.rc; at += piece) {
        piece = run.damaged ? 1 : 1 + prng_below(&prng, (uint32_t)(n - at));
        const uint8_t changed = p[at] ^ 0x10;
        const uint8_t *from = wal.position + at == run.damaged ? &changed : p + at;
        run.rc = wal_parser_feed(&parser, reader_of(from, piece), &run.err, on_commit, NULL);
    }
}

/* The writer begins at the second segment, and the parser `offset` bytes later. */
static void begin_at(uint32_t offset, uint32_t page_bytes, uint32_t next_xid)
{
    run = (struct run){0};
    wal = (struct wal_writer){.position = SEGMENT,
                              .page_bytes = page_bytes,
                              .segment_bytes = SEGMENT,
                              .version = 18,
                              .send = feed_in_pieces};
    const struct wal_start start = {SEGMENT + offset, page_bytes, SEGMENT, next_xid};
    assert_int_equal(wal_parser_init(&parser, &start, NULL), 0);
}

static int begin(void **state)
{
    (void)state;
    prng_init(&prng, 1);
    begin_at(0, PAGE, XID);
    return 0;
}

/* Writes a record whose main data is these words and the draft's zeros. */
static void log_data(struct wal_draft d, const uint32_t *words, size_t n)
{
    static uint8_t body[4 * MANY + 64];
    struct writer w = writer_of(body, sizeof body);
    write_u8(&w, 254);
    write_le(&w, 4 * n + d.zeros, 4);
    for (size_t i = 0; i < n; i++)
        write_le(&w, words[i], 4);
    d.body = reader_of(body, w.n);
    wal_writer_add(&wal, d);
}

static void log_message(uint32_t bytes, bool crashes)
{
    log_data((struct wal_draft){.rmgr = RMGR_MESSAGE, .zeros = bytes, .crashes = crashes}, NULL, 0);
}

static void log_block(uint8_t rmgr, uint8_t info, uint32_t xid, uint32_t filenode)
{
    uint8_t body[20];
    struct writer w = writer_of(body, sizeof body);
    const uint32_t words[] = {0, TABLESPACE, DATABASE, filenode, 0};
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        write_le(&w, words[i], 4);
    wal_writer_add(&wal, (struct wal_draft){rmgr, info, xid, .body = reader_of(body, w.n)});
}

static void log_insert(uint32_t xid, uint32_t filenode)
{
    log_block(WAL_RMGR_HEAP, WAL_HEAP_INSERT, xid, filenode);
}

/* The subtransactions have the ids that follow `xid`. */
static void log_outcome(uint8_t operation, uint32_t xid, uint32_t n_subtransactions)
{
    static uint32_t words[MANY + 5];
    const bool prepared = operation >= WAL_TRANSACTION_COMMIT_PREPARED;
    size_t n = 2;
    words[n++] = HAS_SUBTRANSACTIONS | (prepared ? HAS_PREPARED_XID : 0);
    words[n++] = n_subtransactions;
    for (uint32_t i = 1; i <= n_subtransactions; i++)
        words[n++] = xid + i;
    if (prepared)
        words[n++] = xid;
    log_data((struct wal_draft){WAL_RMGR_TRANSACTION, operation | WAL_INFO_FLAG,
                                .xid = prepared ? 0 : xid},
             words, n);
}

static void log_running(uint32_t oldest, uint32_t next)
{
    const uint32_t words[] = {0, 0, 0, next, oldest, 0};
    log_data((struct wal_draft){WAL_RMGR_STANDBY, .info = WAL_STANDBY_RUNNING}, words,
             ARRAY_LEN(words));
}

static void assert_delivered(uint32_t xid)
{
    assert_string_equal(run.err.text, "");
    assert_int_equal(run.last.xid, xid);
    assert_int_equal(run.last.end, wal.position);
    assert_int_equal(wal_parser_position(&parser), wal.position);
}

static enum wal_gap commit(uint32_t xid, uint32_t n_subtransactions)
{
    log_outcome(WAL_TRANSACTION_COMMIT, xid, n_subtransactions);
    assert_delivered(xid);
    return run.last.gap;
}

static void both_checksums_agree_with_the_standard(void **state)
{
    (void)state;
    assert_int_equal(crc32c_add(0, (const uint8_t *)"123456789", 9), 0xE3069283);
    uint8_t bytes[100];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)prng_next(&prng);
    for (size_t cut = 0; cut <= sizeof bytes; cut++)
        assert_int_equal(crc32c_add(crc32c_add(0, bytes, cut), bytes + cut, sizeof bytes - cut),
                         crc32c_add_portable(0, bytes, sizeof bytes));
}

static void impossible_sizes_are_refused(void **state)
{
    (void)state;
    static const uint32_t sizes[][2] = {{0, SEGMENT},       {512, SEGMENT}, {8000, SEGMENT},
                                        {1 << 17, SEGMENT}, {PAGE, 0},      {PAGE, 3 * SEGMENT},
                                        {PAGE, 1U << 31}};
    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        const struct wal_start start = {SEGMENT, sizes[i][0], sizes[i][1], XID};
        assert_int_equal(wal_parser_init(&parser, &start, NULL), ERR_INVALID);
    }
}

/* The timeline, the system identifier and padding are not checked. */
static bool is_unchecked(uint32_t offset)
{
    const uint32_t at = offset % PAGE;
    return (at >= 4 && at < 8) || (at >= 20 && at < (offset < PAGE ? 32 : 24));
}

static void any_damaged_byte_ends_the_stream(void **state)
{
    (void)state;
    for (uint32_t offset = 0; offset < PAGE + 64; offset++) {
        begin_at(0, PAGE, XID);
        run.damaged = SEGMENT + offset;
        log_message(PAGE + 3, false);
        log_outcome(WAL_TRANSACTION_COMMIT, XID, 0);
        assert_int_equal(run.rc, is_unchecked(offset) ? 0 : ERR_PROTO);
        assert_int_equal(run.n_commits, is_unchecked(offset));
        assert_int_equal(wal_parser_position(&parser), run.rc ? 0 : wal.position);
    }
}

static void a_broken_chain_ends_the_stream(void **state)
{
    (void)state;
    log_insert(XID, 1);
    wal.previous -= WAL_ALIGNMENT;
    log_insert(XID, 1);
    assert_string_equal(run.err.text,
                        "WAL before 0/100070: a record does not point to the record before it");
}

static void unknown_records_end_the_stream(void **state)
{
    static const struct {
        uint8_t rmgr, info;
        uint32_t words[4];
        size_t n;
    } records[] = {
        {WAL_RMGR_BUILTIN_LAST + 1, 0, {0}, 1},
        {WAL_RMGR_HEAP, WAL_HEAP_INSERT, {0}, 1}, /* it names no file */
        {WAL_RMGR_TRANSACTION, 0x70, {0}, 2},
        {WAL_RMGR_TRANSACTION, WAL_TRANSACTION_COMMIT, {0}, 3}, /* it is too long */
        {WAL_RMGR_TRANSACTION, WAL_TRANSACTION_COMMIT_PREPARED, {0}, 2},
        {WAL_RMGR_TRANSACTION, WAL_INFO_FLAG, {0, 0, 0x200}, 3},
        {WAL_RMGR_TRANSACTION, WAL_INFO_FLAG, {0, 0, HAS_SUBTRANSACTIONS, 1U << 30}, 4},
        {WAL_RMGR_STORAGE, WAL_STORAGE_CREATE, {0}, 2},
        {WAL_RMGR_STANDBY, WAL_STANDBY_LOCK, {1}, 3},
        {WAL_RMGR_STANDBY, WAL_STANDBY_RUNNING, {0}, 4},
    };
    for (size_t i = 0; i < ARRAY_LEN(records); i++) {
        begin(state);
        log_data((struct wal_draft){records[i].rmgr, records[i].info, .xid = XID}, records[i].words,
                 records[i].n);
        assert_non_null(strstr(run.err.text, "is not understood"));
        assert_int_equal(run.n_commits, 0);
    }
}

static void the_record_around_the_start_may_be_a_commit(void **state)
{
    (void)state;
    begin_at(PAGE, PAGE, XID);
    log_message(3 * PAGE, false);
    assert_delivered(0);
    assert_int_equal(run.last.gap, WAL_GAP_OLDER);
    assert_true(run.last.invalidates);
    assert_int_equal(commit(XID, 0), WAL_GAP_NONE);

    begin_at((uint32_t)wal.position - SEGMENT, PAGE, XID + 1);
    log_message(3 * PAGE, false);
    log_outcome(WAL_TRANSACTION_COMMIT, XID, 0);
    assert_int_equal(commit(XID + 1, 0), WAL_GAP_NONE);
    assert_int_equal(run.n_commits, 1);
}

static void a_record_may_be_far_larger_than_the_parser(void **state)
{
    (void)state;
    assert_true(sizeof parser < 600 * 1024);
    log_insert(XID, 1);
    log_message(16 * SEGMENT, false);
    assert_int_equal(commit(XID, 0), WAL_GAP_NONE);
    assert_int_equal(run.files, 1 << 1);
}

static void running_transactions_supply_a_missing_horizon(void **state)
{
    (void)state;
    begin_at(0, PAGE, 0);
    assert_int_equal(commit(XID, 0), WAL_GAP_OLDER);
    log_running(XID + 1, XID + 2);
    assert_int_equal(commit(XID + 1, 0), WAL_GAP_OLDER);
    assert_int_equal(commit(XID + 2, 0), WAL_GAP_NONE);
}

static void too_many_files_leave_a_gap(void **state)
{
    (void)state;
    for (uint32_t file = 0; file < 2 * WAL_PENDING_MAX; file++)
        log_insert(XID, file);
    for (uint32_t file = 0; file <= WAL_CHANGES_MAX; file++) {
        log_insert(XID + 1, file % WAL_CHANGES_MAX);
        log_insert(XID + 2 + file % 2, file);
    }
    assert_int_equal(commit(XID, 0), WAL_GAP_OVERFLOW);
    assert_int_equal(commit(XID + 2, 1), WAL_GAP_OVERFLOW);
    assert_int_equal(commit(XID + 1, 0), WAL_GAP_NONE);
    assert_int_equal(run.last.n_changes, WAL_CHANGES_MAX);
}

static void a_full_table_leaves_gaps_only_in_running_transactions(void **state)
{
    (void)state;
    const uint32_t newest = XID + MANY + 1;
    for (uint32_t xid = XID; xid <= newest; xid++)
        log_insert(xid, 1);
    assert_int_equal(commit(XID + 1, MANY), WAL_GAP_OVERFLOW);
    assert_int_equal(commit(XID, 0), WAL_GAP_OLDER);
    log_insert(newest + 1, 2);
    assert_int_equal(commit(newest + 1, 0), WAL_GAP_NONE);
    assert_int_equal(run.files, 1 << 2);
}

static void a_full_table_forgets_its_newest_id_too(void **state)
{
    (void)state;
    begin_at(0, PAGE, UINT32_MAX - WAL_PENDING_MAX);
    for (uint32_t i = 0; i <= WAL_PENDING_MAX; i++)
        log_insert(UINT32_MAX - i, 1);
    assert_int_equal(commit(UINT32_MAX, 0), WAL_GAP_OLDER);
    assert_int_equal(commit(3, 0), WAL_GAP_NONE);
}

static void a_prepared_commit_whose_id_is_not_kept_ends_the_stream(void **state)
{
    (void)state;
    log_outcome(WAL_TRANSACTION_ABORT_PREPARED, XID, MANY);
    assert_int_equal(run.rc, 0);
    log_outcome(WAL_TRANSACTION_COMMIT_PREPARED, XID + MANY + 1, MANY);
    assert_int_equal(run.rc, ERR_PROTO);
}

static void crashed_and_aborted_ids_make_room(void **state)
{
    (void)state;
    const uint32_t survivor = XID + WAL_PENDING_MAX - 1;
    for (uint32_t xid = XID; xid <= survivor; xid++)
        log_insert(xid, 1);
    log_running(survivor, survivor + 1);
    for (uint32_t xid = survivor + 1; xid <= survivor + WAL_PENDING_MAX; xid++) {
        log_insert(xid, 2);
        log_outcome(WAL_TRANSACTION_ABORT, xid, 0);
    }
    assert_int_equal(commit(survivor, 0), WAL_GAP_NONE);
    assert_int_equal(run.files, 1 << 1);
}

static void an_extension_leaves_a_gap(void **state)
{
    (void)state;
    log_block(WAL_RMGR_EXTENSION_FIRST, 0, XID + 1, 1);
    assert_int_equal(commit(XID, 1), WAL_GAP_EXTENSION);
}

static void pages_outside_of_a_transaction_count_at_once(void **state)
{
    (void)state;
    log_block(WAL_RMGR_XLOG, WAL_XLOG_PAGE_IMAGES, 0, 3);
    assert_delivered(0);
    assert_int_equal(run.files, 1 << 3);
}

/* A transaction of the model has the ids from `xid` on, of which `depth` belong to subtransactions that are not rolled back. */
enum { SESSIONS = 8, DEPTH_MAX = 3, XID_STEP = WAL_PENDING_BUCKETS / 4 };
struct model {
    uint32_t next_xid;
    size_t n_commits;
    struct transaction {
        uint32_t xid, depth;
        bool older;
        uint64_t files[DEPTH_MAX + 1];
    } sessions[SESSIONS];
};

static void model_begin(struct model *m, struct transaction *t)
{
    *t = (struct transaction){.xid = m->next_xid, .depth = prng_below(&prng, DEPTH_MAX + 1)};
    m->next_xid += XID_STEP;
}

static void model_commit(struct model *m, struct transaction *t)
{
    log_outcome(prng_below(&prng, 2) ? WAL_TRANSACTION_COMMIT : WAL_TRANSACTION_COMMIT_PREPARED,
                t->xid, t->depth);
    m->n_commits++;
    uint64_t files = 0;
    for (uint32_t i = 0; i <= t->depth && !t->older; i++)
        files |= t->files[i];
    assert_delivered(t->xid);
    assert_int_equal(run.last.gap, t->older ? WAL_GAP_OLDER : WAL_GAP_NONE);
    assert_int_equal(run.files, files);
    assert_int_equal(run.last.n_changes, __builtin_popcountll(files));
    model_begin(m, t);
}

static uint32_t model_oldest(const struct model *m)
{
    uint32_t age = 0;
    for (size_t i = 0; i < SESSIONS; i++)
        if (m->next_xid - m->sessions[i].xid > age)
            age = m->next_xid - m->sessions[i].xid;
    return m->next_xid - age;
}

static void model_step(struct model *m)
{
    struct transaction *t = &m->sessions[prng_below(&prng, SESSIONS)];
    const uint32_t level = prng_below(&prng, t->depth + 1), file = prng_below(&prng, 64),
                   dice = prng_below(&prng, 1000);
    if (dice < 600) {
        log_insert(t->xid + level, file);
        t->files[level] |= UINT64_C(1) << file;
    } else if (dice < 700) {
        model_commit(m, t);
    } else if (dice < 750) {
        log_outcome(WAL_TRANSACTION_ABORT, t->xid + level, t->depth - level);
        if (level)
            t->depth = level - 1;
        else
            model_begin(m, t);
    } else if (dice < 760) {
        model_begin(m, t); /* the backend has crashed */
    } else if (dice < 770) {
        log_running(model_oldest(m), m->next_xid);
    } else if (dice < 771) {
        wal_writer_add(
            &wal, (struct wal_draft){WAL_RMGR_XLOG, WAL_XLOG_SWITCH, .body = reader_of("", 0)});
    } else {
        log_message(1 + prng_below(&prng, 1U << prng_below(&prng, 17)), dice < 820);
    }
}

/* The ids wrap around in each run, and share their buckets. */
static void random_transactions_agree_with_a_model(void **state)
{
    (void)state;
    for (uint32_t seed = 0; seed < 84; seed++) {
        prng_init(&prng, seed);
        struct model m = {.next_xid = 3 - (seed + 1) * XID_STEP};
        for (size_t i = 0; i < SESSIONS; i++) {
            model_begin(&m, &m.sessions[i]);
            m.sessions[i].older = true;
        }
        begin_at(0, (uint32_t)PAGE << seed % 7, m.next_xid);
        wal.version = 13 + (int)(seed % 7);
        for (int step = 0; step < 1500; step++)
            model_step(&m);
        assert_string_equal(run.err.text, "");
        assert_int_equal(run.n_commits, m.n_commits);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(both_checksums_agree_with_the_standard, begin),
        cmocka_unit_test_setup(impossible_sizes_are_refused, begin),
        cmocka_unit_test_setup(any_damaged_byte_ends_the_stream, begin),
        cmocka_unit_test_setup(a_broken_chain_ends_the_stream, begin),
        cmocka_unit_test_setup(unknown_records_end_the_stream, begin),
        cmocka_unit_test_setup(the_record_around_the_start_may_be_a_commit, begin),
        cmocka_unit_test_setup(a_record_may_be_far_larger_than_the_parser, begin),
        cmocka_unit_test_setup(running_transactions_supply_a_missing_horizon, begin),
        cmocka_unit_test_setup(too_many_files_leave_a_gap, begin),
        cmocka_unit_test_setup(a_full_table_leaves_gaps_only_in_running_transactions, begin),
        cmocka_unit_test_setup(a_full_table_forgets_its_newest_id_too, begin),
        cmocka_unit_test_setup(a_prepared_commit_whose_id_is_not_kept_ends_the_stream, begin),
        cmocka_unit_test_setup(crashed_and_aborted_ids_make_room, begin),
        cmocka_unit_test_setup(an_extension_leaves_a_gap, begin),
        cmocka_unit_test_setup(pages_outside_of_a_transaction_count_at_once, begin),
        cmocka_unit_test_setup(random_transactions_agree_with_a_model, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
