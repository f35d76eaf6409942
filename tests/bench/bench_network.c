/* bench_network MICROSECONDS PORT TARGET: forwards connections between two loopback ports, and
 * delays each direction by that time. Relay.pm is too slow for fractions of a millisecond. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { PACKETS_MAX = 32, PACKET_MAX = 16384, NSEC_PER_SEC = 1000000000 };

struct packet {
    int64_t due;
    int to;
    ssize_t len; /* A length below 1 ends the connection. */
    char bytes[PACKET_MAX];
};

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * NSEC_PER_SEC + t.tv_nsec;
}

/* Serves one connection until a side closes it. All packets have the same delay, so one queue
 * keeps both directions in order. */
static void forward(const int sides[2], int64_t delay_ns)
{
    static struct packet queue[PACKETS_MAX];
    for (unsigned sent = 0, received = 0;;) {
        const struct packet *head = sent != received ? &queue[sent % PACKETS_MAX] : NULL;
        const int64_t left = head ? head->due - now_ns() : 0;
        if (head && left <= 0) {
            if (head->len < 1 || write(head->to, head->bytes, (size_t)head->len) != head->len)
                return;
            sent++;
            continue;
        }
        const struct timespec timeout = {left / NSEC_PER_SEC, left % NSEC_PER_SEC};
        struct pollfd ready[2] = {{sides[0], POLLIN, 0}, {sides[1], POLLIN, 0}};
        const bool has_room = received - sent + 2 <= PACKETS_MAX;
        if (ppoll(ready, has_room ? 2 : 0, head ? &timeout : NULL, NULL) < 0)
            return;
        for (int i = 0; i < 2; i++) {
            if (!ready[i].revents)
                continue;
            struct packet *p = &queue[received++ % PACKETS_MAX];
            p->due = now_ns() + delay_ns;
            p->to = sides[1 - i];
            p->len = read(sides[i], p->bytes, sizeof(p->bytes));
        }
    }
}

/* Returns a socket that listens on the port or is connected to it. Ends the process on failure. */
static int open_socket(const char *port, bool listens)
{
    const struct sockaddr_in in = {.sin_family = AF_INET,
                                   .sin_port = htons((uint16_t)strtoul(port, NULL, 10)),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct sockaddr *address = (const struct sockaddr *)&in;
    const int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) ||
        (listens ? bind(fd, address, sizeof(in)) || listen(fd, SOMAXCONN)
                 : connect(fd, address, sizeof(in)))) {
        perror(port);
        _exit(1);
    }
    return fd;
}

int main(int argc, char **argv)
{
    if (argc != 4 || signal(SIGCHLD, SIG_IGN) == SIG_ERR)
        return 2;
    prctl(PR_SET_TIMERSLACK, 1UL);
    const int listener = open_socket(argv[2], true);
    for (int client; (client = accept(listener, NULL, NULL)) >= 0; close(client)) {
        if (fork() != 0)
            continue;
        close(listener);
        forward((const int[]){client, open_socket(argv[3], false)},
                1000 * strtoll(argv[1], NULL, 10));
        return 0;
    }
    return 1;
}
