/* Opens a file so that another user's symbolic link cannot lead root to a file of someone else.
 * The service's user could otherwise have root read any secret, and send or show it. Any thread. */
#ifndef TANIST_BASE_GUARDED_OPEN_H
#define TANIST_BASE_GUARDED_OPEN_H

#include <stdio.h>
#include <sys/types.h>

/* Is open() for an existing file, with O_CLOEXEC. For root it fails with ELOOP if the path goes
 * through a link whose owner is neither root nor the owner of the file. */
int guarded_open(const char *path, int flags);
/* Does the same for reading with stdio. Returns NULL with errno set. */
FILE *guarded_fopen(const char *path);
/* Does what guarded_open does for root, with the links of `trusted` in place of root's. */
int guarded_open_trusting(const char *path, int flags, uid_t trusted);

#endif
