/* Password files as people save them: what libpq would pass over in silence has a message. */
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

#include "replication/base/str.h"
#include "replication/pg/passfile.h"

static char path[256];

static const char *problem_of(const char *text, size_t n, mode_t mode)
{
    static char out[512];
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(text, 1, n, f), n);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(chmod(path, mode), 0);
    return passfile_problem(path, false, out, sizeof(out));
}

static void saved(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t n;
        const char *problem;
    } t[] = {
        {"", 0, NULL},
        {"# mine\n*:*:*:tanist:secret\n", 27, NULL},
        {"*:*:*:tanist:se:cret\r\n\r\n", 24, NULL},
        {"h\\:1:*:*:tanist:x\n  \n", 21, NULL},
        {"\xef\xbb\xbf*:*:*:tanist:secret\n", 23, "byte-order mark"},
        {"\xff\xfe*\0:\0", 6, "UTF-16"},
        {"*\0:\0*\0", 6, "UTF-16"},
        {"*:*:*:a:b\r*:*:*:tanist:secret\r", 30, "CR alone"},
        {"*:*:*:a:b\n*;*;*;tanist;secret\n", 30, ":2: the line is not host:port"},
        {"h\\:1:*:*:x", 10, "is not host:port"},
    };
    for (size_t i = 0; i < ARRAY_LEN(t); i++) {
        const char *got = problem_of(t[i].text, t[i].n, 0600);
        if (!t[i].problem != !got || (got && !strstr(got, t[i].problem)))
            fail_msg("row %zu: got %s, not %s", i, got ? got : "nothing",
                     t[i].problem ? t[i].problem : "nothing");
    }
    assert_non_null(strstr(problem_of("", 0, 0640), "chmod 600"));
    assert_int_equal(unlink(path), 0);
    char out[512];
    assert_non_null(strstr(passfile_problem(path, false, out, sizeof(out)), "No such file"));
}

static void repeated_lines(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        mode_t mode;
        const char *passwords;
    } t[] = {
        {"*:*:*:tanist:new\n# note\n*:*:*:tanist:old\r\n", 0600, "new old "},
        {"*:*:*:tanist:new\n*:*:*:tanist:old\n", 0640, ""},
        {"*:*:*:tanist:new\n*:*:*:*:other\n*:*:*:app:third\n", 0600, "new "},
        {"b:*:*:tanist:other\n\\:\\:1:5432:db:tanist:a\\:b\n*:*:*:tanist:c\n", 0600, "a:b "},
        {"#*:*:*:tanist:a\n*:*:*:tanist\n*:*:*:tanist:\n*:5433:*:tanist:b", 0600, ""},
        {"*:*:*:*:1\n*:*:*:*:2\n*:*:*:*:3\n*:*:*:*:4\n*:*:*:*:5\n", 0600, "1 2 3 4 "},
    };
    for (size_t i = 0; i < ARRAY_LEN(t); i++) {
        char got[64];
        struct strbuf b;
        struct passfile_passwords found;
        (void)problem_of(t[i].text, strlen(t[i].text), t[i].mode);
        passfile_read(path, &(struct passfile_login){"::1", "5432", "db", "tanist"}, &found);
        strbuf_init(&b, got, sizeof got);
        for (int k = 0; k < found.n; k++)
            strbuf_addf(&b, "%s ", found.at[k]);
        assert_string_equal(got, t[i].passwords);
    }
    assert_int_equal(unlink(path), 0);
}

int main(void)
{
    const char *tmp = getenv("TMPDIR");
    snprintf(path, sizeof(path), "%s/test_passfile.%d", tmp ? tmp : "/tmp", (int)getpid());
    const struct CMUnitTest tests[] = {cmocka_unit_test(saved), cmocka_unit_test(repeated_lines)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
