/* PostgreSQL's settings by which one end of a TCP connection notices that the other has vanished.
 * Pure.
 *
 * A backend that serves tanist gets values that end it soon after tanist's host has vanished
 * (keepalive_for_backend). A client's socket gets the values that a direct connection would
 * have. */
#ifndef TANIST_CORE_KEEPALIVE_H
#define TANIST_CORE_KEEPALIVE_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/str.h"

/* IDLE and INTERVAL are in seconds, USER_TIMEOUT and CHECK in milliseconds. */
enum keepalive_setting {
    KEEPALIVE_IDLE = 0,
    KEEPALIVE_INTERVAL,
    KEEPALIVE_COUNT,
    KEEPALIVE_USER_TIMEOUT,
    /* client_connection_check_interval, the only one of these that is not a socket option. */
    KEEPALIVE_CHECK,
    KEEPALIVE_NR
};

enum {
    KEEPALIVE_IDLE_S = 5,
    KEEPALIVE_PROBES = 9,
    KEEPALIVE_CHECK_MS = 2000,
    /* With log_lock_waits, PostgreSQL before 19 logs a wait for a lock again after each check. */
    KEEPALIVE_CHECK_LOGGED_MS = 30000
};

enum keepalive_lock_log : uint8_t { LOCK_LOG_NOT_GIVEN = 0, LOCK_LOG_OFF, LOCK_LOG_ON };

/* A set of keepalive settings. A zeroed one is empty. */
struct keepalive {
    /* Bit 1 << enum keepalive_setting: that setting is given. */
    uint32_t given;
    /* 0 is the default of the operating system, or off. */
    int32_t values[KEEPALIVE_NR];
    /* The value of log_lock_waits, which is read but never sent. */
    enum keepalive_lock_log lock_log;
};

/* Returns PostgreSQL's name of a setting. */
const char *keepalive_name(enum keepalive_setting setting);

static inline bool keepalive_gives(const struct keepalive *k, enum keepalive_setting setting)
{
    return k->given >> setting & 1;
}

/* Sets one setting in k, and marks it as given. value must not be negative. */
void keepalive_give(struct keepalive *k, enum keepalive_setting setting, int32_t value);
/* Parses one setting into k, in any spelling that PostgreSQL accepts. Other names and unreadable
 * values are ignored. */
void keepalive_take(struct keepalive *k, struct slice name, struct slice value);
/* Returns the settings of a text such as "name=value,name=value". text may be NULL. */
struct keepalive keepalive_parse(const char *text);
/* Removes the named setting from k. An empty name removes all. */
void keepalive_forget(struct keepalive *k, struct slice name);

/* Replaces the settings of k by those that `over` gives. */
void keepalive_override(struct keepalive *k, const struct keepalive *over);
/* Like keepalive_override, but takes only those values of `other` that end a connection sooner. */
void keepalive_shorten(struct keepalive *k, const struct keepalive *other);
bool keepalive_equal(const struct keepalive *a, const struct keepalive *b);

/* Returns the seconds between probes with which a connection survives a silence of less than
 * `pause`, which must be positive. It ends KEEPALIVE_IDLE_S and KEEPALIVE_PROBES such intervals
 * after the last packet: with a pause of 16 s, after 23 s. */
int32_t keepalive_interval(usec_t pause);
/* Returns the settings to send to a backend that would otherwise have `own`. No value is longer
 * than in `own`. KEEPALIVE_CHECK is given only if `own` has it, because PostgreSQL 13 lacks that
 * setting. tcp_user_timeout is never given: it would also end a backend whose client merely pauses
 * reading. */
struct keepalive keepalive_for_backend(const struct keepalive *own, usec_t pause);

#endif
