/* The settings that must be equal on all members of a cluster, as text: a member's own, and those recorded in the etcd key
 * `settings`. Pure.
 *
 *     SECTION.SETTING VALUE   a setting; one that only one side has (another version) is not compared
 *     node.NAME VALUES        a node; both sides must have it
 *     address.NAME HASH       its host and port; members may reach a node at different addresses, but must not swap two */
#ifndef TANIST_CORE_COORD_SETTINGS_H
#define TANIST_CORE_COORD_SETTINGS_H

#include "replication/base/clock.h"
#include "replication/base/str.h"

/* 64 nodes with the longest names fit. */
enum { COORD_SETTINGS_MAX = 16384 };

/* The last line of the key while there is a roster (coord_failsafe.h). Members of 0.6.0 disarm failsafe mode without it. */
#define COORD_SETTINGS_GUARD "node.(failsafe) on\n"

/* Version 0.6.0 lacks this line. It is compared, but is no part of the digest, so that both versions can agree to a new file. */
#define COORD_SETTINGS_YIELD "failover.quorum_yield"

/* What a lease on writes depends on. */
struct coord_lease_rules {
    bool quorum_mode;
    usec_t lease_ttl;
};

/* Append lines to b. Names and values contain no newline, and names no blank. */
void coord_settings_add_lease(struct strbuf *b, struct coord_lease_rules rules);
void coord_settings_add_node(struct strbuf *b, const char *name, const char *values,
                             const char *address);

/* Returns the rules in text; a missing or malformed line leaves the value of `fallback`. */
struct coord_lease_rules coord_settings_lease(const char *text, struct coord_lease_rules fallback);

/* Removes COORD_SETTINGS_GUARD from the end of text. Returns true if it was there. */
bool coord_settings_cut_guard(char *text);

/* Returns true if text has a node of this name. */
bool coord_settings_has_node(const char *text, const char *name);

/* Returns a hash of everything but the addresses and COORD_SETTINGS_YIELD, independent of the order of lines; never 0. */
uint64_t coord_settings_digest(const char *text);

enum coord_difference {
    COORD_EQUAL = 0,
    COORD_DIFFERS,
    /* A node name means another server than it does for the others. */
    COORD_SWAPPED
};

struct coord_settings_pair {
    const char *own, *recorded;
};

/* Returns the worst difference, and appends a description of each one to `why`. */
enum coord_difference coord_settings_compare(struct coord_settings_pair texts, struct strbuf *why);

struct coord_change {
    /* A node is added or removed. */
    bool nodes;
    /* A setting or a node that both sides have has another value. */
    bool values;
};

/* Returns what would change if texts.own were recorded, apart from addresses. */
struct coord_change coord_settings_change(struct coord_settings_pair texts);

#endif
