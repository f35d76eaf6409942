/* Files that hold a secret: who may have access to one, and how it is read without leaving a copy.
 * `group_readable` is the setting group_readable_secrets. Any thread. */
#ifndef TANIST_BASE_SECRET_FILE_H
#define TANIST_BASE_SECRET_FILE_H

#include <stddef.h>
#include <sys/types.h>

#include "attrs.h"
#include "err.h"

/* Returns NULL if a secret file may have this mode, or else advice for the operator. Pure. */
const char *secret_file_mode_advice(mode_t mode, bool group_readable);

/* Reads the file's first line, without the newline. Fails if the mode is not allowed, or if the
 * line is empty, does not fit or is no text. The error names the file, but never quotes its
 * content. */
int secret_file_line(const char *path, bool group_readable, char *out, size_t cap, struct err *e)
    MUST_CHECK;

/* If the file's mode is allowed only because of group_readable, returns an owned descriptor of an
 * in-memory copy with mode 0600. Returns -1 for any other file, and on errors. */
int secret_file_private_copy(const char *path) MUST_CHECK;

#endif
