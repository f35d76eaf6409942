/* What follows from the failure of a background query (metadata/failed_checks.h). Pure. */
#ifndef TANIST_CORE_CHECK_VERDICT_H
#define TANIST_CORE_CHECK_VERDICT_H

#include "replication/base/clock.h"
#include "replication/base/err.h"

/* Errors that may pass by themselves are tolerated for this long. It covers a failover. */
enum { CHECK_GRACE_S = 10 };

/* In order of severity. */
enum check_verdict {
    CHECK_TOLERATED = 0,
    /* The primary is away or has no free connection. The failure is reported, and the last result stays in use. */
    CHECK_UNREACHABLE,
    /* The primary runs, but does not answer this query. The failure is reported, and the last result is not trusted. */
    CHECK_BROKEN
};

/* e: the last error. failing_for: the time since the first error in a row. */
enum check_verdict check_verdict_of(const struct err *e, bool primary_up, usec_t failing_for);

#endif
