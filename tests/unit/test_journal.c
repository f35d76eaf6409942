/* The journal: what is written is read back; anything else than a whole, unchanged record is refused. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "replication/base/statefile.h"
#include "replication/base/str.h"
#include "replication/cluster/journal.h"

static struct journal_record sample(void)
{
    struct journal_record r = {
        .memory = {.epoch = 42,
                   .system_identifier = UINT64_C(7710427563487147860),
                   .timeline = 3,
                   .writer_lsn = UINT64_C(0x16B374D848),
                   .admitted_lsn = UINT64_C(0x16B3000000),
                   .judged_start = 77,
                   .step = 6,
                   .kind = 1},
        .version_reserved = UINT64_C(12000000),
        .maintenance = true,
        .planned = 1,
        .mark = {7, 1234},
        .switchover_at = 1795200000123456,
        .switchover_accepts_loss = true,
        .n_drained = 2,
        .n_followers = 2,
        .followers = {{500, "pg 2"}, {UINT64_C(0x16B374D848), "pg3"}},
    };
    str_copy(r.switchover_to, sizeof(r.switchover_to), "pg 3");
    str_copy(r.cluster, sizeof(r.cluster), "prod");
    r.memory.writer_start = 1763690000123456;
    r.memory.quorum = (struct quorum_record){.secret = 0xabcdef012345, .n = 2};
    r.memory.quorum.c[0] = (struct quorum_config){.k = 0};
    r.memory.quorum.c[1] = (struct quorum_config){.k = 1, .n = 2, .members = {"pg2", "pg3"}};
    r.memory.plan = (struct quorum_record){.secret = 7, .n = 1};
    r.memory.plan.c[0] = (struct quorum_config){.k = 1, .n = 1, .members = {"pg3"}};
    str_copy(r.memory.writer, sizeof(r.memory.writer), "pg1");
    str_copy(r.memory.target, sizeof(r.memory.target), "pg2:5433");
    str_copy(r.memory.fenced, sizeof(r.memory.fenced), "pg 9");
    str_copy(r.memory.demoted, sizeof(r.memory.demoted), "pg 8");
    str_copy(r.drained[0], TOPO_NAME_MAX, "pg3");
    str_copy(r.drained[1], TOPO_NAME_MAX, "pg4");
    return r;
}

static void assert_same(const struct journal_record *a, const struct journal_record *b)
{
    assert_string_equal(a->cluster, b->cluster);
    assert_int_equal(a->memory.epoch, b->memory.epoch);
    assert_true(a->switchover_at == b->switchover_at);
    assert_true(a->switchover_accepts_loss == b->switchover_accepts_loss);
    assert_string_equal(a->switchover_to, b->switchover_to);
    assert_int_equal(a->memory.system_identifier, b->memory.system_identifier);
    assert_int_equal(a->memory.timeline, b->memory.timeline);
    assert_int_equal(a->memory.writer_lsn, b->memory.writer_lsn);
    assert_int_equal(a->memory.admitted_lsn, b->memory.admitted_lsn);
    assert_int_equal(a->memory.judged_start, b->memory.judged_start);
    assert_string_equal(a->memory.writer, b->memory.writer);
    assert_string_equal(a->memory.target, b->memory.target);
    assert_string_equal(a->memory.fenced, b->memory.fenced);
    assert_string_equal(a->memory.demoted, b->memory.demoted);
    assert_int_equal(a->memory.step, b->memory.step);
    assert_int_equal(a->memory.kind, b->memory.kind);
    assert_int_equal(a->memory.writer_start, b->memory.writer_start);
    assert_memory_equal(&a->memory.quorum, &b->memory.quorum, sizeof(a->memory.quorum));
    assert_memory_equal(&a->memory.plan, &b->memory.plan, sizeof(a->memory.plan));
    assert_int_equal(a->version_reserved, b->version_reserved);
    assert_int_equal(a->maintenance, b->maintenance);
    assert_memory_equal(&a->mark, &b->mark, sizeof(a->mark));
    assert_int_equal(a->planned, b->planned);
    assert_int_equal(a->n_drained, b->n_drained);
    for (int i = 0; i < a->n_drained; i++)
        assert_string_equal(a->drained[i], b->drained[i]);
    assert_int_equal(a->n_followers, b->n_followers);
    for (int i = 0; i < a->n_followers; i++) {
        assert_int_equal(a->followers[i].lsn, b->followers[i].lsn);
        assert_string_equal(a->followers[i].name, b->followers[i].name);
    }
}

static void round_trip(void **state)
{
    (void)state;
    char text[JOURNAL_TEXT_MAX];
    struct err e = {0};
    struct journal_record in = sample(), out;
    const int n = journal_encode(&in, text, sizeof(text), &e);
    assert_true(n > 0);
    assert_int_equal(journal_decode(text, (size_t)n, &out, &e), 0);
    assert_same(&in, &out);
    /* A first start: everything empty. */
    struct journal_record none = {.cluster = "c"};
    const int m = journal_encode(&none, text, sizeof(text), &e);
    assert_true(m > 0);
    assert_int_equal(journal_decode(text, (size_t)m, &out, &e), 0);
    assert_same(&none, &out);
}

