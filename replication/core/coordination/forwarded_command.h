/* Commands that were given to a tanist that does not decide: the decider runs them. Pure; rides on the coordination (coord.h), whose
 * store it shares.
 *
 * Registers "command/0" to "command/7", each free, or with one command on its way:
 *
 *     FREE --asker--> ASKED --decider--> TAKEN --decider--> ANSWERED --asker--> FREE
 *                       |                  `--the next decider, if the one that took it is gone--^
 *                       `--asker, if nobody takes it--> FREE
 *
 * Each change names the revision that it replaces, and a register is never deleted: so a write that the store makes late, when
 * nobody counts on it any more, does nothing. A command runs at most once, and only after the store has TAKEN. */
#ifndef TANIST_CORE_FORWARDED_COMMAND_H
#define TANIST_CORE_FORWARDED_COMMAND_H

#include "replication/base/err.h"
#include "coord.h"

enum {
    FORWARDED_COMMAND_SLOTS = 8,
    FORWARDED_COMMAND_ASKS_MAX = 4,
    FORWARDED_COMMAND_WHAT_MAX = 256,
    FORWARDED_COMMAND_REPORT_MAX = 8192
};

enum forwarded_command_state {
    FORWARDED_COMMAND_FREE = 1,
    FORWARDED_COMMAND_ASKED,
    FORWARDED_COMMAND_TAKEN,
    FORWARDED_COMMAND_ANSWERED,
    FORWARDED_COMMAND_STATE_NR
};

struct forwarded_command {
    enum forwarded_command_state state;
    uint64_t asker, number;                /* boot of the tanist that was asked, and its count */
    uint64_t taker;                        /* boot of the decider that runs it */
    char what[FORWARDED_COMMAND_WHAT_MAX]; /* the shell's, one line */
    int code;                              /* of the answer: 0, or of err.h */
    char error[ERR_TEXT_MAX];
    char report[FORWARDED_COMMAND_REPORT_MAX]; /* for people */
};

struct forwarded_command_slot {
    int64_t revision; /* 0: it was never written */
    usec_t changed_at;
    struct forwarded_command now;
    bool running, finished; /* TAKEN by us: given to the shell; `now` has the answer */
};

struct forwarded_command_ask {
    uint64_t number; /* 0: not in use */
    int slot; /* -1: none yet. It stays there until the register changes: a late write may still put it there */
    int64_t over; /* the revision that it shall replace */
    bool placed;  /* the store has shown it there */
    usec_t asked_at;
    char what[FORWARDED_COMMAND_WHAT_MAX];
};

struct forwarded_commands {
    int64_t revision; /* of the store, when it was seen last */
    usec_t seen_at, retry_at;
    uint64_t n_asked;
    struct forwarded_command_slot slots[FORWARDED_COMMAND_SLOTS];
    struct forwarded_command_ask asks[FORWARDED_COMMAND_ASKS_MAX];
    bool under_way; /* a transaction */
    struct forwarded_command next;
    char text[REGISTER_VALUE_MAX];
};

void forwarded_commands_init(struct forwarded_commands *e);

/* Every answer of the store that the coordination gets. */
void forwarded_commands_see(struct forwarded_commands *e, const struct coord *c,
                            const struct register_answer *a, usec_t now);
/* The next transaction, if there is one, and the coordination has none under way. Its answer goes to forwarded_commands_learn, not to the coordination. */
bool forwarded_commands_next(struct forwarded_commands *e, const struct coord *c, usec_t now,
                             struct register_txn *t);
void forwarded_commands_learn(struct forwarded_commands *e, const struct coord *c,
                              const struct register_answer *a, usec_t now);

/* An operator here wants something of the decider. Returns its place, for forwarded_commands_result; -1: too many wait. */
int forwarded_commands_ask(struct forwarded_commands *e, const char *what, usec_t now);
/* One that has ended: its place, which is free again, with the answer in out; -1: none. */
int forwarded_commands_result(struct forwarded_commands *e, const struct coord *c, usec_t now,
                              struct forwarded_command *out);

/* What we have taken as the decider, each once. */
struct forwarded_command_job {
    int slot;
    uint64_t asker, number;
    char what[FORWARDED_COMMAND_WHAT_MAX];
};
bool forwarded_commands_job(struct forwarded_commands *e, const struct coord *c, usec_t now,
                            struct forwarded_command_job *out);
void forwarded_commands_done(struct forwarded_commands *e, const struct forwarded_command_job *j,
                             const struct err *why, const char *report);

/* Text of a register. */
struct strbuf;
void forwarded_command_write(const struct forwarded_command *d, struct strbuf *b);
bool forwarded_command_read(const char *text, struct forwarded_command *out) MUST_CHECK;

#endif
