/* Commands that were given to a tanist that does not decide: the decider runs them. Pure; rides on the council (council.h), whose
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
#ifndef TANIST_CORE_ERRAND_H
#define TANIST_CORE_ERRAND_H

#include "replication/base/err.h"
#include "council.h"

enum { ERRAND_SLOTS = 8, ERRAND_ASKS_MAX = 4, ERRAND_WHAT_MAX = 256, ERRAND_REPORT_MAX = 8192 };

enum errand_state { ERRAND_FREE = 1, ERRAND_ASKED, ERRAND_TAKEN, ERRAND_ANSWERED, ERRAND_STATE_NR };

struct errand {
    enum errand_state state;
    uint64_t asker, number;     /* boot of the tanist that was asked, and its count */
    uint64_t taker;             /* boot of the decider that runs it */
    char what[ERRAND_WHAT_MAX]; /* the shell's, one line */
    int code;                   /* of the answer: 0, or of err.h */
    char error[ERR_TEXT_MAX];
    char report[ERRAND_REPORT_MAX]; /* for people */
};

struct errand_slot {
    int64_t revision; /* 0: it was never written */
    usec_t changed_at;
    struct errand now;
    bool running, finished; /* TAKEN by us: given to the shell; `now` has the answer */
};

struct errand_ask {
    uint64_t number; /* 0: not in use */
    int slot; /* -1: none yet. It stays there until the register changes: a late write may still put it there */
    int64_t over; /* the revision that it shall replace */
    bool placed;  /* the store has shown it there */
    usec_t asked_at;
    char what[ERRAND_WHAT_MAX];
};

struct errands {
    int64_t revision; /* of the store, when it was seen last */
    usec_t seen_at, retry_at;
    uint64_t n_asked;
    struct errand_slot slots[ERRAND_SLOTS];
    struct errand_ask asks[ERRAND_ASKS_MAX];
    bool under_way; /* a transaction */
    struct errand next;
    char text[REGISTER_VALUE_MAX];
};

void errands_init(struct errands *e);

/* Every answer of the store that the council gets. */
void errands_see(struct errands *e, const struct council *c, const struct register_answer *a,
                 usec_t now);
/* The next transaction, if there is one, and the council has none under way. Its answer goes to errands_learn, not to the council. */
bool errands_next(struct errands *e, const struct council *c, usec_t now, struct register_txn *t);
void errands_learn(struct errands *e, const struct council *c, const struct register_answer *a,
                   usec_t now);

/* An operator here wants something of the decider. Returns its place, for errands_result; -1: too many wait. */
int errands_ask(struct errands *e, const char *what, usec_t now);
/* One that has ended: its place, which is free again, with the answer in out; -1: none. */
int errands_result(struct errands *e, const struct council *c, usec_t now, struct errand *out);

/* What we have taken as the decider, each once. */
struct errand_job {
    int slot;
    uint64_t asker, number;
    char what[ERRAND_WHAT_MAX];
};
bool errands_job(struct errands *e, const struct council *c, usec_t now, struct errand_job *out);
void errands_done(struct errands *e, const struct errand_job *j, const struct err *why,
                  const char *report);

/* Text of a register. */
struct strbuf;
void errand_write(const struct errand *d, struct strbuf *b);
bool errand_read(const char *text, struct errand *out) MUST_CHECK;

#endif
