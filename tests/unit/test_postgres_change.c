/* What `tanist postgres` sends, and the settings and rules that it refuses. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <string.h>

#include "replication/base/str.h"
#include "proxy/core/hba/hba_change.h"
#include "proxy/core/hba/hba_file.h"
#include "proxy/setup/core/setting_change.h"

static void statements(void **state)
{
    static const struct {
        const char *name, *value, *sql;
    } rows[] = {
        {"Work_Mem", "32MB", "SET \"work_mem\" = '32MB'"},
        {"work_mem", NULL, "RESET \"work_mem\""},
        {"app.text", "it's, \\", "SET \"app.text\" = E'it''s, \\\\'"},
        {"search_path", "\"$user\" , Public,\"A,\"\"b\"",
         "SET \"search_path\" = '$user', 'public', 'A,\"b'"},
        {"search_path", "", "SET \"search_path\" = ''"},
        {"shared_preload_libraries", "A,b", "SET \"shared_preload_libraries\" = 'A', 'b'"},
        {"shared_preload_libraries", "", NULL},
        {"search_path", "a,", NULL},
        {"search_path", "a b", NULL},
        {"search_path", "\"a", NULL},
        {"app.text", "a\nb", NULL},
    };
    char sql[256];
    struct strbuf b;
    struct setting_change c;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        strbuf_init(&b, sql, sizeof sql);
        c.value = rows[i].value;
        assert_true(setting_change_name(&c, rows[i].name));
        assert_int_equal(setting_change_sql(&c, &b, NULL), rows[i].sql ? 0 : ERR_INVALID);
        if (rows[i].sql)
            assert_string_equal(sql + strlen("ALTER SYSTEM "), rows[i].sql);
    }
    assert_false(setting_change_name(&c, ""));
    assert_false(setting_change_name(&c, "work_mem=1"));
    c = (struct setting_change){"local_preload_libraries", "a, $libdir/plugins/b"};
    strbuf_reset(&b);
    assert_int_equal(setting_change_load_sql(&c, &b, NULL), 0);
    assert_string_equal(sql, "LOAD '$libdir/plugins/a'; LOAD '$libdir/plugins/b'");
}

static void harmful_values(void **state)
{
    static const struct {
        const char *name;
        struct setting_change_facts facts;
        const char *refusal;
    } rows[] = {
        {"wal_level", {"replica", .next = "minimal"}, "no replica could stream"},
        {"wal_level", {"logical", .next = "replica"}, NULL},
        {"wal_level", {"logical", "replica", .logical_slots = 1}, "logical slot"},
        {"hot_standby", {"on", .next = "off"}, "could not log in"},
        {"wal_log_hints", {"on", .next = "off"}, "rewound"},
        {"wal_log_hints", {"off", .next = "off"}, NULL},
        {"wal_log_hints", {"on", "off", .checksums = true}, NULL},
        {"dynamic_library_path", {"$libdir", .next = "/opt"}, "keep $libdir"},
        {"max_wal_senders", {"10", .next = "6"}, "at least 7"},
        {"max_wal_senders", {"10", .next = "7"}, NULL},
        {"max_wal_senders", {"10", "7", .senders = 6}, "at least 8"},
        {"max_wal_senders", {"3", .next = "4"}, NULL},
        {"max_replication_slots", {"10", "4", .slots = 5}, "at least 5"},
        {"max_prepared_transactions", {"10", "0", .prepared = 1}, "at least 1"},
        {"max_connections", {"100", .next = "39"}, "at least 40"},
        {"max_connections", {"100", "100", .next_of_primary = "200"}, "its primary has 200"},
        {"work_mem", {"100", "64", .next_of_primary = "200"}, NULL},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct setting_change_facts f = rows[i].facts;
        struct err e = {0};
        f.nodes = f.members = 3;
        f.next_of_primary = f.next_of_primary ? f.next_of_primary : f.next;
        const int rc = setting_change_check(rows[i].name, &f, &e);
        if (rows[i].refusal ? rc != ERR_REFUSED || !strstr(e.text, rows[i].refusal) : rc != 0)
            fail_msg("row %zu: %s", i, e.text);
    }
}

static int on_read(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    (void)arg;
    *out = (struct hba_bytes){strdup(path), strlen(path)};
    return out->p ? 0 : err_set(e, ERR_NOMEM, "out of memory");
}

/* The file's name is its text. */
static struct hba *rules_of(const char *text)
{
    struct hba *h = hba_new();
    struct err e = {0};
    assert_int_equal(
        hba_add_file(h, HBA_FILE_RULES, text, &(struct hba_reader){.read_file = on_read}, &e), 0);
    return h;
}

static void changed_rules(void **state)
{
    static const struct {
        const char *before, *after;
        bool in_use;
        enum hba_change_verdict verdict;
    } rows[] = {
        {"host all all all trust", "host all tanist 10.0.0.0/8 md5", false, HBA_CHANGE_ADMITS},
        {"host all all all md5", "host all all 10.0.0.2/32 md5", false, HBA_CHANGE_LOCKS_OUT},
        {"host all all all md5", "hostnossl all all all md5", false, HBA_CHANGE_LOCKS_OUT},
        {"host all all pg1 md5", "host all all all reject", false, HBA_CHANGE_LOCKS_OUT},
        {"#", "#", true, HBA_CHANGE_LOCKS_OUT},
        {"#", "#", false, HBA_CHANGE_STILL_REFUSES},
        {"host all all all md5", "hostssl all all all cert", false, HBA_CHANGE_DEMANDS_MORE},
        {"host all all all md5", "host all all all gss", false, HBA_CHANGE_DEMANDS_MORE},
        {"hostssl all all all cert", "hostssl all all all cert", true, HBA_CHANGE_ADMITS},
        {"host all all all md5", "host all all pg1 md5", true, HBA_CHANGE_UNDECIDED},
    };
    const struct hba_roles none = {0};
    struct hba_login login = {
        .user = "tanist", .database = "postgres", .tls = true, .roles = &none};
    (void)state;
    assert_true(hba_address_parse("10.0.0.1", &login.address));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hba *before = rules_of(rows[i].before), *after = rules_of(rows[i].after);
        if (hba_change_judge(&(struct hba_change){before, after}, &login, rows[i].in_use) !=
            rows[i].verdict)
            fail_msg("row %zu", i);
        hba_unref(before);
        hba_unref(after);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(statements),
        cmocka_unit_test(harmful_values),
        cmocka_unit_test(changed_rules),
    };
    return cmocka_run_group_tests_name("postgres_change", tests, NULL, NULL);
}
