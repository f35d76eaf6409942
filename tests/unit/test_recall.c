/* What a peer that does not read gets when the connection is closed: all that was sent, or only what it had already. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/recall.h"
#include "connected_pair.h"

/* Sends up to n bytes; tells whether all of them arrive. */
static bool arrives(bool recall, size_t n)
{
    static uint8_t bytes[256 * 1024];
    int fd[2];
    connected_pair(fd, 4096);
    const ssize_t sent = send(fd[1], bytes, n, 0);
    assert_true(sent >= 0);
    if (recall)
        assert_int_equal(recall_unconfirmed(fd[1]), n > 0);
    close(fd[1]);
    ssize_t total = 0, now;
    while ((now = recv(fd[0], bytes, sizeof(bytes), 0)) > 0)
        total += now;
    assert_int_equal(now < 0, total < sent);
    close(fd[0]);
    return total == sent;
}

static void closed_while_sending(void **state)
{
    (void)state;
    assert_true(arrives(false, 256 * 1024));
    assert_false(arrives(true, 256 * 1024));
    assert_true(arrives(true, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(closed_while_sending)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
