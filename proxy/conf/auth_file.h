/* A file of users and their secrets, as pgbouncer has it: lines of "user" "secret", where the secret is a SCRAM verifier, an md5
 * hash, or the password itself. Part of the configuration: immutable once loaded, any thread may read it. */
#ifndef TANIST_PROXY_CONF_AUTH_FILE_H
#define TANIST_PROXY_CONF_AUTH_FILE_H

#include "replication/base/conf.h"

struct auth_file;

/* Complaints go to diags, under auth_file of section [auth]. NULL after an error. */
struct auth_file *auth_file_load(const char *path, struct conf_diags *diags) MUST_CHECK;
void auth_file_free(struct auth_file *f); /* NULL is fine */

/* Borrowed; NULL: the user is not there, or there is no file. */
const char *auth_file_secret(const struct auth_file *f, const char *user);
/* The same for the first user of the file. */
const char *auth_file_first_secret(const struct auth_file *f);

#endif
