#include "log_queue.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "log.h"

enum { STACK_BYTES = 256 * 1024 };
static const uint64_t FLUSH_MAX_NS = 2'000'000'000;

/* Mutable file-scope data (listed in replication/README). `room` and `fd` are set before other
 * threads start, and the mutex guards the rest. */
static struct {
    /* The two parts of the queue; NULL: there is no queue. */
    char *room;
    int fd;
    uv_mutex_t mutex;
    uv_cond_t filled, emptied;
    /* The part that takes new lines, and their length. */
    char *part;
    size_t n;
    bool writes;
    /* Lines that were dropped behind those of `part`, and earlier ones that are not reported yet. */
    uint64_t dropping, dropped;
} queue;

/* A pipe takes whole lines of up to PIPE_BUF bytes in one piece, so they do not mix with those of
 * another process. */
static void write_lines(const char *p, size_t n)
{
    while (n > 0) {
        const char *last = memrchr(p, '\n', n < PIPE_BUF ? n : PIPE_BUF);
        const ssize_t put = write(queue.fd, p, last ? (size_t)(last - p) + 1 : n);
        if (put >= 0) {
            p += put;
            n -= (size_t)put;
        } else if (errno == EAGAIN) {
            (void)poll(&(struct pollfd){.fd = queue.fd, .events = POLLOUT}, 1, -1);
        } else if (errno != EINTR) {
            return; /* The reader is gone, and there is nowhere to say so. */
        }
    }
}

static void run_writer(void *)
{
    uv_mutex_lock(&queue.mutex);
    for (;;) {
        while (queue.n == 0)
            uv_cond_wait(&queue.filled, &queue.mutex);
        const struct slice lines = {queue.part, queue.n};
        queue.part = queue.part == queue.room ? queue.room + LOG_QUEUE_BYTES : queue.room;
        queue.n = 0;
        queue.dropped += queue.dropping;
        queue.dropping = 0;
        queue.writes = true;
        uv_mutex_unlock(&queue.mutex);
        write_lines(lines.p, lines.n);
        uv_mutex_lock(&queue.mutex);
        queue.writes = false;
        uv_cond_broadcast(&queue.emptied);
    }
}

static void flush_at_exit(void)
{
    (void)log_queue_flush();
}

void log_queue_start(int fd)
{
    static char room[2 * LOG_QUEUE_BYTES];
    const uv_thread_options_t options = {UV_THREAD_HAS_STACK_SIZE, STACK_BYTES};
    uv_thread_t thread;
    struct stat st;
    if (queue.room || fstat(fd, &st) != 0 || S_ISREG(st.st_mode))
        return;
    queue.fd = fd;
    queue.room = queue.part = room;
    if (uv_mutex_init(&queue.mutex) != 0 || uv_cond_init(&queue.filled) != 0 ||
        uv_cond_init(&queue.emptied) != 0 || atexit(flush_at_exit) != 0 ||
        uv_thread_create_ex(&thread, &options, run_writer, NULL) != 0)
        queue.room = NULL;
}

bool log_queue_put(struct slice line)
{
    if (!queue.room)
        return false;
    uv_mutex_lock(&queue.mutex);
    if (queue.dropping || line.n > LOG_QUEUE_BYTES - queue.n) {
        queue.dropping++;
    } else {
        memcpy(queue.part + queue.n, line.p, line.n);
        queue.n += line.n;
        uv_cond_signal(&queue.filled);
    }
    uv_mutex_unlock(&queue.mutex);
    return true;
}

void log_queue_report(void)
{
    if (!queue.room)
        return;
    uv_mutex_lock(&queue.mutex);
    const uint64_t dropped = queue.n < LOG_QUEUE_BYTES / 2 ? queue.dropped : 0;
    queue.dropped -= dropped;
    uv_mutex_unlock(&queue.mutex);
    if (dropped)
        log_error("log.dropped",
                  "%llu lines of the log were dropped, because its reader did not take them; check "
                  "the program that collects the log",
                  (unsigned long long)dropped);
}

bool log_queue_flush(void)
{
    if (!queue.room)
        return true;
    const uint64_t until = uv_hrtime() + FLUSH_MAX_NS;
    uv_mutex_lock(&queue.mutex);
    for (uint64_t now; (queue.n || queue.writes) && (now = uv_hrtime()) < until;)
        (void)uv_cond_timedwait(&queue.emptied, &queue.mutex, until - now);
    const bool empty = !queue.n && !queue.writes;
    uv_mutex_unlock(&queue.mutex);
    return empty;
}
