#include "guarded_open.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "str.h"

/* As in the kernel, whose headers do not come with musl. */
enum { LINKS_MAX = 40, PROC_MAGIC = 0x9fa0 };

/* A path is walked by descriptors, so nothing that was checked can be exchanged afterwards. */
struct walk {
    uid_t trusted;
    /* The owner of the other links so far, or `trusted`. */
    uid_t linker;
    int links;
    /* The folder that was reached, and the path from there. */
    int at;
    char rest[PATH_MAX];
};

static int fail_with(int errnum)
{
    errno = errnum;
    return -1;
}

static void close_quietly(int fd)
{
    const int errnum = errno;
    (void)close(fd);
    errno = errnum;
}

/* Takes fd, which is -1 after a failure. */
static int move_to(struct walk *w, int fd)
{
    if (fd < 0)
        return -1;
    if (w->at != AT_FDCWD)
        (void)close(w->at);
    w->at = fd;
    return 0;
}

/* Puts the link's target before the rest of the path. */
static int follow(struct walk *w, int link, uid_t owner)
{
    char path[PATH_MAX];
    const ssize_t n = readlinkat(link, "", path, sizeof(path) - 1);
    if (n < 0)
        return -1;
    if (owner != w->trusted && w->linker == w->trusted)
        w->linker = owner;
    if (++w->links > LINKS_MAX || (owner != w->trusted && owner != w->linker))
        return fail_with(ELOOP);
    if (!str_copy(path + n, sizeof(path) - (size_t)n, w->rest))
        return fail_with(ENAMETOOLONG);
    (void)str_copy(w->rest, sizeof(w->rest), path);
    return path[0] == '/' ? move_to(w, open("/", O_PATH | O_CLOEXEC)) : 0;
}

/* The kernel makes the links of /proc, and only it can follow one to a pipe. */
static bool is_in_proc(int fd)
{
    struct statfs fs;
    return fstatfs(fd, &fs) == 0 && fs.f_type == PROC_MAGIC;
}

static int open_last(const struct walk *w, const char *name, int flags)
{
    struct stat st;
    const int fd = openat(w->at, name, flags | O_CLOEXEC);
    if (fd < 0 || w->linker == w->trusted || (fstat(fd, &st) == 0 && st.st_uid == w->linker))
        return fd;
    (void)close(fd);
    return fail_with(ELOOP);
}

/* Each turn takes a name from the path, or counts a link. */
static int walk_to_end(struct walk *w, int flags)
{
    for (;;) {
        char name[NAME_MAX + 1];
        struct stat st;
        const char *start = w->rest + strspn(w->rest, "/"), *end = strchrnul(start, '/');
        if (!*start)
            return open_last(w, ".", flags);
        if (!slice_copy(name, sizeof(name), (struct slice){start, (size_t)(end - start)}))
            return fail_with(ENAMETOOLONG);
        memmove(w->rest, end, strlen(end) + 1);
        const int fd = openat(w->at, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0)
            return -1;
        const bool is_link = fstat(fd, &st) == 0 && S_ISLNK(st.st_mode);
        const int nofollow = is_link && is_in_proc(fd) ? 0 : O_NOFOLLOW;
        const int followed = is_link && nofollow ? follow(w, fd, st.st_uid) : 1;
        close_quietly(fd);
        if (followed < 0)
            return -1;
        if (followed > 0 && !w->rest[0])
            return open_last(w, name, flags | nofollow);
        if (followed > 0 &&
            move_to(w, openat(w->at, name, O_PATH | O_DIRECTORY | O_CLOEXEC | nofollow)) < 0)
            return -1;
    }
}

int guarded_open_trusting(const char *path, int flags, uid_t trusted)
{
    struct walk w = {.trusted = trusted, .linker = trusted, .at = AT_FDCWD};
    if (!*path || !str_copy(w.rest, sizeof(w.rest), path))
        return fail_with(*path ? ENAMETOOLONG : ENOENT);
    if (*path == '/' && move_to(&w, open("/", O_PATH | O_CLOEXEC)) < 0)
        return -1;
    const int fd = walk_to_end(&w, flags);
    if (w.at != AT_FDCWD)
        close_quietly(w.at);
    return fd;
}

int guarded_open(const char *path, int flags)
{
    return geteuid() == 0 ? guarded_open_trusting(path, flags, 0) : open(path, flags | O_CLOEXEC);
}

FILE *guarded_fopen(const char *path)
{
    const int fd = guarded_open(path, O_RDONLY);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    if (fd >= 0 && !file)
        close_quietly(fd);
    return file;
}
