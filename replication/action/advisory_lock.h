/* Statements that take the advisory locks by which tanists order their actions on a node.
 *
 * Any role may take any advisory lock, and would block a failover with it. So sessions of other roles that hold the lock, or wait
 * for it, are ended first. The order of actions is kept even if such a session is another tanist's: the lock is granted only when
 * that session is gone. The statement fails with 42501 if the role may not end the session. */
#ifndef TANIST_ADVISORY_LOCK_H
#define TANIST_ADVISORY_LOCK_H

#include <stddef.h>
#include <stdint.h>

/* Writes SQL that waits for the exclusive session lock with one bigint key. The text must fit. */
void advisory_lock_sql(int64_t key, char *out, size_t cap);

/* The same, but sessions of tanist that hold the lock are ended too. */
void advisory_lock_seize_sql(int64_t key, char *out, size_t cap);

/* Writes SQL that takes that lock if it is free, and gives a row only then. The text must fit. */
void advisory_lock_try_sql(int64_t key, char *out, size_t cap);

/* Writes SQL that waits for the shared session lock with two integer keys. The text must fit. */
void advisory_lock_shared_sql(uint32_t first, uint32_t second, char *out, size_t cap);

#endif
