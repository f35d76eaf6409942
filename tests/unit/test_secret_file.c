/* Files with a secret: their modes, their first line, and the copy for libpq. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/secret_file.h"
#include "replication/base/str.h"

static char path[256];

static void save(const char *text, size_t n, mode_t mode)
{
    (void)unlink(path);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(text, 1, n, f), n);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(chmod(path, mode), 0);
}

static void test_modes(void **state)
{
    (void)state;
    static const struct {
        mode_t mode;
        bool by_default, with_group;
    } rows[] = {{0600, true, true},   {0400, true, true},   {0440, false, true},
                {0640, false, true},  {0660, false, false}, {0644, false, false},
                {0602, false, false}, {0404, false, false}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char out[8] = "";
        struct err e = {0};
        struct stat st;
        save("secret", 6, rows[i].mode);
        assert_int_equal(!secret_file_line(path, false, out, sizeof(out), &e), rows[i].by_default);
        assert_int_equal(!secret_file_line(path, true, out, sizeof(out), &e), rows[i].with_group);
        const int copy = secret_file_private_copy(path);
        assert_int_equal(copy >= 0, rows[i].with_group && !rows[i].by_default);
        if (copy < 0)
            continue;
        assert_int_equal(fstat(copy, &st), 0);
        assert_int_equal(st.st_mode & 0777, 0600);
        assert_int_equal(pread(copy, out, sizeof(out), 0), 6);
        assert_memory_equal(out, "secret", 6);
        assert_int_equal(close(copy), 0);
    }
}

static void test_first_line(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t n;
        const char *line, *error;
    } rows[] = {
        {"a b ", 4, "a b ", NULL},
        {"abc\nd", 5, "abc", NULL},
        {"abc\r\n", 5, "abc", NULL},
        {"1234567\nmore", 12, "1234567", NULL},
        {"12345678", 8, "", "more than 7 bytes"},
        {"", 0, "", "is empty"},
        {"\nabc", 4, "", "is empty"},
        {"a\0b\0", 4, "", "UTF-8"},
        {"\xef\xbb\xbfxy", 5, "", "byte-order mark"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char out[8];
        struct err e = {0};
        save(rows[i].text, rows[i].n, 0600);
        assert_int_equal(secret_file_line(path, false, out, sizeof(out), &e) != 0, !!rows[i].error);
        assert_string_equal(out, rows[i].line);
        assert_non_null(strstr(e.text, rows[i].error ? rows[i].error : ""));
    }
}

int main(void)
{
    const char *tmp = getenv("TMPDIR");
    snprintf(path, sizeof(path), "%s/test_secret_file.%d", tmp ? tmp : "/tmp", (int)getpid());
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_modes),
                                       cmocka_unit_test(test_first_line)};
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    (void)unlink(path);
    return failed;
}
