/* Whole sessions, as bytes from clients and from nodes, through the real workers. script.h describes
 * the input. A run takes milliseconds, so mutations go by lines: few of them are wasted. */
#include <stdio.h>
#include <string.h>

#include "replication/base/prng.h"
#include "script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned seed);
size_t LLVMFuzzerCustomCrossOver(const uint8_t *a, size_t a_size, const uint8_t *b, size_t b_size,
                                 uint8_t *out, size_t max, unsigned seed);

enum { PIECE_MAX = 512, CROSSED_LINES_MAX = 8, ANSWERS_AHEAD = 24 };

/* What is worth trying at any point of any script. */
/* clang-format off */
static const char *const events[] = {
    "\n", ":hold\n", ":wait 100\n", ":wait 6000\n", ":wait 70000\n", ":failover\n", ":restart\n",
    ":stop\n", ":down 1\n:down 2\n", ":lag 1\n:lag 2\n", ":write-lease 0\n", ":refuse\n", ":share\n",
    ":hold-queries\n", ":fail-queries 42501\n", ":alter-role 0\n", ":alter-role 1\n", ":ddl 2\n",
    ":notify c\n", ":reload small\n", ":reload session\n", ":reload home\n", ":reload replay\n",
    ":loss\n", ":unsynced\n", ":large\n", ":shape\n", ":error 57014\n", ":error 25006\n",
    ":error 40001\n", ":error 22023 set_config\n", ":error 57014 current_setting\n",
    ":loss current_setting\n", ":parse-error 42601\n", ":fatal 57P01\n",
    "s!\n", "s.\n", "s_\n", "s>1\n", "s>3\n", "s/3\n", "s/7\n", "s-1\n", "a!\n", "b!\n",
    "0!\n", "0.\n", "0_\n", "0/1\n", "0/6\n", "0S\n", "0H\n", "0c\n", "0dx\n", "0X\n", "5^0\n",
    "0Qbegin|\n", "0Qcommit|\n", "0Qrollback|\n", "0Qcopy t from stdin|\n", "0Qselect 1|\n",
    "0Qdelete from t|\n", "0P|select 1|||\n", "0B||||||||\n", "0B|s|||||||\n", "0E|||||\n",
    "0CSs|\n", "0DS|\n", "0+alice db\n"};

/* What a node may send out of turn. The first is nothing. */
static const char *const messages[] = {
    "", "ZI", "ZT", "ZE", "1", "2", "3", "n", "I", "s", "c", "dx", "G|||", "H|||", "W|||", "T||", "t||",
    "t\\ff\\ff", "V||||", "CCOMMIT|", "CDISCARD ALL|", "CDEALLOCATE|", "C~1", "Sa|b|", "S~4|~4|",
    "D|\\01|||\\01x", "D|\\02|||\\05?temp||||", "D|\\02\\ff\\ff\\ff\\ff||||", "D~9", "R||||", "K~0",
    "ESERROR|C40001|Mx||", "ESERROR|C26000|M\"tanist_~1\"||", "ESERROR|C57014|M~9||", "E|",
    "ESFATAL|C57P01|Mx||", "NSNOTICE|M~9||", "NRSyncRepWaitForLSN||", "A||||c|~4|"};
/* clang-format on */

struct text {
    uint8_t *p;
    size_t n, max;
};

/* Returns where the line begins in which a random byte stands, or the end of the text. */
static size_t random_line(struct prng *r, const uint8_t *p, size_t n)
{
    size_t at = prng_next(r) % (n + 1);
    while (at > 0 && at < n && p[at - 1] != '\n')
        at--;
    return at;
}

/* Returns the length of the lines at `at`, with their newlines. */
static size_t lines_length(struct slice s, size_t at, size_t lines)
{
    size_t end = at;
    while (end < s.n && lines > 0 && end - at < PIECE_MAX)
        lines -= s.p[end++] == '\n';
    return end - at;
}

/* Does nothing if the result would not fit. `with` lies outside the text. */
static void replace(struct text *t, size_t at, size_t n, struct slice with)
{
    if (t->n - n + with.n > t->max)
        return;
    memmove(t->p + at + with.n, t->p + at + n, t->n - at - n);
    memcpy(t->p + at, with.p, with.n);
    t->n = t->n - n + with.n;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned seed)
{
    static const char peers[] = "0123sab";
    char line[2 * PIECE_MAX];
    struct text t = {data, size, max};
    struct prng r;
    prng_init(&r, seed);
    const size_t at = random_line(&r, data, size);
    const size_t n = lines_length((struct slice){(const char *)data, size}, at, 1);
    const uint64_t choice = prng_next(&r) % (n > 1 ? 13 : 6);
    if (n > 0)
        memcpy(line, data + at, n);
    if (choice < 3) {
        replace(&t, at, 0, slice_of(events[prng_next(&r) % ARRAY_LEN(events)]));
    } else if (choice < 6) {
        const uint64_t where = prng_next(&r);
        snprintf(line, sizeof(line), "t%u%c%s\n", (unsigned)(where / 2 % ANSWERS_AHEAD),
                 where % 2 ? '+' : '-', messages[prng_next(&r) % ARRAY_LEN(messages)]);
        replace(&t, at, 0, slice_of(line));
    } else if (choice == 6) {
        replace(&t, at, n, slice_of(""));
    } else if (choice == 7) {
        replace(&t, random_line(&r, data, size), 0, (struct slice){line, n});
    } else if (choice == 8) {
        data[at] = (uint8_t)peers[prng_next(&r) % strlen(peers)];
    } else {
        const size_t changed = LLVMFuzzerMutate((uint8_t *)line, n - 1, sizeof(line));
        replace(&t, at, n - 1, (struct slice){line, changed});
    }
    return t.n;
}

/* Puts some lines of b into a. */
size_t LLVMFuzzerCustomCrossOver(const uint8_t *a, size_t a_size, const uint8_t *b, size_t b_size,
                                 uint8_t *out, size_t max, unsigned seed)
{
    const struct slice other = {(const char *)b, b_size};
    struct text t = {out, 0, max};
    struct prng r;
    if (a_size == 0 || b_size == 0)
        return 0;
    prng_init(&r, seed);
    replace(&t, 0, 0, (struct slice){(const char *)a, a_size});
    const size_t from = random_line(&r, b, b_size);
    const size_t n = lines_length(other, from, 1 + prng_next(&r) % CROSSED_LINES_MAX);
    replace(&t, random_line(&r, out, t.n), 0, (struct slice){other.p + from, n});
    return t.n;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    script_run((struct slice){(const char *)data, size}, (struct slice){0});
    return 0;
}
