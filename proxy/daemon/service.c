#include "service.h"

#include <errno.h>
#include <sys/un.h>
#include <unistd.h>

#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "proxy/net/inherited.h"

enum { FIRST_SOCKET = 3, SOCKETS_MAX = 65536 };

/* Returns the number in a variable, or 0. The variable is removed, because a process that we start is given other sockets. */
static uint64_t take_number(const char *variable)
{
    uint64_t n = 0;
    const bool valid = slice_to_u64(slice_of(getenv(variable)), &n);
    (void)unsetenv(variable);
    return valid ? n : 0;
}

void service_sockets(struct inherited *in)
{
    const uint64_t pid = take_number("LISTEN_PID"), n = take_number("LISTEN_FDS");
    (void)unsetenv("LISTEN_FDNAMES");
    if (pid != (uint64_t)getpid() || n > SOCKETS_MAX)
        return;
    for (int fd = FIRST_SOCKET; fd < FIRST_SOCKET + (int)n; fd++)
        if (inherited_add(in, fd))
            inherited_hold(in, fd);
}

static void notify_manager(const char *message)
{
    const struct slice name = slice_of(getenv("NOTIFY_SOCKET"));
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    const bool abstract = slice_starts(name, "@");
    if (!(abstract || slice_starts(name, "/")) || name.n > sizeof(to.sun_path))
        return;
    memcpy(to.sun_path, name.p, name.n);
    if (abstract)
        to.sun_path[0] = '\0';
    const socklen_t length = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + name.n);
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    while (sendto(fd, message, strlen(message), MSG_NOSIGNAL, (struct sockaddr *)&to, length) < 0)
        if (errno != EINTR)
            break;
    close(fd);
}

void service_ready(void)
{
    notify_manager("READY=1");
}

/* systemd compares with its own CLOCK_MONOTONIC; ours goes on while the machine sleeps. */
void service_reloading(void)
{
    char message[64];
    (void)snprintf(message, sizeof(message), "RELOADING=1\nMONOTONIC_USEC=%lld",
                   (long long)clock_monotonic());
    notify_manager(message);
}

void service_stopping(void)
{
    notify_manager("STOPPING=1");
}

void service_hands_over(int pid)
{
    char message[32];
    (void)snprintf(message, sizeof(message), "MAINPID=%d", pid);
    notify_manager(message);
}
