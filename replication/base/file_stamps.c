#include "file_stamps.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "bug.h"
#include "fnv.h"
#include "str.h"

uint64_t file_stamp(const char *path)
{
    struct stat st;
    if (!*path || stat(path, &st) != 0)
        return 0;
    const uint64_t facts[] = {st.st_dev, st.st_ino, (uint64_t)st.st_size,
                              (uint64_t)st.st_ctim.tv_sec, (uint64_t)st.st_ctim.tv_nsec};
    return slice_hash((struct slice){(const char *)facts, sizeof(facts)});
}

/* The list needs no limit of its own, because the callers limit how many files they open. */
void file_stamps_add(struct file_stamps *list, const char *path)
{
    if (!list || !*path)
        return;
    char **paths = realloc(list->paths, (list->n + 1) * sizeof(*paths));
    BUG_ON(!paths);
    list->paths = paths;
    paths[list->n] = strdup(path);
    BUG_ON(!paths[list->n]);
    list->n++;
    list->as_read = fnv_add(list->as_read, file_stamp(path));
}

uint64_t file_stamps_now(const struct file_stamps *list)
{
    uint64_t now = 0;
    for (size_t i = 0; i < list->n; i++)
        now = fnv_add(now, file_stamp(list->paths[i]));
    return now;
}

void file_stamps_clear(struct file_stamps *list)
{
    for (size_t i = 0; i < list->n; i++)
        free(list->paths[i]);
    free(list->paths);
    *list = (struct file_stamps){0};
}
