#include "statefile.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PATH_SIZE = 1024, USER_SIZE = 64, ROOM_EXTRA = 8192 };

/* musl 1.2.3 has neither renameat2() nor its flag RENAME_EXCHANGE. */
enum { EXCHANGE_NAMES = 1 << 1 };

static const char *user_name(uid_t uid, char out[USER_SIZE])
{
    char room[2048];
    struct passwd pw, *found = NULL;
    if (getpwuid_r(uid, &pw, room, sizeof(room), &found) == 0 && found)
        snprintf(out, USER_SIZE, "%s", found->pw_name);
    else
        snprintf(out, USER_SIZE, "user %u", (unsigned)uid);
    return out;
}

/* A new, empty file for writing, which belongs to whom the folder belongs to: a start as root must not lock out the service's user.
 * That user may have put a link there, so an existing name is refused. Returns the descriptor, or ERR_IO. */
static int statefile_create(const char *dir, const char *path, struct err *e)
{
    struct stat folder;
    const int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return statefile_error(dir, path, errno, e);
    if (geteuid() == 0 && stat(dir, &folder) == 0 && folder.st_uid != 0 &&
        fchown(fd, folder.st_uid, folder.st_gid) != 0) {
        const int saved = errno;
        close(fd);
        return err_errno(e, saved, "%s: chown", path);
    }
    return fd;
}

int statefile_error(const char *dir, const char *path, int errnum, struct err *e)
{
    struct stat st;
    char owner[USER_SIZE], self[USER_SIZE];
    const char *what =
        stat(path, &st) == 0 ? path : dir; /* a folder that is closed hides its files */
    (void)err_errno(e, errnum, "%s", path);
    if ((errnum != EACCES && errnum != EPERM) || (what == dir && stat(dir, &st) != 0))
        return ERR_IO;
    const char *name = what == dir ? "the folder" : "it";
    if (st.st_uid == geteuid())
        return err_set(e, ERR_IO, "%s: %s has mode %04o: chmod u+rwX", e->text, name,
                       (unsigned)(st.st_mode & 07777));
    user_name(geteuid(), self);
    return err_set(e, ERR_IO, "%s: %s belongs to %s, and tanist runs as %s: chown -R %s %s",
                   e->text, name, user_name(st.st_uid, owner), self, self, what);
}

int statefile_lock(const char *dir, const char *name, int *held, struct err *e)
{
    char path[PATH_SIZE], owner[USER_SIZE];
    struct stat st;
    *held = -1;
    const int n = snprintf(path, sizeof(path), "%s/%s.lock", dir, name);
    if (n < 0 || (size_t)n >= sizeof(path))
        return err_set(e, ERR_LIMIT, "state_dir is too long a path");
    int fd = statefile_create(dir, path, e);
    err_clear(e);
    if (fd < 0)
        fd = open(path, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 && errno == ELOOP)
        return err_set(e, ERR_IO, "%s is a symbolic link: remove it", path);
    if (fd < 0)
        return 0;
    /* Not flock: this lock tells who has it, and commands that we start do not keep it. It ends with the process, or when any of its
     * descriptors of the file is closed; so this one stays open. */
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(fd, F_SETLK, &lock) == 0 || (errno != EAGAIN && errno != EACCES)) {
        *held = fd;
        return 0;
    }
    lock.l_type = F_WRLCK;
    if (fcntl(fd, F_GETLK, &lock) != 0 || lock.l_type == F_UNLCK)
        lock.l_pid = 0;
    close(fd);
    char proc[32];
    snprintf(proc, sizeof(proc), "/proc/%d", (int)lock.l_pid);
    if (lock.l_pid > 0 && stat(proc, &st) == 0)
        return err_set(
            e, ERR_STATE,
            "process %d of %s manages cluster %s with state_dir %s already: stop it, or set "
            "another state_dir",
            (int)lock.l_pid, user_name(st.st_uid, owner), name, dir);
    return err_set(e, ERR_STATE,
                   "another tanist manages cluster %s with state_dir %s already: stop it, or set "
                   "another state_dir",
                   name, dir);
}

static int write_whole(int fd, const char *p, size_t n)
{
    while (n > 0) {
        const ssize_t put = write(fd, p, n);
        if (put < 0 && errno == EINTR)
            continue;
        if (put < 0)
            return -1;
        p += put;
        n -= (size_t)put;
    }
    return 0;
}

/* The rename is durable only when the directory is. */
static int sync_dir(const char *dir, struct err *e)
{
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_errno(e, errno, "%s", dir);
    int rc = 0;
    if (fsync(fd) != 0)
        rc = err_errno(e, errno, "%s: fsync", dir);
    close(fd);
    return rc;
}

/* Lets a later text be twice as long, and more. Without that room, the file still has the blocks
 * of its present text. */
static void reserve_room(int fd, size_t n)
{
    (void)!fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)(2 * n + ROOM_EXTRA));
}

/* Opens the spare file, or replaces it if it is not one that statefile_create could have made.
 * Returns the descriptor, or ERR_IO. */
static int open_spare(const char *dir, const char *path, struct err *e)
{
    struct stat st, folder;
    const int fd = open(path, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const uid_t owner = geteuid() == 0 && stat(dir, &folder) == 0 ? folder.st_uid : geteuid();
    if (fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 1 &&
        st.st_uid == owner && !(st.st_mode & (S_IRWXG | S_IRWXO)))
        return fd;
    if (fd >= 0)
        close(fd);
    /* A lack of descriptors says nothing against the file. */
    else if (errno == EMFILE || errno == ENFILE)
        return statefile_error(dir, path, errno, e);
    (void)unlink(path);
    return statefile_create(dir, path, e);
}

/* Overwrites the file in place, because a truncation would give its blocks away. */
static int fill(int fd, struct slice text)
{
    struct stat st;
    if (write_whole(fd, text.p, text.n) != 0 || fstat(fd, &st) != 0 ||
        (st.st_size > (off_t)text.n && ftruncate(fd, (off_t)text.n) != 0))
        return -1;
    reserve_room(fd, text.n);
    return fsync(fd);
}

/* Gives the spare file the name `path`, and leaves another spare one if it can. */
static int swap(const char *dir, const char *spare, const char *path, size_t n, struct err *e)
{
    if (syscall(SYS_renameat2, AT_FDCWD, spare, AT_FDCWD, path, EXCHANGE_NAMES) == 0)
        return 0;
    /* There is no such file yet, or the file system cannot exchange two. */
    if (rename(spare, path) != 0)
        return err_errno(e, errno, "%s: rename", spare);
    const int fd = statefile_create(dir, spare, &(struct err){0});
    if (fd >= 0) {
        reserve_room(fd, n);
        close(fd);
    }
    return 0;
}

int statefile_replace(const char *dir, const char *path, struct slice text, struct err *e)
{
    char spare[PATH_SIZE];
    if ((size_t)snprintf(spare, sizeof(spare), "%s.new", path) >= sizeof(spare))
        return err_set(e, ERR_LIMIT, "state_dir is too long a path");
    const int fd = open_spare(dir, spare, e);
    if (fd < 0)
        return fd;
    /* If the last exchange was interrupted, the disk may still have the spare file under `path`. */
    int rc = sync_dir(dir, e);
    if (rc == 0 && fill(fd, text) != 0)
        rc = err_errno(e, errno, "%s: write", spare);
    close(fd);
    if (rc == 0)
        rc = swap(dir, spare, path, text.n, e);
    return rc == 0 ? sync_dir(dir, e) : rc;
}
