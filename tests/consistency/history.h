/* What clients asked and heard, and whether that is possible under a consistency level. Pure.
 *
 * Registers hold one number each. A register has one writer, which writes rising numbers, so of two values the larger one
 * is the later one; 0 is the value before the first write. A session is one connection; what it may expect of its past
 * begins with it. */
#ifndef TANIST_TESTS_HISTORY_H
#define TANIST_TESTS_HISTORY_H

#include <stddef.h>
#include <stdint.h>

enum op_kind { OP_READ = 1, OP_WRITE };
enum op_outcome { OP_OK = 1, OP_FAILED /* certainly without effect */, OP_UNKNOWN };

struct op {
    uint8_t kind, outcome;
    uint16_t port; /* of the node that served a read */
    uint32_t session, reg;
    uint64_t value;
    int64_t from, to; /* nanoseconds of one clock: before it was sent, after it was answered */
    /* Of a read: a write of its register since then excuses a 40001, which is OP_FAILED. With 0, none
     * does. */
    int64_t may_abort_since;
    /* Of a read: its transaction has read the register before, and each write must wait for that. */
    bool locked;
};

struct history { /* of one client, in its order; sessions follow each other */
    struct op *ops;
    size_t n, room;
};

bool history_add(struct history *h, const struct op *op);

enum { HISTORY_REGISTERS_MAX = 1024, HISTORY_EXAMPLES = 5 };

struct verdict {
    uint64_t reads, writes;
    uint64_t own;  /* reads that miss a write which the same session was told of before */
    uint64_t back; /* reads older than what the same session has read before */
    uint64_t
        stale; /* reads that miss a write which anybody was told of `allow` before the read began */
    uint64_t alien; /* reads of a value that nobody ever began to write before the read ended */
    int64_t
        stalest; /* nanoseconds between the confirmation of the newest missed write and a read's beginning */
    /* These reads miss a write that was confirmed before another began, which the session has read. */
    uint64_t across;
    uint64_t overtaken; /* These reads are `locked`, and have another value than the one before. */
    uint64_t aborted;   /* These reads got 40001 without an excuse. */
    struct op examples[HISTORY_EXAMPLES];
    int n_examples;
};

/* Each stands for the count of struct verdict that has its name. */
enum {
    CHECK_OWN = 1,
    CHECK_BACK = 2,
    CHECK_STALE = 4,
    CHECK_ALIEN = 8,
    CHECK_ACROSS = 16,
    CHECK_OVERTAKEN = 32,
    CHECK_ABORTED = 64,
};

/* Of all clients' histories together. allow: how old a read may be, for `stale`. `which` chooses what becomes an example. */
struct verdict history_check(const struct history *h, size_t n, int64_t allow, unsigned which);
/* Calls `found` for each read that breaks a rule of the default level, with the CHECK_ bits of those. */
void history_list_wrong(const struct history *h, size_t n,
                        void (*found)(size_t client, const struct op *read, unsigned broken));

#endif
