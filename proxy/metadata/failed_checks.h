/* The background queries that are failing: for the log, for SHOW FAILED_CHECKS, and for the code that relies on their results.
 * Manager's thread. */
#ifndef TANIST_METADATA_FAILED_CHECKS_H
#define TANIST_METADATA_FAILED_CHECKS_H

#include "replication/base/attrs.h"
#include "proxy/core/session/check_verdict.h"
#include "proxy/core/raw_name.h"
#include "proxy/context/note.h"

struct proxy;
struct table;

/* A kind of check is a constant, and is known by its address. */
struct check_kind {
    const char *name;
    /* The effect says what CHECK_BROKEN means for clients. */
    const char *effect;
    /* Workers report this kind, and each report is shown for this time. It is 0 for a query. */
    usec_t report_holds;
};

struct background_check {
    const struct check_kind *kind;
    int cluster;
    /* The database is NULL for a check of a whole cluster. */
    const char *database;
    /* There is no earlier result that could stay in use. */
    bool no_result;
};

struct failed_check {
    /* The kind of a free entry is NULL. */
    const struct check_kind *kind;
    int cluster;
    char database[RAW_NAME_MAX + 1];
    /* The pool or node that a worker's report is about. */
    uint64_t subject;
    enum check_verdict verdict;
    bool no_result;
    usec_t since, last_at;
    struct err error;
};

/* Beyond this many, a failing check of a database takes the place of the one that failed longest ago. */
enum { FAILED_CHECKS_MAX = 128 };

/* Zero is: none. */
struct failed_checks {
    struct failed_check entries[FAILED_CHECKS_MAX];
};

/* Records the end of a query; e->code is 0 if it succeeded. Logs when the verdict changes. The caller must
 * not rely on earlier results after CHECK_BROKEN. */
enum check_verdict failed_checks_record(struct proxy *p, struct background_check check,
                                        const struct err *e);

/* A note with a struct failed_check is a worker's report, which it repeats while the fault lasts. */
note_fn failed_checks_on_report;
/* The rows of SHOW FAILED_CHECKS. Returns owned, or NULL without memory. */
struct table *failed_checks_table(const struct proxy *p) MUST_CHECK;

#endif
