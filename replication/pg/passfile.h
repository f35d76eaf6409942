/* Is a password file one that libpq can use? libpq passes over a file or a line that it does not understand without a word,
 * and the login then fails for another reason. */
#ifndef TANIST_PASSFILE_H
#define TANIST_PASSFILE_H

#include <stddef.h>

#include "replication/base/attrs.h"

/* What is wrong with the file, and what to do; NULL: nothing. The text is in out. */
const char *passfile_problem(const char *path, char *out, size_t cap) MUST_CHECK;

#endif
