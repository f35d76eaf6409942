/* The settings that can change the answer to a read although the rows are equal. Pure.
 *
 * A connection's *defaults* are the values that these have on it before a session sets any: those of
 * the node's files, of its database and role, and of its start-up packet. They are a struct params of
 * hashes, without the empty values. Every setting that a session can set is among them, unless it is
 * known to change no answer. So is the OID of the connection's database. */
#ifndef TANIST_CORE_SESSION_ANSWER_SETTINGS_H
#define TANIST_CORE_SESSION_ANSWER_SETTINGS_H

#include "params.h"

/* The name of that OID among the defaults. */
#define ANSWER_DATABASE "database"
/* The defaults have this name unless the role was denied the list of all settings. */
#define ANSWER_ALL_SETTINGS "pg_settings"

/* What a request brings along. */
struct answer_request {
    /* The settings whose defaults it cannot see. */
    const struct params *own;
    /* The request is a lent read. Only such a one needs the primary's statement_timeout: a replica
     * may have its own for reports. */
    bool lent;
};

/* Returns true unless the setting is known to change no answer, or the operator's list `may_differ`
 * has it. That list has commas, and a name in it may begin or end with an asterisk. */
bool answer_settings_include(struct slice name, const char *may_differ);
/* Does the same for any statement, and not only for a read. */
bool answer_settings_matter(struct slice name, const char *may_differ);

/* Returns the name of a default that the request could tell apart on two connections, borrowed from
 * one of them, or NULL. */
const char *answer_settings_difference(const struct params *a, const struct params *b,
                                       struct answer_request request);

#endif
