/* Which defaults a session takes along to a backend that has logged in with others, and which
 * start-up parameters need a login of their own. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "proxy/core/session/login_defaults.h"
#include "proxy/core/session/resets.h"

enum { TEXT_ROOM = 8400 };

static struct slice hex_of(const char *text, size_t n, char out[TEXT_ROOM])
{
    for (size_t i = 0; i < n; i++)
        snprintf(out + 2 * i, 3, "%02x", (uint8_t)text[i]);
    return (struct slice){out, 2 * n};
}

static void from_options(struct params *p, const char *options)
{
    struct err e;
    params_init(p);
    assert_int_equal(params_set_options(p, options, &e), 0);
}

/* Each word is a row: its kind, in upper case if the role cannot set the value; name=value; and the
 * built-in value behind a bar. */
static void take_rows(struct login_reading *r, const char *rows, const char *startup)
{
    static struct params hidden;
    from_options(&hidden, startup);
    for (size_t n; *rows; rows += n + (rows[n] == ' ')) {
        char pair[TEXT_ROOM], built_in[TEXT_ROOM];
        const char kind = str_lower(*rows);
        const size_t end = strcspn(rows, "| ");
        n = strcspn(rows, " ");
        const struct slice row[LOGIN_COLUMNS] = {
            [LOGIN_KIND] = {&kind, 1},
            [LOGIN_PAIR] = hex_of(rows + 1, end - 1, pair),
            [LOGIN_SETTABLE] = slice_of(kind == *rows ? "t" : "f"),
            [LOGIN_BUILT_IN] =
                end < n ? hex_of(rows + end + 1, n - end - 1, built_in) : (struct slice){0}};
        login_defaults_take(r, row, &hidden);
    }
}

static const struct params *record_of(struct login_reading *r, const char *rows,
                                      const char *startup)
{
    *r = (struct login_reading){0};
    take_rows(r, rows, startup);
    login_defaults_end(r);
    return &r->record;
}

static void assert_params(const struct params *got, const char *options)
{
    static struct params want;
    from_options(&want, options);
    assert_int_equal(got->len, want.len);
    assert_memory_equal(got->kv, want.kv, want.len);
}

static const struct change {
    const char *own, *other, *base, *base_after, *lost;
} changes[] = {
    /* A value is changed, taken away, or set for the first time. */
    {"aTimeZone=A vtimezone=A|GMT z", "aTimeZone=B vtimezone=B|GMT z", "", "-c timezone=A", NULL},
    {"ajit=off vjit=off|on z", "z", "", "-c jit=off", NULL},
    {"vtimezone=File|GMT z", "aTimeZone=B vtimezone=B|GMT z", "", "-c timezone=File", NULL},
    {"z", "asearch_path=b vsearch_path=b|public z", "", "-c search_path=public", NULL},
    {"z", "arole=r z", "", "-c role=none", NULL},
    {"arole=r z", "z", "", "-c role=r", NULL},
    {"aapp.t=\xe9 z", "aapp.t=2 z", "", "-c app.t=\xe9", NULL},
    {"aDateStyle=ISO vdatestyle=ISO,DMY|ISO,MDY z", "z", "", "-c datestyle=ISO,DMY", NULL},
    /* The last row of a setting is in force. */
    {"aapp.t=1 aapp.t=2 z", "aapp.t=1 z", "", "-c app.t=2", NULL},
    /* These need nothing. */
    {"aapp.t=1 vjit=off|on z", "aapp.t=1 z", "", "", NULL},
    {"z", "aapp.t=1 z", "-c app.t=own", "-c app.t=own", NULL},
    {"z", "atanist.route=primary atcp_keepalives_idle=5 z", "", "", NULL},
    /* No command makes a backend forget a custom setting. */
    {"z", "aapp.t=1 z", "", "", "app.t"},
    {"z", "aapp.free=1 apgaudit.log=all z", "", "", NULL},
    /* The role may not set these. */
    {"z", "asession_replication_role=replica Vsession_replication_role=replica|origin z", "", "",
     "session_replication_role"},
    {"alo_compat_privileges=on Vlo_compat_privileges=on|off z", "z", "", "",
     "lo_compat_privileges"},
    {"z", "alo_compat_privileges=off Vlo_compat_privileges=off|off z", "", "", NULL},
    {"z", "alo_compat_privileges=on Vlo_compat_privileges=off|off z", "", "",
     "lo_compat_privileges"},
    {"z", "alog_statement=all Vlog_statement=all|none z", "", "", NULL},
    {"asession_preload_libraries=a z", "z", "", "", NULL},
    {"Aapp.t=too-long z", "z", "", "", "app.t"},
    /* The role may not read pg_settings. */
    {"asearch_path=a alog_statement=all", "", "", "-c search_path=a", NULL},
    {"", "asearch_path=b", "", "", "search_path"},
};

