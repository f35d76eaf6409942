/* A statement that is only a call of pg_cancel_backend() or pg_terminate_backend(), and the one
 * that replaces it if the process id is that of a session of tanist. Pure. */
#ifndef TANIST_CORE_SIGNAL_CALL_H
#define TANIST_CORE_SIGNAL_CALL_H

#include <stdint.h>

#include "replication/base/str.h"

/* The error of the replacement has this text if the caller lacks the right. */
#define SIGNAL_CALL_DENIED "tanist: permission denied to signal the session"

enum { SIGNAL_CALL_SQL_MAX = 1024 };

struct signal_call {
    bool terminates;
    /* The argument is $1, so pid is 0 until signal_call_bind. */
    bool has_parameter;
    uint32_t pid;
    /* The name of the column is borrowed from the text as it is written, or empty. */
    struct slice alias;
};

/* Returns true for SELECT [pg_catalog.]function(number | 'number' | $1 [::int]) [AS name]. */
bool signal_call_parse(struct slice sql, struct signal_call *out) MUST_CHECK;

/* Takes what follows the names in a Bind. Returns false unless that gives the call a process id. */
bool signal_call_bind(struct signal_call *k, struct slice rest) MUST_CHECK;

/* Writes a statement with the same parameter and column. It returns true if the current user may
 * call the function and signal a backend of the role with this OID, and fails otherwise. Only a
 * superuser may signal a role that does not exist. b must have room for SIGNAL_CALL_SQL_MAX. */
void signal_call_write(const struct signal_call *k, uint32_t role, struct strbuf *b);

#endif
