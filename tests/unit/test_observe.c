/* Probe rows: every column, NULLs, malformed text, bounds. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/core/observe/observe.h"

static const struct observe_parts all = {.wal = true, .settings = true};
enum { BASE_END = 11, WAL_END = 32 };

/* Rows as PostgreSQL 15 gave them. */
static const char *const primary_row[OBSERVE_COLUMNS] = {
    /* observe.sql */
    "f", "1795222503540976", "1795222504000000", NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL,
    /* observe_wal.sql */
    "1", "f", "0/3040590", "0/3040600", NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL,
    "1:726", NULL, NULL, NULL, "7:9:7 committed", NULL, "-3", "4",
    /* observe_settings.sql */
    "7710421939135605028", "150020", "t", "off", "100", "", NULL, NULL, "f", "25510", "60000000",
    NULL, "\t\ton\nw\\374\\\\101\t\toff\n", "f", "f", "f"};
static const char *const replica_row[OBSERVE_COLUMNS] = {
    /* observe.sql */
    "t", "1795222503946935", NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL,
    /* observe_wal.sql */
    "2", "t", NULL, NULL, "0/3040590", "0/3040580", "f", "streaming", "127.0.0.1", "25510", "s1",
    "0/3040590", "348458", NULL, NULL, NULL, NULL, NULL, "1", NULL, "4",
    /* observe_settings.sql */
    "7710421939135605028", "150020", "f", "on", "100", "ANY 1 (*)", "127.0.0.1", NULL, "t", "25511",
    "2000000", "Patroni", "\t\ton\n", "t", "f", "t"};

static void primary(void **state)
{
    (void)state;
    struct observation o = {.sent_at = 5, .received_at = 6, .detail = "old"};
    struct err e = {0};
    assert_int_equal(observe_parse(primary_row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_int_equal(o.outcome, OBSERVE_OK);
    assert_int_equal(o.role, ROLE_PRIMARY);
    assert_true(o.system_identifier == UINT64_C(7710421939135605028));
    assert_int_equal(o.timeline, 1);
    assert_true(o.flush_lsn == 0x3040590 && o.insert_lsn == 0x3040600);
    assert_true(o.receive_lsn == 0 && o.replay_lsn == 0);
    assert_false(o.receiver);
    assert_false(o.streaming);
    assert_false(o.message_age_known);
    assert_true(o.commit_flushes);
    assert_string_equal(o.commit_defaults, "\t\ton\nw\374\\101\t\toff\n");
    assert_true(o.start_xid == (UINT64_C(1) << 32 | 726));
    assert_false(o.read_only);
    assert_int_equal(o.server_version_num, 150020);
    assert_int_equal(o.max_connections, 100);
    assert_true(o.senders_version == (uint64_t)-3 && o.slots_version == 4);
    assert_true(o.shown.xmax == 9 && o.shown.n_running == 1);
    assert_true(o.postmaster_start == INT64_C(1795222503540976));
    assert_true(o.clock == INT64_C(1795222504000000));
    assert_true(o.sent_at == 5 && o.received_at == 6); /* the shell's */
    assert_string_equal(o.detail, "");
}

static void long_list_ends_with_a_whole_name(void **state)
{
    (void)state;
    enum { PENDING_RESTART = WAL_END + 18 };
#define FITS                                                                     \
    "autovacuum_max_workers, autovacuum_freeze_max_age, max_files_per_process, " \
    "max_pred_locks_per_transaction"
    const char *row[OBSERVE_COLUMNS];
    struct observation o = {0};
    memcpy(row, primary_row, sizeof(row));
    row[PENDING_RESTART] = FITS;
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, NULL), 0);
    assert_string_equal(o.pending_restart, FITS);
    row[PENDING_RESTART] = FITS ", max_logical_replication_workers, port";
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, NULL), 0);
    assert_string_equal(o.pending_restart, FITS ", ...");
}

