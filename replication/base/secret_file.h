/* Files that hold a secret: who may have access to one, and how it is read without leaving a copy.
 * `group_readable` is the setting group_readable_secrets. Any thread. */
#ifndef TANIST_BASE_SECRET_FILE_H
#define TANIST_BASE_SECRET_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "attrs.h"
#include "err.h"

/* Returns NULL if a secret may have this mode, or else what to do. Pure. */
const char *secret_file_mode_advice(mode_t mode, bool group_readable);

/* Reads the first line without its end. Fails if the mode is not allowed, or if the line is empty,
 * does not fit or is no text. The error names the file, and never quotes it. */
int secret_file_line(const char *path, bool group_readable, char *out, size_t cap, struct err *e)
    MUST_CHECK;

/* Returns an owned descriptor of a copy in memory with mode 0600, if only group_readable makes the
 * file's mode allowed. Returns -1 for any other file, and on errors. */
int secret_file_private_copy(const char *path) MUST_CHECK;

#endif
