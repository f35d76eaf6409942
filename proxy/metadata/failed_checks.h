/* The background queries that are failing: for the log, for SHOW FAILED_CHECKS, and for the code that relies on their results.
 * Manager's thread. */
#ifndef TANIST_METADATA_FAILED_CHECKS_H
#define TANIST_METADATA_FAILED_CHECKS_H

#include "replication/base/attrs.h"
#include "proxy/core/session/check_verdict.h"
#include "proxy/core/raw_name.h"

struct proxy;
struct table;

enum background_kind {
    BACKGROUND_ROLES = 1, /* roles.c: roles, their rights to log in, and their defaults */
    BACKGROUND_PASSWORDS, /* auth.c: auth_query */
    BACKGROUND_CATALOG,   /* catalogs.c: functions and relations of one database */
    BACKGROUND_DATABASES, /* catalogs.c: which databases have changed */
    BACKGROUND_LOCKS,     /* stuck.c: which connections of a pool wait for locks */
    BACKGROUND_CODE,      /* code_checks.c: whether the code of one database has changed */
    BACKGROUND_HBA,       /* server_hba.c: the primary's pg_hba.conf */
    BACKGROUND_HBA_FILES, /* server_hba.c: the primary has not loaded its files as they are */
    BACKGROUND_MEMBERS,   /* lookup_sources.c: a role and its groups, for a rule */
    /* role_servers.c: the primary refuses the key of a pool that has clients. */
    BACKGROUND_SERVER_LOGIN,
    BACKGROUND_NR
};

struct background_check {
    enum background_kind kind;
    int cluster;
    /* For BACKGROUND_CATALOG and BACKGROUND_CODE; NULL otherwise. */
    const char *database;
    /* There is no earlier result that could stay in use. */
    bool no_result;
};

struct failed_check {
    /* 0: the entry is free. */
    enum background_kind kind;
    int cluster;
    char database[RAW_NAME_MAX + 1];
    /* For BACKGROUND_SERVER_LOGIN, the id of the pool's group. */
    uint64_t pool;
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

/* Shows a failure of kind BACKGROUND_SERVER_LOGIN for a few seconds. Workers repeat it while it lasts. */
void failed_checks_report(struct proxy *p, const struct failed_check *report);

/* The rows of SHOW FAILED_CHECKS. Returns owned, or NULL without memory. */
struct table *failed_checks_table(const struct proxy *p) MUST_CHECK;

#endif
