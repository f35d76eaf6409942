/* A backend after its login. It knows the protocol, and of SQL just enough to give answers in the
 * order and the form of PostgreSQL's. */
#ifndef TANIST_FUZZ_FAKE_SQL_H
#define TANIST_FUZZ_FAKE_SQL_H

#include "peer.h"

/* What probes would have found out about every node. */
#define FAKE_SERVER "1700000000"
#define FAKE_SYSTEM "7000000000"

enum { FAKE_NAMES_MAX = 16, FAKE_NAME_MAX = 64, FAKE_TEXT_MAX = 128 };

/* Names with a text each. Both are cut, and a full table takes no more. */
struct fake_names {
    int n;
    struct {
        char name[FAKE_NAME_MAX], text[FAKE_TEXT_MAX];
    } all[FAKE_NAMES_MAX];
};

enum fake_mode {
    FAKE_READY = 0,
    /* An extended message has failed: all is skipped up to Sync. */
    FAKE_SKIPPING,
    FAKE_COPY_SIMPLE,
    FAKE_COPY_EXTENDED,
    /* The connection is closed once its output is sent. */
    FAKE_ENDING
};

struct fake_backend {
    struct peer peer;
    enum fake_mode mode;
    /* As in ReadyForQuery. */
    uint8_t tx;
    /* The rows that answer the query of core/session/look.h. */
    struct fake_names state;
    struct fake_names statements, portals;
};

enum fake_fault_kind {
    FAULT_NONE = 0,
    FAULT_ERROR,
    FAULT_PARSE_ERROR,
    FAULT_FATAL,
    /* The connection ends without an answer. */
    FAULT_LOSS,
    /* The warning of a commit whose wait for replicas was cancelled. */
    FAULT_UNSYNCED,
    /* The result is larger than a socket's buffer. */
    FAULT_LARGE,
    /* The result has another column name. */
    FAULT_SHAPE
};

/* Strikes once, at the next statement of any backend that contains `text`. */
struct fake_fault {
    enum fake_fault_kind kind;
    char sqlstate[6], text[FAKE_NAME_MAX];
};

/* Replaces the fault that waits. */
void fake_sql_plan(const struct fake_fault *f);
/* Appends the answers to one message of the daemon. */
void fake_sql_answer(struct fake_backend *b, const struct message *m);
/* Appends a FATAL error, and ends the backend. */
void fake_sql_fatal(struct fake_backend *b, const char *sqlstate);

#endif
