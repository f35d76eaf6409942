/* What the new process of a takeover reads: messages, the journal, and sessions. What is accepted
 * must survive being written and read again, and a worker must be able to go on with a session. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/cluster/journal.h"
#include "proxy/core/takeover/carried.h"
#include "proxy/net/fdpass.h"
#include "script.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { MESSAGE_MAX = 32, CHECKSUM_LINE_MAX = 32 };

/* Uses all that a session may bring, with each way of logging in to a node, and passes it on. */
static const char AFTER_ARRIVAL[] = ":node-auth 10\n:wait 600\n:node-auth 5\n:wait 600\n"
                                    ":node-auth 3\n:wait 600\n:node-auth 0\n:wait 600\n"
                                    "0B||||||||\n0E|||||\n0DSs|\n0B|s|||||||\n0E|||||\n0S\n\n"
                                    "0Qselect a from t|\n0Qexecute p|\n0Qshow tanist.floor|\n"
                                    "0Qshow tanist.route|\n0Qshow tanist.consistency|\n"
                                    "0Qshow tanist.max_lag|\n0Qreset all|\n:notify c\n:restart\n";

static void read_message(const uint8_t *data, size_t size)
{
    struct fdpass_msg m;
    struct err e;
    int fds[2];
    BUG_ON(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fds) != 0);
    BUG_ON(send(fds[0], data, size, 0) != (ssize_t)size);
    if (fdpass_recv(fds[1], &m, &e) == 0)
        BUG_ON(strlen(m.word) > FDPASS_WORD_MAX);
    BUG_ON(m.n_fds != 0);
    close(fds[0]);
    close(fds[1]);
}

/* The input lacks the last line, because no mutation would get its checksum right. */
static void read_journal(const uint8_t *data, size_t size)
{
    static struct journal_record r;
    static char first[JOURNAL_TEXT_MAX], second[JOURNAL_TEXT_MAX];
    struct err e;
    uint64_t sum = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < size; i++)
        sum = (sum ^ data[i]) * UINT64_C(0x100000001b3);
    char *text = malloc(size + CHECKSUM_LINE_MAX);
    BUG_ON(!text);
    memcpy(text, data, size);
    const int end =
        snprintf(text + size, CHECKSUM_LINE_MAX, "end %016llx\n", (unsigned long long)sum);
    const int rc = journal_decode(text, size + (size_t)end, &r, &e);
    free(text);
    const int n = rc == 0 ? journal_encode(&r, first, sizeof(first), &e) : rc;
    if (n < 0)
        return;
    BUG_ON(journal_decode(first, (size_t)n, &r, &e) != 0);
    BUG_ON(journal_encode(&r, second, sizeof(second), &e) != n);
    BUG_ON(strcmp(first, second) != 0);
}

static void rewrite_session(const uint8_t *data, size_t size)
{
    uint8_t *again = malloc(size);
    BUG_ON(!again);
    struct reader r = reader_of(data, size);
    struct writer w = writer_of(again, size);
    struct carried c;
    struct carried_statement s;
    carried_read(&r, &c);
    carried_write(&w, &c);
    for (uint32_t i = 0; i < c.n_named + c.n_made + c.n_unnamed; i++) {
        carried_read_statement(&r, &s);
        carried_write_statement(&w, &s);
    }
    for (uint32_t i = 0; i < c.n_channels; i++)
        carried_write_channel(&w, carried_read_channel(&r).p);
    carried_write_defaults(&w, carried_read_defaults(&r));
    const struct carried_place place = carried_read_place(&r);
    carried_write_place(&w, &place);
    BUG_ON(!reader_done(&r) || w.bad || w.n != size);
    BUG_ON(memcmp(again, data, size) != 0);
    free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct err e;
    if (size <= MESSAGE_MAX)
        read_message(data, size);
    read_journal(data, size);
    if (carried_check(data, size, &e) != 0)
        return 0;
    rewrite_session(data, size);
    script_run(slice_of(AFTER_ARRIVAL), (struct slice){(const char *)data, size});
    return 0;
}
