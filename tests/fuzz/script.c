#include "script.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/core/cancel_key.h"
#include "proxy/core/takeover/carried.h"
#include "proxy/daemon/worker.h"
#include "proxy/net/fdpass.h"
#include "configs.h"
#include "daemon.h"
#include "fake_client.h"
#include "fake_manager.h"
#include "fake_node.h"
#include "script_commands.h"

enum {
    LINES_MAX = 400,
    /* Of all arguments together. */
    BYTES_MAX = 1024 * 1024,
    RESTARTS_MAX = 2,
    DESCRIPTORS_MAX = 128
};

/* A client between two daemons. */
struct arrival {
    int fd;
    uint8_t *session;
    size_t n;
};

static struct {
    struct slice rest;
    int lines, restarts;
    size_t bytes;
    /* The line ":restart" has ended the daemon, and the next one goes on with the script. */
    bool restarting;
    int n_arrivals;
    struct arrival arrivals[FAKE_CLIENTS_MAX];
} run;

static struct slice next_line(void)
{
    const char *end = memchr(run.rest.p, '\n', run.rest.n);
    const struct slice line = {run.rest.p, end ? (size_t)(end - run.rest.p) : run.rest.n};
    const size_t used = line.n + (end != NULL);
    run.rest = (struct slice){run.rest.p + used, run.rest.n - used};
    run.lines++;
    return line;
}

/* The result is borrowed until the next call. */
static struct slice unescape(struct slice text)
{
    static char out[BYTES_MAX];
    size_t n = 0;
    for (size_t i = 0; i < text.n; i++) {
        const int first = i + 1 < text.n ? str_hex_digit(text.p[i + 1]) : -1;
        const int second = i + 2 < text.n ? str_hex_digit(text.p[i + 2]) : -1;
        int byte = text.p[i] == '|' ? 0 : (uint8_t)text.p[i];
        size_t count = 1;
        if (text.p[i] == '\\' && first >= 0 && second >= 0) {
            byte = first * 16 + second;
            i += 2;
        } else if (text.p[i] == '~' && first >= 0 && first <= 10) {
            byte = 'x';
            count = (size_t)256 << first;
            i++;
        }
        if (run.bytes + n + count > BYTES_MAX)
            break;
        memset(out + n, byte, count);
        n += count;
    }
    run.bytes += n;
    return (struct slice){out, n};
}

/* ---- Peers ---- */

/* Returns false if the verb sends something. */
static bool change_socket(struct peer *p, char verb)
{
    if (verb == '_') {
        p->stalled ^= true;
    } else if (verb == '.' || verb == '!') {
        (void)peer_send(p);
        if (p->open)
            (void)shutdown(p->fd, SHUT_WR);
        if (verb == '!')
            peer_close(p);
    }
    return verb == '_' || verb == '.' || verb == '!';
}

static void connect_client(struct proxy *p, struct fake_client *c)
{
    const int i = (int)(c - fake_clients);
    const struct client_entry entry = c->entry;
    *c = (struct fake_client){.entry = entry, .entitled = p->conf->auth.method == METHOD_TRUST};
    proxy_count_client(p, 1);
    worker_give_client(p->workers[i % p->n_workers], peer_open(&c->peer, (char)('0' + i)), &entry);
}

static void choose_listener(struct fake_client *c, struct slice name)
{
    c->entry = (struct client_entry){.route_mode = slice_eq(name, "replica")   ? ROUTE_REPLICA
                                                   : slice_eq(name, "primary") ? ROUTE_PRIMARY
                                                                               : ROUTE_AUTO,
                                     .exempt = slice_eq(name, "exempt"),
                                     .needs_tls = slice_eq(name, "tls")};
}

static void client_line(struct proxy *p, struct fake_client *c, char verb, struct slice argument)
{
    struct peer *peer = &c->peer;
    if (verb == '@')
        choose_listener(c, argument);
    if (verb == '@' || change_socket(peer, verb))
        return;
    if (!peer->open)
        connect_client(p, c);
    /* A script that spells the password out may have found it in the mutations of another. */
    c->entitled |= verb == '+' || memmem(argument.p, argument.n, "sesame", 6);
    c->raw |= verb == '=';
    if (verb == '+' || verb == '?' || verb == '*')
        fake_client_login(c, argument, verb == '+' ? FAKE_PASSWORD : verb == '?' ? "wrong" : NULL);
    else if (verb == '^')
        fake_client_cancel(c, &fake_clients[script_number(argument, FAKE_CLIENTS_MAX - 1)]);
    else if (verb == '=')
        peer_add(peer, argument);
    else if (verb != '/')
        peer_add_message(peer, (uint8_t)verb, argument);
    peer->released =
        peer->out.n - (verb == '/' ? script_number(argument, (unsigned)peer->out.n) : 0);
}

/* Returns the bytes of the first n messages that are held, or of all that is held. */
static size_t held_bytes(const struct peer *p, unsigned n)
{
    size_t at = p->released;
    for (; n > 0 && at + FRAME_HEADER <= p->out.n; n--)
        at += 1 + (size_t)be32(p->out.p + at + 1);
    return (n == 0 && at < p->out.n ? at : p->out.n) - p->released;
}

/* What the script sends goes ahead of the answers that are held. */
static void server_line(struct peer *p, char verb, struct slice argument)
{
    const size_t n_held = p->out.n - p->released;
    const unsigned number = script_number(argument, (unsigned)n_held);
    if (change_socket(p, verb))
        return;
    if (verb == '>' || verb == '/') {
        p->released += verb == '>' ? held_bytes(p, number) : number;
        return;
    }
    fake_nodes.tampered = true;
    const size_t before = p->out.n;
    if (verb == '-') {
        peer_replace(p, p->released, held_bytes(p, number), &(struct message){0});
        return;
    }
    peer_replace(p, p->released, 0,
                 &(struct message){(uint8_t)verb, (const uint8_t *)argument.p, argument.n});
    if (verb == '=')
        peer_replace(p, p->released, FRAME_HEADER, &(struct message){0});
    p->released += p->out.n - before;
}

