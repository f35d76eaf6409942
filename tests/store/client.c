/* The client of the store by hand: lines in, lines out.
 *
 *   store ETCD [user=NAME] [password_file=PATH] [ca_file=PATH] [cert_file=PATH] [key_file=PATH]
 *
 *   txn ID CLUSTER [= KEY REVISION]... [+ KEY VALUE]... [- KEY]...   -> ID OUTCOME ms=N revision=N store=N [KEY@REVISION=VALUE]... [why]
 *   bell CLUSTER                                                    -> ring CLUSTER, each time
 *   status                                                          -> status ENDPOINT|- TROUBLE
 *
 * The end of the input closes the store: requests under way are answered, then comes "closed". */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/etcd/etcd.h"

enum { WORDS_MAX = 32, LINE_SIZE = 65536 };

static uv_loop_t loop;
static uv_pipe_t input;
static struct etcd *store;
static char line[LINE_SIZE];
static size_t line_n;

struct question {
    char id[32];
    uint64_t sent_ns;
    char text[LINE_SIZE]; /* values are lent until the answer */
};

static void on_answer(void *arg, const struct kv_answer *a)
{
    static const char *const names[] = {"-", "done", "refused", "unknown"};
    struct question *q = arg;
    printf("%s %s ms=%" PRIu64 " revision=%" PRId64 " store=%" PRIu64, q->id, names[a->outcome],
           (uv_hrtime() - q->sent_ns) / 1000000, a->revision, a->etcd_id);
    for (int i = 0; i < a->n_rows; i++)
        printf(" %s@%" PRId64 "=%s", a->rows[i].key, a->rows[i].revision, a->rows[i].value);
    printf("%s%s\n", a->why[0] ? " " : "", a->why);
    free(q);
}

static void on_ring(void *arg, const struct kv_answer *written)
{
    (void)written;
    printf("ring %s\n", (const char *)arg);
}

/* words: txn ID CLUSTER, then triples and pairs. */
static void ask(char *const *words, int n, struct question *q)
{
    struct kv_txn t = {0};
    for (int i = 3; i + 1 < n; i++) {
        if (*words[i] == '=' && i + 2 < n) {
            struct kv_compare *c = &t.compares[t.n_compares++];
            str_copy(c->key, sizeof(c->key), words[i + 1]);
            if (!str_to_i64(words[i + 2], &c->revision))
                abort();
            i += 2;
            continue;
        }
        struct kv_change *c = &t.changes[t.n_changes++];
        str_copy(c->key, sizeof(c->key), words[i + 1]);
        c->value = *words[i] == '+' ? words[i + 2] : NULL;
        i += *words[i] == '+' ? 2 : 1;
    }
    q->sent_ns = uv_hrtime();
    etcd_txn(store, words[2], &t, on_answer, q);
}

static void obey(const char *text)
{
    char *words[WORDS_MAX], *save = NULL;
    int n = 0;
    struct question *q = calloc(1, sizeof(*q));
    if (!q || !str_copy(q->text, sizeof(q->text), text))
        abort();
    for (char *w = strtok_r(q->text, " ", &save); w && n < WORDS_MAX;
         w = strtok_r(NULL, " ", &save))
        words[n++] = w;
    if (n >= 3 && strcmp(words[0], "txn") == 0) {
        str_copy(q->id, sizeof(q->id), words[1]);
        ask(words, n, q);
        return;
    }
    if (n == 2 && strcmp(words[0], "bell") == 0) {
        static char cluster[64]; /* the name is needed until the end */
        str_copy(cluster, sizeof(cluster), words[1]);
        etcd_watch(store, cluster, on_ring, cluster);
        free(q);
        return;
    }
    const char *endpoint = etcd_endpoint(store);
    printf("status %s %s\n", *endpoint ? endpoint : "-", etcd_trouble(store));
    free(q);
}

static void on_closed(void *arg)
{
    (void)arg;
    printf("closed\n");
}

static void on_room(uv_handle_t *h, size_t wanted, uv_buf_t *buf)
{
    (void)h;
    (void)wanted;
    *buf = uv_buf_init(line + line_n, (unsigned)(sizeof(line) - 1 - line_n));
}

static void on_input(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
    (void)buf;
    if (n < 0) {
        uv_close((uv_handle_t *)s, NULL);
        etcd_close(store, on_closed, NULL);
        return;
    }
    line_n += (size_t)n;
    for (char *end; (end = memchr(line, '\n', line_n)) != NULL;) {
        *end++ = '\0';
        obey(line);
        line_n -= (size_t)(end - line);
        memmove(line, end, line_n);
    }
}

static void set(struct coordination_conf *c, const char *arg)
{
    const struct {
        const char *name;
        char *to;
        size_t size;
    } t[] = {{"user=", c->user, sizeof(c->user)},
             {"password_file=", c->password_file, sizeof(c->password_file)},
             {"ca_file=", c->ca_file, sizeof(c->ca_file)},
             {"cert_file=", c->cert_file, sizeof(c->cert_file)},
             {"key_file=", c->key_file, sizeof(c->key_file)}};
    for (size_t i = 0; i < sizeof(t) / sizeof(t[0]); i++) {
        const size_t n = strlen(t[i].name);
        if (strncmp(arg, t[i].name, n) == 0)
            str_copy(t[i].to, t[i].size, arg + n);
    }
}

int main(int argc, char **argv)
{
    struct coordination_conf conf = {.prefix = "/tanist"};
    struct err e = {0};
    if (argc < 2 || !str_copy(conf.etcd, sizeof(conf.etcd), argv[1])) {
        fprintf(stderr, "usage: store ETCD [SETTING=VALUE]...\n");
        return 2;
    }
    for (int i = 2; i < argc; i++)
        set(&conf, argv[i]);
    setvbuf(stdout, NULL, _IOLBF, 0);
    uv_loop_init(&loop);
    store = etcd_new(&loop, &conf, &e);
    if (!store) {
        fprintf(stderr, "%s\n", e.text);
        return 1;
    }
    uv_pipe_init(&loop, &input, 0);
    uv_pipe_open(&input, 0);
    uv_read_start((uv_stream_t *)&input, on_room, on_input);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop) == 0 ? 0 : 3;
}
