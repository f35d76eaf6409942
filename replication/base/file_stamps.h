/* Detects by stat() whether files have changed since they were read. Symbolic links are followed,
 * because certbot and Kubernetes replace a file by swapping one. A list belongs to one thread. */
#ifndef TANIST_BASE_FILE_STAMPS_H
#define TANIST_BASE_FILE_STAMPS_H

#include <stddef.h>
#include <stdint.h>

/* Zeroed: an empty list. */
struct file_stamps {
    char **paths;
    size_t n;
    /* The value of file_stamps_now if no file has changed since it was added. */
    uint64_t as_read;
};

/* Returns a number that changes when the file is written, replaced or removed; 0 if it is missing.
 * A directory's number changes when an entry is added or removed. */
uint64_t file_stamp(const char *path);

/* Adds a file, which need not exist. Call it before the file is read, so that no change is missed.
 * Does nothing for a NULL list or an empty path. */
void file_stamps_add(struct file_stamps *list, const char *path);
/* Returns a number that changes when any file of the list does. */
uint64_t file_stamps_now(const struct file_stamps *list);
/* Empties the list and frees its memory. */
void file_stamps_clear(struct file_stamps *list);

#endif
