/* Files in state_dir: whose they are, and who else uses them. Manager thread; calls may block on the disk. */
#ifndef TANIST_BASE_STATEFILE_H
#define TANIST_BASE_STATEFILE_H

#include "err.h"
#include "str.h"

/* Replaces the file `path` in `dir` durably and at once: the text goes into the spare file `path`.new, and the two
 * exchange their names. So only the first call needs free space, unless the file system copies on write. */
int statefile_replace(const char *dir, const char *path, struct slice text, struct err *e)
    MUST_CHECK;

/* ERR_IO for what the system said of a file; a refusal names the owner and what to do. */
int statefile_error(const char *dir, const char *path, int errnum, struct err *e);

/* Keeps other processes from the files of `name` until *lock is closed, or this one ends. ERR_STATE when one has them, and ERR_IO if the
 * lock file is a symbolic link. Without a lock file (a full or read-only disk) there is nothing to keep either: 0, and *lock is -1. */
int statefile_lock(const char *dir, const char *name, int *lock, struct err *e) MUST_CHECK;

#endif