/* Older versions take the last line of a key, and refuse a new key. */
static void raised_position_comes_last(void **state)
{
    (void)state;
    char text[JOURNAL_TEXT_MAX];
    struct err e = {0};
    struct journal_record in = {.cluster = "c", .memory.writer_lsn = 100};
    decide_raise_lsn(&in.memory, 200);
    decide_raise_lsn(&in.memory, 300);
    assert_true(journal_encode(&in, text, sizeof(text), &e) > 0);
    assert_non_null(strstr(text, "\ntimeline 0\nwriter_lsn 100\nwriter_lsn 300\nwriter \n"));
    decide_set_lsn(&in.memory, 250);
    assert_true(journal_encode(&in, text, sizeof(text), &e) > 0);
    assert_non_null(strstr(text, "\ntimeline 0\nwriter_lsn 250\nwriter \n"));
}

static void full_record_fits(void **state)
{
    (void)state;
    char text[JOURNAL_TEXT_MAX];
    struct err e = {0};
    struct journal_record in = sample(), out;
    in.n_drained = in.n_followers = TOPO_NODES_MAX;
    for (int i = 0; i < TOPO_NODES_MAX; i++) {
        memset(in.drained[i], 'a' + i % 26, TOPO_NAME_MAX - 1);
        in.drained[i][TOPO_NAME_MAX - 1] = '\0';
        in.followers[i].lsn = UINT64_MAX;
        memcpy(in.followers[i].name, in.drained[i], TOPO_NAME_MAX);
    }
    const int n = journal_encode(&in, text, sizeof(text), &e);
    assert_true(n > 0);
    assert_int_equal(journal_decode(text, (size_t)n, &out, &e), 0);
    assert_same(&in, &out);
    char small[64];
    assert_int_equal(journal_encode(&in, small, sizeof(small), &e), ERR_LIMIT);
}

/* Every shorter prefix, and every single changed byte, is refused. */
static void damage_is_seen(void **state)
{
    (void)state;
    char text[JOURNAL_TEXT_MAX];
    struct err e = {0};
    struct journal_record in = sample(), out;
    const int n = journal_encode(&in, text, sizeof(text), &e);
    for (int i = 0; i < n; i++)
        assert_int_equal(journal_decode(text, (size_t)i, &out, &e), ERR_PROTO);
    for (int i = 0; i < n; i++) {
        text[i] ^= 1;
        assert_int_equal(journal_decode(text, (size_t)n, &out, &e), ERR_PROTO);
        text[i] ^= 1;
    }
    text[n] = 'x';
    assert_int_equal(journal_decode(text, (size_t)n + 1, &out, &e), ERR_PROTO);
}

static void another_format_is_refused(void **state)
{
    (void)state;
    struct err e = {0};
    struct journal_record out;
    static const char newer[] = "tanist-journal 2\nend 0000000000000000\n";
    assert_int_equal(journal_decode(newer, sizeof(newer) - 1, &out, &e), ERR_PROTO);
    assert_non_null(strstr(e.text, "format 2"));
    assert_int_equal(journal_decode("", 0, &out, &e), ERR_PROTO);
    assert_int_equal(journal_decode("hello\n", 6, &out, &e), ERR_PROTO);
}

