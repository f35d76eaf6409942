/* What status says beside the readiness: two primaries, lost commits, the last primary, the archive,
 * and a candidate's configuration. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "coreview.h"
#include "replication/base/attrs.h"
#include "replication/core/decide/last_primary.h"
#include "replication/core/decide/lost_commits.h"
#include "replication/core/decide/split_brain.h"
#include "replication/core/observe/archive_backlog.h"
#include "replication/core/observe/observe_config.h"

#define SEC USEC_PER_SEC

static struct view v;

static void two_nodes_take_writes(void **state)
{
    (void)state;
    coreview_make(&v, 3, 10 * SEC);
    assert_int_equal(split_brain_rival(&v, 0), -1);
    coreview_primary(&v, 2, 2, 1000);
    assert_int_equal(split_brain_rival(&v, 0), 2);
    assert_int_equal(split_brain_rival(&v, -1), -1);

    const struct view rivals = v;
    v.nodes[2].obs.read_only = true;
    assert_int_equal(split_brain_rival(&v, 0), -1);
    v.nodes[0].obs.read_only = true;
    assert_int_equal(split_brain_rival(&v, 0), 2);
    v = rivals;
    coreview_down(&v, 2, 10 * SEC);
    assert_int_equal(split_brain_rival(&v, 0), -1);
    v = rivals;
    v.nodes[0].server = v.nodes[2].server = 7;
    assert_int_equal(split_brain_rival(&v, 0), -1);
    v = rivals;
    v.nodes[2].obs.system_identifier++;
    assert_int_equal(split_brain_rival(&v, 0), -1);
    /* pg3 has not been asked since a switchover to pg1. */
    v = rivals;
    v.nodes[0].primary_since = v.nodes[0].obs.sent_at = 11 * SEC;
    assert_int_equal(split_brain_rival(&v, 0), -1);
}

static void never_seen(int i)
{
    coreview_down(&v, i, SEC);
    v.nodes[i].seen = false;
    v.nodes[i].timeline = 0;
    v.nodes[i].obs = (struct observation){0};
}

static void points_at(int i, int to)
{
    struct observation *o = &v.nodes[i].obs;
    coreview_replica(&v, i, to, 1000, 1000);
    coreview_unfollow(&v, i);
    o->has_primary_conninfo = true;
    o->primary_conninfo_port = v.nodes[to].port;
    (void)str_copy(o->primary_conninfo_host, sizeof(o->primary_conninfo_host), v.nodes[to].host);
    v.nodes[i].timeline = 1;
}

static void expect_last(const struct last_primary_disk *disks, int node, int doubt)
{
    const struct last_primary l = last_primary_find(&v, disks);
    assert_int_equal(l.node, node);
    assert_int_equal(l.doubt, doubt);
    assert_int_equal(l.evidence == LAST_PRIMARY_UNKNOWN, node < 0);
}

static void replicas_name_the_last_primary(void **state)
{
    (void)state;
    coreview_make(&v, 3, SEC);
    never_seen(2);
    points_at(0, 1);
    points_at(1, 2);
    expect_last(NULL, 2, -1);
    never_seen(0);
    expect_last(NULL, 2, 0);
    /* Two replicas contradict each other, until one is on a newer timeline. */
    coreview_make(&v, 4, SEC);
    never_seen(0);
    never_seen(3);
    points_at(1, 0);
    points_at(2, 3);
    expect_last(NULL, -1, -1);
    v.nodes[2].timeline = 2;
    expect_last(NULL, 3, 0);
    /* A circle has no root. */
    coreview_make(&v, 2, SEC);
    points_at(0, 1);
    points_at(1, 0);
    expect_last(NULL, -1, -1);
}

static void data_directories_name_it(void **state)
{
    struct last_primary_disk disks[] = {{ROLE_PRIMARY, 1}, {ROLE_PRIMARY, 2}, {ROLE_REPLICA, 2}};
    (void)state;
    coreview_make(&v, 3, SEC);
    for (int i = 0; i < 3; i++)
        never_seen(i);
    expect_last(NULL, -1, -1);
    expect_last(disks, 1, -1);
    disks[2].role = ROLE_UNKNOWN;
    expect_last(disks, 1, 2);
    disks[0].timeline = 2;
    expect_last(disks, -1, -1);
    /* The primary of the replica's timeline is missing. */
    disks[2] = (struct last_primary_disk){ROLE_REPLICA, 3};
    expect_last(disks, -1, -1);
}

static void a_loss_is_kept_for_a_day(void **state)
{
    static const char *const malformed[] = {"", "1 2", "1 x 3", "1 4 3", "-1 2 3"};
    const struct lost_commits loss = {
        .at = INT64_MAX / 2, .from = UINT64_MAX - 9, .to = UINT64_MAX};
    char text[LOST_COMMITS_TEXT_MAX];
    (void)state;
    lost_commits_encode(&loss, text);
    const struct lost_commits back = lost_commits_decode(text);
    assert_memory_equal(&back, &loss, sizeof(loss));
    assert_true(lost_commits_recent(&loss, loss.at + 23 * 3600 * SEC));
    assert_false(lost_commits_recent(&loss, loss.at + 25 * 3600 * SEC));
    for (size_t i = 0; i < ARRAY_LEN(malformed); i++) {
        const struct lost_commits none = lost_commits_decode(malformed[i]);
        assert_false(lost_commits_recent(&none, SEC));
    }
}

