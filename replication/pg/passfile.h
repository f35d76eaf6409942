/* Password files: whether libpq can use one, and whether it has changed. libpq passes over a file or a line that it does not understand without a word,
 * and the login then fails for another reason. */
#ifndef TANIST_PASSFILE_H
#define TANIST_PASSFILE_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/core/conninfo.h"

/* What is wrong with the file, and what to do; NULL: nothing. The text is in out. */
const char *passfile_problem(const char *path, bool group_readable, char *out, size_t cap)
    MUST_CHECK;
/* Writes the path of the password file that libpq uses with `conninfo`. */
void passfile_find(const char *conninfo, char path[CONNINFO_TEXT_MAX]);
/* Returns a number that changes when `conninfo` or its password file changes. That file is
 * password_file or, if that is empty, libpq's passfile. The file is not read. */
uint64_t passfile_login_stamp(const char *conninfo, const char *password_file);

enum { PASSFILE_PASSWORDS_MAX = 4, PASSFILE_PASSWORD_MAX = 1024 };

struct passfile_login {
    const char *host, *port, *database, *user;
};

struct passfile_passwords {
    int n;
    char at[PASSFILE_PASSWORDS_MAX][PASSFILE_PASSWORD_MAX];
};

/* Reads the password of the first line that matches the login, and those of later lines with the very
 * same first four fields. libpq reads only the first; the others serve while the role's password
 * changes. A file that libpq would refuse has none. The caller wipes `out`. */
void passfile_read(const char *path, const struct passfile_login *login,
                   struct passfile_passwords *out);

#endif