static void remove_folder(const char *dir)
{
    char command[64];
    snprintf(command, sizeof(command), "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

static void on_disk(void **state)
{
    (void)state;
    char dir[] = "/tmp/test_journal_XXXXXX", path[128];
    struct err e = {0};
    struct journal_record in = sample(), out;
    struct stat st;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(journal_load(dir, "prod", &out, &e), ERR_NOTFOUND);
    assert_int_equal(journal_store(dir, &in, &e), 0);
    assert_int_equal(journal_load(dir, "prod", &out, &e), 0);
    assert_same(&in, &out);
    in.memory.epoch = 43;
    assert_int_equal(journal_store(dir, &in, &e), 0);
    assert_int_equal(journal_load(dir, "prod", &out, &e), 0);
    assert_int_equal(out.memory.epoch, 43);
    /* A shorter record leaves nothing of the one that the spare file had. */
    in.n_drained = 0;
    assert_int_equal(journal_store(dir, &in, &e), 0);
    assert_int_equal(journal_load(dir, "prod", &out, &e), 0);
    assert_same(&in, &out);
    /* Nobody else may read it. */
    snprintf(path, sizeof(path), "%s/prod.journal", dir);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    /* Another cluster's file under our name is not ours. */
    char other[128];
    snprintf(other, sizeof(other), "%s/other.journal", dir);
    assert_int_equal(rename(path, other), 0);
    assert_int_equal(journal_load(dir, "other", &out, &e), ERR_PROTO);
    remove_folder(dir);
    assert_int_equal(journal_store(dir, &in, &e), ERR_IO);
}

/* A start as root, once, in the folder of the service's user. */
static void belongs_to_the_folders_owner(void **state)
{
    (void)state;
    enum { SOMEBODY = 12345 };
    char dir[] = "/tmp/test_journal_XXXXXX", path[128];
    struct err e = {0};
    struct journal_record in = sample();
    struct stat st;
    if (geteuid() != 0)
        skip();
    assert_non_null(mkdtemp(dir));
    assert_int_equal(chown(dir, SOMEBODY, SOMEBODY), 0);
    assert_int_equal(journal_store(dir, &in, &e), 0);
    snprintf(path, sizeof(path), "%s/prod.journal", dir);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_uid, SOMEBODY);
    assert_int_equal(st.st_gid, SOMEBODY);
    remove_folder(dir);
}

/* Each in a process of its own; the result is its exit status. */
static int as_user(uid_t uid, int (*run)(const char *dir), const char *dir)
{
    int status = 0;
    const pid_t pid = fork();
    if (pid == 0)
        _exit(setuid(uid) == 0 ? run(dir) : 99);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 98;
}

static int is_told_whose_it_is(const char *dir)
{
    struct err e = {0};
    struct journal_record out;
    if (journal_load(dir, "prod", &out, &e) != ERR_IO)
        return 1;
    return strstr(e.text, "prod.journal: Permission denied: it belongs to root") &&
                   strstr(e.text, "chown -R")
               ? 0
               : 2;
}

static void root_left_a_journal(void **state)
{
    (void)state;
    char dir[] = "/tmp/test_journal_XXXXXX";
    struct err e = {0};
    struct journal_record in = sample();
    if (geteuid() != 0)
        skip();
    assert_non_null(mkdtemp(dir));
    assert_int_equal(journal_store(dir, &in, &e), 0);
    assert_int_equal(chmod(dir, 0755), 0);
    assert_int_equal(as_user(12345, is_told_whose_it_is, dir), 0);
    remove_folder(dir);
}

static int is_refused(const char *dir)
{
    struct err e = {0};
    char pid[32];
    int lock;
    snprintf(pid, sizeof(pid), "process %d of ", (int)getppid());
    if (statefile_lock(dir, "other", &lock, &e) != 0)
        return 1;
    return statefile_lock(dir, "prod", &lock, &e) == ERR_STATE && strstr(e.text, pid) ? 0 : 2;
}

static int is_free(const char *dir)
{
    struct err e = {0};
    int lock;
    return statefile_lock(dir, "other", &lock, &e) != 0;
}

static void one_process_has_it(void **state)
{
    (void)state;
    char dir[] = "/tmp/test_journal_XXXXXX";
    struct err e = {0};
    int lock, again;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(statefile_lock(dir, "prod", &lock, &e), 0);
    close(lock); /* handed over, and taken back */
    assert_int_equal(statefile_lock(dir, "prod", &again, &e), 0);
    assert_int_equal(as_user(geteuid(), is_refused, dir), 0);
    assert_int_equal(as_user(geteuid(), is_free, dir), 0); /* the one that had it is gone */
    remove_folder(dir);
    assert_int_equal(statefile_lock(dir, "prod", &lock, &e), 0); /* no folder, nothing to keep */
}

/* The folder's owner must not make a start as root write to a file of root's. */
static void links_are_not_followed(void **state)
{
    (void)state;
    char dir[] = "/tmp/test_journal_XXXXXX", command[256], path[64];
    struct err e = {0};
    int lock = -1;
    assert_non_null(mkdtemp(dir));
    snprintf(command, sizeof(command),
             "cd %s && echo kept >own && ln -s own soft.new && ln own hard.new && "
             "ln -s own soft.lock && ln own hard.lock",
             dir);
    assert_int_equal(system(command), 0);
    for (int hard = 0; hard < 2; hard++) {
        const char *name = hard ? "hard" : "soft";
        snprintf(path, sizeof(path), "%s/%s", dir, name);
        assert_int_equal(statefile_replace(dir, path, slice_of("new"), &e), 0);
        assert_int_equal(statefile_lock(dir, name, &lock, &e), hard ? 0 : ERR_IO);
    }
    close(lock);
    snprintf(command, sizeof(command), "grep -qx kept %s/own && grep -qx new %s/soft && rm -r %s",
             dir, dir, dir);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(round_trip),
        cmocka_unit_test(raised_position_comes_last),
        cmocka_unit_test(full_record_fits),
        cmocka_unit_test(damage_is_seen),
        cmocka_unit_test(another_format_is_refused),
        cmocka_unit_test(on_disk),
        cmocka_unit_test(belongs_to_the_folders_owner),
        cmocka_unit_test(root_left_a_journal),
        cmocka_unit_test(one_process_has_it),
        cmocka_unit_test(links_are_not_followed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