static void lineage(void **state)
{
    (void)state;
    const char *row[OBSERVE_COLUMNS];
    struct observation o = {0};
    struct err e = {0};
    assert_int_equal(observe_parse(primary_row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_int_equal(o.lineage.timeline, 1); /* the first one has no ancestors */
    memcpy(row, primary_row, sizeof(row));
    row[11] = "3";
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_int_equal(o.lineage.timeline, 0); /* in a file of its own */
    /* Crash recovery leaves a replay position too, but no received one. */
    row[26] = "0/3000000";
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_true(o.recovered_lsn == 0x3000000 && o.promoted_lsn == 0);
    row[15] = "0/3000000";
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_true(o.promoted_lsn == 0x3000000 && o.receive_lsn == 0);
    assert_int_equal(observe_parse(replica_row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_int_equal(o.lineage.timeline, 0);
}

static void replica(void **state)
{
    (void)state;
    struct observation o = {0};
    struct err e = {0};
    assert_int_equal(observe_parse(replica_row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_int_equal(o.role, ROLE_REPLICA);
    assert_int_equal(o.timeline, 2);
    assert_int_equal(o.control_timeline, 1);
    assert_true(o.timeline_received);
    assert_true(o.receive_lsn == 0x3040590 && o.replay_lsn == 0x3040580);
    assert_true(o.receiver && o.streaming && o.delayed);
    assert_string_equal(o.sender_host, "127.0.0.1");
    assert_int_equal(o.sender_port, 25510);
    assert_string_equal(o.receiver_slot, "s1");
    assert_true(o.message_age_known);
    assert_true(o.message_age == 348458);
    assert_false(o.commit_flushes);
    assert_true(o.read_only);
    assert_string_equal(o.synchronous_standby_names, "ANY 1 (*)");
    assert_string_equal(o.primary_conninfo_host, "127.0.0.1");
    assert_int_equal(o.primary_conninfo_port, 5432); /* a host alone means the default port */
    assert_true(o.has_primary_conninfo);
}

static void replica_without_receiver(void **state)
{
    (void)state;
    const char *row[OBSERVE_COLUMNS];
    memcpy(row, replica_row, sizeof(row));
    for (int i = 18; i <= 23; i++)
        row[i] = NULL;
    row[12] = "f";
    row[15] = NULL; /* never streamed since its start */
    struct observation o = {0};
    struct err e = {0};
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_false(o.receiver || o.streaming || o.message_age_known);
    assert_true(o.receive_lsn == 0);
    row[18] = "waiting";
    row[23] = "-5"; /* the node's clock was set back */
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, &e), 0);
    assert_true(o.receiver && !o.streaming);
    assert_true(o.message_age == 0);
}

static void malformed(void **state)
{
    (void)state;
    /* Each typed column in turn gets text that is not of its type: an error, and the old content stays. */
    static const int typed[] = {0,  1,  11, 12, 15, 16, 17, 20, 22, 23,
                                29, 30, 31, 32, 33, 34, 35, 36, 39, 40};
    for (size_t i = 0; i < ARRAY_LEN(typed); i++) {
        const char *row[OBSERVE_COLUMNS];
        memcpy(row, replica_row, sizeof(row));
        row[typed[i]] = "bogus";
        struct observation o = {.timeline = 77};
        struct err e = {0};
        assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, &e), ERR_PROTO);
        assert_non_null(strstr(e.text, "bogus"));
        assert_int_equal(o.timeline, 77);
        assert_int_equal(o.outcome, OBSERVE_NONE);
    }
    static const int required[] = {0, WAL_END, 16};
    for (size_t i = 0; i < ARRAY_LEN(required); i++) {
        const char *row[OBSERVE_COLUMNS];
        memcpy(row, replica_row, sizeof(row));
        row[required[i]] = NULL;
        struct observation o = {0};
        assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, NULL), ERR_PROTO);
    }
    struct observation o = {0};
    assert_int_equal(observe_parse(replica_row, OBSERVE_COLUMNS - 1, all, &o, NULL), ERR_PROTO);
    const char *row[OBSERVE_COLUMNS];
    memcpy(row, replica_row, sizeof(row));
    row[11] = NULL;
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, NULL), 0);
    assert_int_equal(o.timeline, 1);
    row[29] = NULL;
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, NULL), ERR_PROTO);
    row[11] = "4294967296";
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, NULL), ERR_PROTO);
}

static void long_text_is_cut(void **state)
{
    (void)state;
    char big[2000];
    memset(big, 'x', sizeof(big) - 1);
    big[sizeof(big) - 1] = '\0';
    const char *row[OBSERVE_COLUMNS];
    memcpy(row, replica_row, sizeof(row));
    row[19] = row[21] = row[37] = row[38] = row[41] = big;
    struct observation o = {0};
    assert_int_equal(observe_parse(row, OBSERVE_COLUMNS, all, &o, NULL), 0);
    assert_int_equal(strlen(o.sender_host), TOPO_HOST_MAX - 1);
    assert_int_equal(strlen(o.receiver_slot), TOPO_NAME_MAX - 1);
}

static void parts_left_out(void **state)
{
    (void)state;
    const struct observe_parts wal = {.wal = true}, none = {0};
    const char *row[OBSERVE_COLUMNS];
    struct observation o = {0};
    assert_int_equal(observe_parse(primary_row, OBSERVE_COLUMNS, all, &o, NULL), 0);
    const uint64_t version = o.settings_version;
    assert_int_equal(observe_parse(primary_row, WAL_END, wal, &o, NULL), 0);
    assert_true(o.settings_version == version && o.max_connections == 100 && !o.no_positions);

    /* The role, the sign and the version each outdate the settings. */
    static const char *const changes[BASE_END] = {[0] = "t", [7] = "Patroni", [8] = "-5"};
    for (int i = 0; i < BASE_END; i++) {
        memcpy(row, primary_row, sizeof(row));
        row[3] = "t";
        row[i] = changes[i] ? changes[i] : row[i];
        assert_int_equal(observe_parse(row, BASE_END, none, &o, NULL), 0);
        assert_int_equal(o.settings_version != version, changes[i] != NULL);
        assert_true(o.no_positions && o.timeline == 1 && !o.flush_lsn && !o.insert_lsn);
        assert_false(o.flush_due);
    }
}