static void test_changes(void **state)
{
    (void)state;
    static struct login_reading a, b;
    static struct params base;
    for (const struct change *c = changes; c < changes + ARRAY_LEN(changes); c++) {
        const struct params *own = record_of(&a, c->own, ""), *other = record_of(&b, c->other, "");
        from_options(&base, c->base);
        const char *lost = login_defaults_keep(own, other, "app.free", &base);
        assert_string_equal(lost ? lost : "", c->lost ? c->lost : "");
        assert_params(&base, c->base_after);
        if (lost || strcmp(c->base, c->base_after) != 0)
            assert_int_not_equal(login_defaults_key(own), login_defaults_key(other));
    }
}

static void test_key_ignores_the_files(void **state)
{
    (void)state;
    static struct login_reading a, b;
    assert_int_equal(login_defaults_key(record_of(&a, "aapp.t=1 vjit=off|on z", "")),
                     login_defaults_key(record_of(&b, "aapp.t=0 aapp.t=1", "")));
    assert_int_not_equal(login_defaults_key(record_of(&a, "", "")), 0);
}

static void test_hidden_default_is_unknown(void **state)
{
    (void)state;
    static struct login_reading a, b;
    static struct params base;
    const struct params *own =
        record_of(&a, "vsearch_path=tenant|public z", "-c search_path=tenant");
    const struct params *other = record_of(&b, "asearch_path=b vsearch_path=b|public z", "");
    assert_null(login_defaults_value(own, "search_path"));
    assert_string_equal(login_defaults_keep(own, other, "", &base), "search_path");
    assert_int_equal(base.n, 0);

    /* Only the session's own record must have the value. */
    own = record_of(&a, "z", "");
    other = record_of(&b, "asearch_path=b vsearch_path=tenant|public z", "-c search_path=tenant");
    assert_null(login_defaults_keep(own, other, "", &base));
    assert_params(&base, "-c search_path=public");
}

static void test_too_many_settings(void **state)
{
    (void)state;
    static struct login_reading r[3];
    static struct params base;
    char row[32];
    for (size_t i = 0; i < ARRAY_LEN(r); i++) {
        for (unsigned n = 0; n <= PARAMS_MAX; n++) {
            snprintf(row, sizeof(row), "aapp.n%u=%d", n, n == PARAMS_MAX && i == 2);
            take_rows(&r[i], row, "");
        }
        login_defaults_end(&r[i]);
    }
    assert_int_equal(login_defaults_key(&r[0].record), login_defaults_key(&r[1].record));
    assert_int_not_equal(login_defaults_key(&r[0].record), login_defaults_key(&r[2].record));
    assert_non_null(login_defaults_keep(&r[0].record, &r[2].record, "", &base));
}

static void test_settings_of_a_login(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"-c application_name=a -c tanist.route=primary -c tcp_user_timeout=9", ""},
        {"-c client_encoding=UTF8", ""},
        {"-c client_encoding=SJIS", "-c client_encoding=SJIS"},
        {"-c timezone=UTC -c search_path=a", "-c timezone=UTC -c search_path=a"},
        {"-c role=r -c app.t=1", "-c role=r -c app.t=1"},
        {"-c role=r -c session_authorization=u -c app.t=1", "-c app.t=1"},
    };
    static struct login_reading r;
    static struct params base, selected;
    const struct params *record = record_of(&r, "vclient_encoding=UTF8| vtimezone=UTC| z", "");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        from_options(&base, rows[i][0]);
        resets_select_for_login(&base, record, &selected);
        assert_params(&selected, rows[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_changes),
        cmocka_unit_test(test_key_ignores_the_files),
        cmocka_unit_test(test_hidden_default_is_unknown),
        cmocka_unit_test(test_too_many_settings),
        cmocka_unit_test(test_settings_of_a_login),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