/* "N+MESSAGE" or "N-MESSAGE". */
static void plan_line(struct slice text)
{
    size_t at = 0;
    while (at < text.n && text.p[at] != '+' && text.p[at] != '-')
        at++;
    if (at == text.n)
        return;
    const uint8_t *rest = (const uint8_t *)text.p + at + 1;
    const size_t n = text.n - at - 1;
    fake_nodes_plan(script_number(text, UINT16_MAX), text.p[at] == '-',
                    &(struct message){n ? rest[0] : 0, rest + (n > 0), n - (n > 0)});
}

static void peer_line(struct proxy *p, struct slice line)
{
    const char name = line.p[0], verb = line.p[1];
    const struct slice text = {line.p + 2, line.n - 2};
    if (name >= '0' && name < '0' + FAKE_CLIENTS_MAX)
        client_line(p, &fake_clients[name - '0'], verb, unescape(text));
    else if (name == 't')
        plan_line(unescape((struct slice){line.p + 1, line.n - 1}));
    else if (fake_node_peer(name))
        server_line(fake_node_peer(name), verb, unescape(text));
}

/* ---- From one daemon to the next ---- */

static void add_arrival(int fd, struct slice session)
{
    uint8_t *copy = malloc(session.n);
    BUG_ON(!copy || run.n_arrivals == FAKE_CLIENTS_MAX);
    memcpy(copy, session.p, session.n);
    run.arrivals[run.n_arrivals++] = (struct arrival){fd, copy, session.n};
}

static void hand_over(struct proxy *p)
{
    static char session[2 * BYTES_MAX];
    struct fdpass_msg m;
    struct err e;
    int fds[2];
    BUG_ON(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, fds) != 0);
    for (int i = 0; i < p->n_workers; i++)
        worker_hand_over(p->workers[i], dup(fds[0]), true);
    daemon_settle(p);
    while (fdpass_recv(fds[1], &m, &e) == 0) {
        const ssize_t n = pread(m.fds[1], session, sizeof(session), 0);
        BUG_ON(m.n_fds != 2 || n <= 0);
        close(m.fds[1]);
        const bool valid = carried_check(session, (size_t)n, &e) == 0;
        /* The successor must accept every session that a daemon writes of what sound nodes said. */
        BUG_ON(!valid && !fake_nodes.tampered && (size_t)n < sizeof(session));
        if (valid && run.n_arrivals < FAKE_CLIENTS_MAX)
            add_arrival(m.fds[0], (struct slice){session, (size_t)n});
        else
            close(m.fds[0]);
    }
    close(fds[0]);
    close(fds[1]);
}

static void take_over(struct proxy *p)
{
    for (const struct arrival *a = run.arrivals; a < run.arrivals + run.n_arrivals; a++) {
        struct reader r = reader_of(a->session, a->n);
        struct carried k;
        carried_read(&r, &k);
        worker_give_session(p->workers[cancel_worker(k.pid, p->n_workers)], a->fd, a->session,
                            a->n);
    }
    run.n_arrivals = 0;
}

/* ---- The script ---- */

static void drive(struct proxy *p)
{
    char last = '\0';
    take_over(p);
    while (run.rest.n > 0 && run.lines < LINES_MAX && !run.restarting) {
        const struct slice line = next_line();
        const char name = line.n >= 2 ? line.p[0] : '\0';
        if (name != last || name == ':')
            daemon_settle(p);
        last = name;
        if (slice_eq(line, ":restart"))
            run.restarting = run.restarts++ < RESTARTS_MAX;
        else if (name == ':')
            script_command(p, (struct slice){line.p + 1, line.n - 1});
        else if (name)
            peer_line(p, line);
    }
    if (run.restarting)
        hand_over(p);
    else
        daemon_settle(p);
}

static int count_descriptors(void)
{
    struct pollfd all[DESCRIPTORS_MAX];
    for (int i = 0; i < DESCRIPTORS_MAX; i++)
        all[i] = (struct pollfd){.fd = i};
    int n = 0;
    BUG_ON(poll(all, DESCRIPTORS_MAX, 0) < 0);
    for (int i = 0; i < DESCRIPTORS_MAX; i++)
        n += !(all[i].revents & POLLNVAL);
    return n;
}

static void run_daemons(struct slice script, struct slice session)
{
    static const char config[] = ":config ";
    memset(&run, 0, sizeof(run));
    run.rest = script;
    const struct slice first = slice_starts(script, config) ? next_line() : slice_of(config);
    struct config *conf =
        configs_find((struct slice){first.p + strlen(config), first.n - strlen(config)});
    daemon_reset();
    fake_manager_reset();
    fake_clients_reset();
    if (session.n > 0)
        add_arrival(peer_open(&fake_clients[0].peer, '0'), session);
    do {
        run.restarting = false;
        daemon_run(conf, drive);
    } while (run.restarting);
    fake_clients_reset();
    fake_nodes_reset();
}

void script_run(struct slice script, struct slice session)
{
    static bool warm;
    /* The first daemon leaves what libraries keep for the life of the process. */
    if (!warm) {
        if (!peer_traces())
            log_set_fd(open("/dev/null", O_WRONLY | O_CLOEXEC));
        run_daemons(slice_of(":config scram\n0+user db\n1?md5 db\n"), (struct slice){0});
        warm = true;
    }
    const int descriptors = count_descriptors();
    run_daemons(script, session);
    BUG_ON(count_descriptors() != descriptors);
}