static void a_loss_is_possible_unless_it_is_ruled_out(void **state)
{
    static const struct observation strong = {.sent_at = 10 * SEC,
                                              .wal_writer_delay = SEC,
                                              .commit_flushes = true,
                                              .commit_defaults = "\t\ton\nlocal\t\ton\n"},
                                    off = {.commit_defaults = "\t\toff\n"},
                                    local = {.commit_flushes = true,
                                             .commit_defaults = "\t\ton\napp\t\tlocal\n"};
#define PROVEN .by_quorum = true, .has_every_commit = true, .check_interval = SEC
    static const struct {
        struct lost_evidence evidence;
        enum lost_verdict verdict;
    } rows[] = {
        {{.old = &strong, .lacks_wal = true}, LOST_CERTAINLY},
        {{.old = &strong}, LOST_POSSIBLY},
        {{.old = &strong, .by_quorum = true}, LOST_POSSIBLY},
        {{PROVEN, .old = &strong, .lacks_wal = true}, LOST_NOTHING},
        {{PROVEN, .old = &strong, .weak_at = 5 * SEC - 1}, LOST_NOTHING},
        {{PROVEN, .old = &strong, .weak_at = 5 * SEC}, LOST_POSSIBLY},
        {{PROVEN, .old = &off}, LOST_POSSIBLY},
        {{PROVEN, .old = &local}, LOST_POSSIBLY},
    };
#undef PROVEN
    char text[200];
    struct strbuf b;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(lost_commits_judge(&rows[i].evidence), rows[i].verdict);
    const struct lost_commits possible = lost_commits_decode("1 16 16");
    strbuf_init(&b, text, sizeof(text));
    lost_commits_text(&possible, 2, &b);
    assert_string_equal(text, "a failover may have lost commits just now: it is not known what the "
                              "old primary acknowledged after 0/10");
}

static void a_backlog_is_late_or_failing(void **state)
{
    static const struct {
        const char *fields[ARCHIVE_BACKLOG_COLUMNS];
        bool known, late;
    } rows[] = {
        {{"0", "0", NULL}, true, false},  {{"9", "2", "f"}, true, false},
        {{"1", "0", "t"}, true, true},    {{"1", "15", NULL}, true, true},
        {{"x", "99", "t"}, false, false}, {{NULL, NULL, NULL}, false, false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct archive_backlog b = archive_backlog_parse(rows[i].fields);
        assert_int_equal(b.known, rows[i].known);
        assert_int_equal(archive_backlog_is_late(&b), rows[i].late);
        assert_int_equal(archive_backlog_interval(&b) > 2 * SEC, !rows[i].known);
    }
}

static void expect_differences(const struct observe_config *a, const struct observe_config *b,
                               const char *expected)
{
    char text[256];
    struct strbuf out;
    strbuf_init(&out, text, sizeof(text));
    assert_int_equal(observe_config_differences(a, b, true, &out) > 0, expected[0] != '\0');
    assert_string_equal(text, expected);
}

static void only_what_is_known_differs(void **state)
{
    const char *fields[OBSERVE_CONFIG_COLUMNS] = {"100", [OBSERVE_CONFIG_COLUMNS - 1] = "a b\nc"};
    struct observe_config primary = {0}, node = {0};
    (void)state;
    assert_false(observe_config_parse(fields, 3, &primary));
    assert_true(observe_config_parse(fields, OBSERVE_CONFIG_COLUMNS, &primary));
    assert_int_equal(primary.n_databases, 2);
    assert_string_equal(primary.databases[0], "a b");
    expect_differences(&node, &primary, "");
    fields[0] = "50";
    assert_true(observe_config_parse(fields, OBSERVE_CONFIG_COLUMNS, &node));
    primary.hba[0] = '1';
    expect_differences(&node, &primary, "max_connections (50, primary: 100)");
    node.hba[0] = '2';
    expect_differences(&node, &primary, "pg_hba.conf, max_connections (50, primary: 100)");
}

static void add_setting(struct observe_config *c, const char *name, const char *value,
                        const char *altered)
{
    const char *const fields[] = {name, value, str_is_digit(*value) ? value : NULL, altered};
    c->known = c->files.known = true;
    observe_config_add_setting(&c->files, fields, OBSERVE_FILE_SETTING_COLUMNS);
}

static void shared_settings_of_the_files_differ(void **state)
{
    static struct observe_config primary, node;
    char text[64];
    struct strbuf out;
    (void)state;
    add_setting(&primary, "app.key", "secret", "f");
    add_setting(&primary, "archive_command", "to pg1", "f");
    add_setting(&primary, "ssl_cert_file", "pg1.crt", "t");
    add_setting(&primary, "work_mem", "32MB", "t");
    add_setting(&node, "archive_command", "to pg2", "f");
    add_setting(&node, "port", "5433", "f");
    add_setting(&node, "temp_buffers", "1GB", "f");
    expect_differences(
        &node, &primary,
        "app.key, temp_buffers (1GB, primary: default), work_mem (default, primary: 32MB)");
    strbuf_init(&out, text, sizeof(text));
    assert_int_equal(observe_config_differences(&node, &primary, false, &out), 1);
    assert_string_equal(text, "work_mem (default, primary: 32MB)");
    node.files.cut = true;
    expect_differences(&node, &primary, "app.key, temp_buffers (1GB, primary: default)");
    for (int i = 0; i < OBSERVE_FILE_SETTINGS_MAX; i++)
        add_setting(&primary, "x.y", "1", "f");
    assert_true(primary.files.cut);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_nodes_take_writes),
        cmocka_unit_test(replicas_name_the_last_primary),
        cmocka_unit_test(data_directories_name_it),
        cmocka_unit_test(a_loss_is_kept_for_a_day),
        cmocka_unit_test(a_loss_is_possible_unless_it_is_ruled_out),
        cmocka_unit_test(a_backlog_is_late_or_failing),
        cmocka_unit_test(only_what_is_known_differs),
        cmocka_unit_test(shared_settings_of_the_files_differ),
    };
    return cmocka_run_group_tests_name("warnings", tests, NULL, NULL);
}
