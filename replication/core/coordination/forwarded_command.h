/* Commands that a member forwards to the leader. Pure; it uses the same etcd prefix as the coordination (coord.h).
 *
 * Each of the keys "command/0" to "command/7" is free or holds one command:
 *
 *     FREE --asker--> ASKED --leader---> TAKEN --leader---> ANSWERED --asker--> FREE
 *                       |                  `--the next leader, if the one that took it is gone---^
 *                       `--asker, if nobody takes it--> FREE
 *
 * Each change names the revision that it replaces, and a key is never deleted. So a write that etcd applies late, after its sender
 * has given up, does nothing. A command runs at most once, and only after etcd has TAKEN. */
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
    uint64_t taker;                        /* boot of the leader that runs it */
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
    int slot;     /* -1: none yet. It is kept until the key changes, since a write may be late. */
    int64_t over; /* the revision that it shall replace */
    bool placed;  /* etcd has shown it there */
    bool left_behind; /* it was sent to an etcd that is no longer the active one */
    bool is_preview;
    usec_t asked_at;
    char what[FORWARDED_COMMAND_WHAT_MAX];
};

struct forwarded_commands {
    int64_t revision; /* of etcd, when it was seen last */
    usec_t seen_at, retry_at;
    uint64_t n_asked;
    struct forwarded_command_slot slots[FORWARDED_COMMAND_SLOTS];
    struct forwarded_command_ask asks[FORWARDED_COMMAND_ASKS_MAX];
    bool under_way; /* a transaction */
    struct forwarded_command next;
    char text[KV_VALUE_MAX];
};

void forwarded_commands_init(struct forwarded_commands *e);
/* Returns true if etcd is known to hold no command that a member still waits for. */
bool forwarded_commands_idle(const struct forwarded_commands *e, usec_t now);
/* Starts anew for another etcd (location.h). The commands that were sent fail. */
void forwarded_commands_leave_etcd(struct forwarded_commands *e);

/* Takes every answer that the coordination gets from etcd. */
void forwarded_commands_see(struct forwarded_commands *e, const struct coord *c,
                            const struct kv_answer *a, usec_t now);
/* The next transaction, if there is one, and the coordination has none under way. Its answer goes to forwarded_commands_learn, not to the coordination. */
bool forwarded_commands_next(struct forwarded_commands *e, const struct coord *c, usec_t now,
                             struct kv_txn *t);
void forwarded_commands_learn(struct forwarded_commands *e, const struct coord *c,
                              const struct kv_answer *a, usec_t now);

/* Queues an operator's command for the leader. Returns its index for forwarded_commands_result, or -1 if too many wait. */
int forwarded_commands_ask(struct forwarded_commands *e, const char *what, usec_t now);
/* Says that the command with this index changes nothing. It fails soon if etcd is silent. */
void forwarded_commands_mark_preview(struct forwarded_commands *e, int index);
/* One that has ended: its place, which is free again, with the answer in out; -1: none. */
int forwarded_commands_result(struct forwarded_commands *e, const struct coord *c, usec_t now,
                              struct forwarded_command *out);

/* A command that this member has taken as the leader. Each is handed out once. */
struct forwarded_command_job {
    int slot;
    uint64_t asker, number;
    char what[FORWARDED_COMMAND_WHAT_MAX];
};
bool forwarded_commands_job(struct forwarded_commands *e, const struct coord *c, usec_t now,
                            struct forwarded_command_job *out);
void forwarded_commands_done(struct forwarded_commands *e, const struct forwarded_command_job *j,
                             const struct err *why, const char *report);

/* The value of a command's key. */
struct strbuf;
void forwarded_command_write(const struct forwarded_command *d, struct strbuf *b);
bool forwarded_command_read(const char *text, struct forwarded_command *out) MUST_CHECK;

#endif
