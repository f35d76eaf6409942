/* Routing rules ([rule NAME]): which rule applies to a statement. Pure; the caller provides all memory.
 *
 * Rules are ordered, and the first one that matches applies. Matching has two steps, so that a statement's cost does not depend on the
 * number of rules. rules_resolve compares a session with every rule, once. rules_find then looks a statement's id up in a hash table. */
#ifndef TANIST_CORE_RULES_H
#define TANIST_CORE_RULES_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/str.h"

enum {
    RULES_MAX = 2048,
    RULE_NONE = -1,
    RULE_NAME_MAX = 64,
    RULE_LIST_MAX = 256,
    RULE_STATEMENTS_MAX = 1024,
    /* Different groups in a configuration, and in one rule. */
    RULE_GROUPS_MAX = 32,
    RULE_PREFERENCES_MAX = 8,
    /* The index of the group "default". */
    RULE_GROUP_DEFAULT = 0
};

enum no_replica { NO_REPLICA_PRIMARY = 1, NO_REPLICA_WAIT, NO_REPLICA_ERROR };

/* Conditions are comma-separated lists; an empty one matches everything. A name that ends with * is a prefix. */
struct rule {
    char name[RULE_NAME_MAX];
    char database[RULE_LIST_MAX], user[RULE_LIST_MAX], application_name[RULE_LIST_MAX];
    char client_address[RULE_LIST_MAX], listener[RULE_LIST_MAX];
    char statement[RULE_STATEMENTS_MAX];

    char groups[RULE_LIST_MAX];
    /* enum route_mode */
    int route;
    /* 1: auto, else enum no_replica + 1 and enum consistency + 1. */
    int when_no_replica, consistency;
    /* -1 and UINT64_MAX: auto. */
    usec_t max_lag, query_timeout;
    uint64_t max_lag_bytes;
    int64_t max_in_flight;
    usec_t max_in_flight_wait;
    /* The message of a refusal; empty: no refusal. */
    char refuse[RULE_LIST_MAX];

    /* Derived when the configuration is loaded: the indexes of `groups`, and whether "primary" is its only or its last item. */
    uint8_t preferences[RULE_PREFERENCES_MAX];
    int n_preferences;
    bool primary, ends_with_primary;
    /* An earlier rule that keeps this one from ever applying, or RULE_NONE. */
    int shadowed_by;
};

/* What rules know of a session. No member is NULL. */
struct rule_session {
    const char *database, *user, *application_name, *listener;
    /* Numeric and without a port, or "unix". */
    const char *address;
};

/* Those of the rules 64 * word to 64 * word + 63 that name a statement. A free slot has no rules. */
struct rule_slot {
    uint64_t id, rules;
    uint32_t word;
};

struct rule_set {
    struct rule *rules;
    int n;
    /* A hash table by statement id. n_slots is a power of two, or 0 if no rule names a statement. */
    struct rule_slot *slots;
    size_t n_slots;
};

/* Takes the next item off a comma-separated list. Returns false at the end. */
bool rules_next_item(const char **list, struct slice *item);
/* Returns true if a list of names and prefixes matches `name`. */
bool rules_list_matches(const char *list, const char *name);
/* Parses a statement id: 16 hexadecimal digits. */
bool rules_parse_id(struct slice text, uint64_t *id);

/* Returns the number of slots that the rules need. */
size_t rules_count_slots(const struct rule_set *set);
/* Fills set->slots, which must be zeroed and as many as rules_count_slots returned, and sets shadowed_by of each rule. */
void rules_index(struct rule_set *set);

/* The size of the bitmap that rules_resolve fills. */
static inline size_t rules_words(const struct rule_set *set)
{
    return ((size_t)set->n + 63) / 64;
}

/* Returns the session's rule: the first that matches it and names no statement, or RULE_NONE. Sets the bits of the earlier rules that
 * match it and name statements in `candidates`, and clears all others. */
int rules_resolve(const struct rule_set *set, const struct rule_session *s, uint64_t *candidates);
/* Returns the first of the candidates that names the statement, or RULE_NONE: then the session's rule applies. */
int rules_find(const struct rule_set *set, const uint64_t *candidates, uint64_t id);

/* Returns the nodes of all groups that the rule names, or of the default group if it names none. r may be NULL. */
uint64_t rules_nodes(const struct rule *r, const uint64_t group_nodes[RULE_GROUPS_MAX]);

#endif
