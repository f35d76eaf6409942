/* A change of one of PostgreSQL's settings on all nodes: its statement, and the values that would
 * harm the cluster although PostgreSQL accepts them. Pure. */
#ifndef TANIST_CORE_SETTING_CHANGE_H
#define TANIST_CORE_SETTING_CHANGE_H

#include <stdint.h>

#include "replication/base/err.h"

struct strbuf;

enum {
    SETTING_CHANGE_NAME_MAX = 64,
    SETTING_CHANGE_VALUE_MAX = 4096,
    SETTING_CHANGE_SQL_MAX = 16384
};

struct setting_change {
    char name[SETTING_CHANGE_NAME_MAX];
    /* As between the quotes in postgresql.conf. NULL: the setting is reset. Borrowed. */
    const char *value;
};

/* Stores the name in lower case. Returns false if no setting can have it. */
bool setting_change_name(struct setting_change *c, const char *name) MUST_CHECK;
/* Appends the ALTER SYSTEM. Returns 0, or ERR_INVALID if no statement can set that value. */
int setting_change_sql(const struct setting_change *c, struct strbuf *out, struct err *e)
    MUST_CHECK;
/* Appends a LOAD for each library in the value that the server's start does not load. Returns as
 * setting_change_sql(). */
int setting_change_load_sql(const struct setting_change *c, struct strbuf *out, struct err *e)
    MUST_CHECK;

/* One node. Values are as `postgres -C` prints them. */
struct setting_change_facts {
    const char *in_force, *next, *next_of_primary;
    /* The nodes of the cluster, and the tanists that serve it. */
    int64_t nodes, members;
    /* Each is the highest number that any node has now. */
    int64_t senders, slots, logical_slots, prepared;
    bool checksums;
};

/* Returns 0, or ERR_REFUSED with what the next value would break. */
int setting_change_check(const char *name, const struct setting_change_facts *f, struct err *e)
    MUST_CHECK;
/* Returns which promise the next value ends, as a sentence, or NULL. */
const char *setting_change_warning(const char *name, const struct setting_change_facts *f);
/* Returns true if a replica needs the setting at least as high as its primary. */
bool setting_change_is_limit(const char *name);

#endif
