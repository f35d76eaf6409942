/* Which role has a user's name, and what its logins and sessions begin with (core/identity.h).
 *
 * While clients are connected, WATCH_ROLES reads a fingerprint of the catalogs that decide this.
 * Only after a change does it read the databases and users of all pools. Every run sends the workers
 * an update. While the query is broken, every role counts as changed.
 *
 * The fingerprint needs a scan of all roles. So a periodic run first tries to prove by the WAL stream
 * that the last scan still holds (core/role_scan.h). The run scans if the stream gives no proof
 * within 200 ms. A run that a worker requests always scans. */
#ifndef TANIST_METADATA_ROLES_H
#define TANIST_METADATA_ROLES_H

#include <stdatomic.h>

#include "proxy/conf/proxy_conf.h"
#include "proxy/core/identity.h"
#include "proxy/core/login_reuse.h"
#include "proxy/core/role_scan.h"
#include "watch.h"

struct worker;

/* The outcome of the last run for a cluster. */
struct roles_status {
    /* The query was sent at the first time. After the second, a login needs another run. */
    usec_t asked_at, fresh_until;
    /* The result covers this value of proxy.defaults. */
    uint64_t defaults;
    /* A change of some role was last seen at this time, or 0. */
    usec_t moved_at;
    /* This is 0 unless the query is broken. Then it advances every few seconds. */
    usec_t distrusted_at;
    /* The run has failed, so what was known before stays in use. */
    bool blind;
    /* The monitor may not read pg_authid, so it sees no change of a password. */
    bool hides_passwords;
};

struct role_row {
    char database[CONF_NAME_MAX], user[CONF_NAME_MAX];
    struct identity is;
};

/* The result of a run. The workers share it. */
struct role_update {
    _Atomic uint32_t refs;
    int cluster;
    struct roles_status status;
    int n;
    struct role_row rows[];
};

/* The manager's state for a cluster. */
struct roles {
    struct roles_status status;
    /* A change was seen, or the query was broken, at this time. */
    usec_t changed_at;
    char fingerprint[24];
    /* The monitor may not read pg_authid. */
    bool is_public;
    /* The next run reads these databases and users. */
    struct table *wanted;
    /* The fingerprint is the result of this scan. */
    struct role_scan scan;
    /* This has the primary's last position. Each scan resets it, because the primary may be another. */
    struct shown shown;
    /* A worker has requested a run, and no scan has begun since. */
    bool requested;
    /* The timer is active while a run waits for the stream. */
    uv_timer_t timer;
    struct roles_run {
        /* The run scans. Otherwise it asks for this moment only. */
        bool scans;
        struct role_moment moment;
        /* The primary showed every commit up to here when the query was sent. */
        lsn_t visible;
        struct table *pairs;
        char *params[2];
        uint64_t defaults;
        /* A run turns to all pools, and returns to pg_authid, at most once. */
        bool all_pools, returned;
        struct role_update *update;
    } run;
};

/* A further column for the query of a login. It changes with each ALTER ROLE or ALTER DATABASE ... SET
 * that may concern the role with this OID. */
#define ROLES_DEFAULTS_SQL(oid)                                                          \
    ", (SELECT concat('#', sum(hashtextextended(s.xmin::text, setdatabase::int8 << 32 |" \
    " setrole::int8))) FROM pg_db_role_setting s WHERE setrole IN (0, " oid "))"

/* Returns true if a query that begins under these terms should have that column. The monitor may lack
 * the right to it, which must fail no login, and the watch shows that it has the right. */
static inline bool roles_read_defaults(const struct login_terms *t)
{
    return t->now < t->watched_until;
}

/* Returns the hash of that column, or 0 if the result lacks it. */
uint64_t roles_parse_defaults(const struct query_result *r, int column);

/* The second query reads pg_roles. It has no rows if pg_authid may be read. */
extern const char roles_sql[], roles_sql_public[];
/* These give the first column and the times of a scan, and take no parameters. */
extern const char roles_sql_fingerprint[], roles_sql_fingerprint_public[];

/* Any thread. Returns true if a query about roles would go to the primary. t may be NULL. */
bool roles_primary_is_up(const struct topology *t);
/* Any thread. Returns the identity of a user in a database, or NULL if the run has not read it. */
const struct identity *roles_find(const struct role_update *u, const char *database,
                                  const char *user);

/* Worker's thread. Returns the status of the last update that the worker has received. */
const struct roles_status *roles_status_of(const struct worker *w, int cluster);
/* Worker's thread. Requests a run. It also reads this database and user, unless user is empty. */
void roles_request(struct worker *w, int cluster, const char *database, const char *user);

/* Manager's thread. Returns what the login cache must know about a cluster now. */
struct login_terms roles_terms(const struct proxy *p, int cluster);
/* Manager's thread. Prepares the zeroed state of the watch k. */
void roles_init(struct roles *s, struct watch *k);
/* Manager's thread. Closes the timer. The state must stay in memory until the loop has ended. */
void roles_close(struct roles *s);
/* Frees what the state holds, after the manager has ended. */
void roles_fini(struct roles *s);

watch_test roles_wanted;
watch_prepare roles_prepare;
watch_parser roles_parse;
watch_done roles_done;

#endif
