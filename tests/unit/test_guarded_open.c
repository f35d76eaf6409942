/* Another user's link leads root only to that user's files. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "replication/base/attrs.h"
#include "replication/base/guarded_open.h"

enum { NOBODY = 65534 };

/* Returns 0 or the errno. */
static int result_of(const char *path, uid_t trusted)
{
    const int fd = guarded_open_trusting(path, O_RDONLY, trusted);
    return fd < 0 ? errno : close(fd);
}

static void links_lead_only_to_files_of_their_owner(void **state)
{
    (void)state;
    static const struct {
        const char *name, *target;
    } links[] = {{"to-own", "own"},      {"to-root", "/etc/passwd"}, {"folder", "/etc"},
                 {"here", "."},          {"twice", "here/to-root"},  {"circle", "circle"},
                 {"dangling", "missing"}};
    static const struct {
        const char *path;
        /* The result if root is the one who is trusted, and if the links' owner is. */
        int of_other, of_own;
    } t[] = {{"own", 0, 0},
             {"/etc//./passwd", 0, 0},
             {"to-own", 0, 0},
             {"here/here/own", 0, 0},
             {"here/", 0, 0},
             {"to-root", ELOOP, 0},
             {"folder/passwd", ELOOP, 0},
             {"twice", ELOOP, 0},
             {"circle", ELOOP, ELOOP},
             {"dangling", ENOENT, ENOENT},
             {"own/below", ENOTDIR, ENOTDIR},
             {"", ENOENT, ENOENT}};
    char dir[] = "/tmp/tanist-links-XXXXXX";
    const uid_t user = geteuid() ? geteuid() : NOBODY;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(chdir(dir), 0);
    assert_int_equal(close(open("own", O_CREAT | O_WRONLY | O_CLOEXEC, 0600)), 0);
    assert_int_equal(chown("own", user, (gid_t)-1), 0);
    assert_int_equal(chown(".", user, (gid_t)-1), 0);
    for (size_t i = 0; i < ARRAY_LEN(links); i++) {
        assert_int_equal(symlink(links[i].target, links[i].name), 0);
        assert_int_equal(lchown(links[i].name, user, (gid_t)-1), 0);
    }
    for (size_t i = 0; i < ARRAY_LEN(t); i++)
        if (result_of(t[i].path, 0) != t[i].of_other || result_of(t[i].path, user) != t[i].of_own)
            fail_msg("\"%s\"", t[i].path);
    for (size_t i = 0; i < ARRAY_LEN(links); i++)
        assert_int_equal(unlink(links[i].name), 0);
    assert_int_equal(unlink("own"), 0);
    assert_int_equal(rmdir(dir), 0);
}

static void a_pipe_of_the_shell_is_opened(void **state)
{
    (void)state;
    char path[32];
    int ends[2];
    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    snprintf(path, sizeof(path), "/dev/fd/%d", ends[0]);
    assert_int_equal(result_of(path, 0), 0);
    assert_int_equal(close(ends[0]) | close(ends[1]), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(links_lead_only_to_files_of_their_owner),
        cmocka_unit_test(a_pipe_of_the_shell_is_opened),
    };
    return cmocka_run_group_tests_name("guarded_open", tests, NULL, NULL);
}