static void peers(void **state)
{
    (void)state;
    struct observe_peers p = {0};
    const char *const row[] = {"pg2", "10.0.0.12", "streaming", "0/20", "0/10"};
    const char *const bare[] = {"pg3", NULL, "catchup", NULL, NULL};
    assert_int_equal(observe_peers_add(&p, row, OBSERVE_PEERS_COLUMNS, NULL), 0);
    assert_int_equal(observe_peers_add(&p, bare, OBSERVE_PEERS_COLUMNS, NULL), 0);
    assert_int_equal(p.n, 2);
    assert_int_equal(p.peers[0].state, PEER_STREAMING);
    assert_true(p.peers[0].flush_lsn == 0x20 && p.peers[0].replay_lsn == 0x10);
    assert_int_equal(p.peers[1].state, PEER_CATCHUP);
    assert_int_equal(p.peers[1].flush_lsn, 0);
    while (p.n < TOPO_NODES_MAX)
        assert_int_equal(observe_peers_add(&p, row, OBSERVE_PEERS_COLUMNS, NULL), 0);
    assert_false(p.more);
    assert_int_equal(observe_peers_add(&p, row, OBSERVE_PEERS_COLUMNS, NULL), 0);
    assert_true(p.more);
    assert_int_equal(p.n, TOPO_NODES_MAX);
    assert_int_equal(observe_peers_add(&p, row, 3, NULL), ERR_PROTO);
}

static void outcomes(void **state)
{
    (void)state;
    static const struct {
        const char *sqlstate;
        enum observe_outcome outcome;
    } rows[] = {
        {"57P03", OBSERVE_STARTING}, {"53300", OBSERVE_TOO_MANY}, {"57P01", OBSERVE_CLOSED},
        {"28P01", OBSERVE_AUTH},     {"28000", OBSERVE_AUTH},     {"3D000", OBSERVE_AUTH},
        {"42501", OBSERVE_AUTH},     {"XX000", OBSERVE_QUERY},    {"55000", OBSERVE_QUERY},
        {"08P01", OBSERVE_PROTOCOL}, {"", OBSERVE_PROTOCOL},      {NULL, OBSERVE_PROTOCOL},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(observe_outcome_of_sqlstate(rows[i].sqlstate), rows[i].outcome);
    for (int i = 0; i < OBSERVE_NR; i++)
        assert_non_null(observe_outcome_name((enum observe_outcome)i));
    assert_string_equal(observe_outcome_name(OBSERVE_TOO_MANY), "too-many");
}

static void shown_bounds(void **state)
{
    static const struct {
        const char *before, *now;
        bool keeps_bound;
    } rows[] = {
        {"9:9: committed", "9:9: committed", true},
        {"5:9:5,7 aborted", "5:9:5,7 aborted", true},
        {"9:9: committed", "10:10: aborted", true},
        {"9:9: committed", "9:11:9 aborted", true},
        {"9:9: committed", "10:10: committed", false},
        {"9:9: committed", "11:11: aborted", false},
        {"5:9:5,7 aborted", "5:9:5 aborted", false},
        {"5:9:5 aborted", "10:10: aborted", false},
        {NULL, NULL, false},
        {"9:9:", "9:9:", false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct shown before = shown_next((struct shown){0}, shown_parse(rows[i].before), 100);
        assert_int_equal(shown_next(before, shown_parse(rows[i].now), 200).upto,
                         rows[i].keeps_bound ? 100 : 200);
    }
}

static void a_record_is_split(void **state)
{
    const char *fields[OBSERVE_COLUMNS];
    char record[] = "(t,,\"\",\"ANY 1 (\"\"a\"\", b\\\\)\",)";
    (void)state;
    assert_int_equal(observe_split(record, fields), 5);
    assert_string_equal(fields[0], "t");
    assert_null(fields[1]);
    assert_string_equal(fields[2], "");
    assert_string_equal(fields[3], "ANY 1 (\"a\", b\\)");
    assert_null(fields[4]);

    char malformed[][8] = {"", "t", "(t", "(\"t)", "(t,", "(t\\"}, wide[OBSERVE_COLUMNS + 3] = "(";
    for (size_t i = 0; i < ARRAY_LEN(malformed); i++)
        assert_int_equal(observe_split(malformed[i], fields), 0);
    memset(wide + 1, ',', OBSERVE_COLUMNS);
    wide[OBSERVE_COLUMNS + 1] = ')';
    assert_int_equal(observe_split(wide, fields), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_record_is_split),
        cmocka_unit_test(shown_bounds),
        cmocka_unit_test(primary),
        cmocka_unit_test(lineage),
        cmocka_unit_test(long_list_ends_with_a_whole_name),
        cmocka_unit_test(replica),
        cmocka_unit_test(replica_without_receiver),
        cmocka_unit_test(malformed),
        cmocka_unit_test(long_text_is_cut),
        cmocka_unit_test(parts_left_out),
        cmocka_unit_test(peers),
        cmocka_unit_test(outcomes),
    };
    return cmocka_run_group_tests_name("observe", tests, NULL, NULL);
}
