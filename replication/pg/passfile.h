/* Password files: whether libpq can use one, and whether it has changed. libpq passes over a file or a line that it does not understand without a word,
 * and the login then fails for another reason. */
#ifndef TANIST_PASSFILE_H
#define TANIST_PASSFILE_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"

/* What is wrong with the file, and what to do; NULL: nothing. The text is in out. */
const char *passfile_problem(const char *path, char *out, size_t cap) MUST_CHECK;
/* Returns a number that changes when `conninfo` or its password file does. The file is not read. */
uint64_t passfile_login_stamp(const char *conninfo);

#endif
