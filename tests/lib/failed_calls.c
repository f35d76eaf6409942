/* Preloaded into the scripts by StubHost.pm. It lists the programs that bash starts and the files that it opens for writing, and lets one of
 * these calls fail: the program ends at once with FAILED_STATUS, or the file cannot be written.
 *
 * CALL_SITE has the functions and the command that bash is at. Without FAILED_CALL, each call appends a line to the file CALLS_FILE.
 * Otherwise that file counts the calls with that line, and number FAILED_COUNT fails. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int open_file(const char *path, int flags, mode_t mode)
{
    return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

/* Returns the new size of the file. */
static off_t append(const char *path, const char *text)
{
    const int fd = open_file(path, O_WRONLY | O_APPEND | O_CREAT, 0600);
    if (fd < 0 || write(fd, text, strlen(text)) < 0)
        abort();
    const off_t size = lseek(fd, 0, SEEK_CUR);
    close(fd);
    return size;
}

/* bash defines getenv(), which so reads the variables of the moment. */
static bool call_fails(const char *what)
{
    const char *site = getenv("CALL_SITE"), *calls = getenv("CALLS_FILE"),
               *failed = getenv("FAILED_CALL");
    const char *count = getenv("FAILED_COUNT");
    char line[400];
    if (!site || !calls || !dlsym(RTLD_DEFAULT, "shell_version_string"))
        return false;
    snprintf(line, sizeof(line), "%.40s\t%.300s\n", what, site);
    for (char *p = line; p[1]; p++)
        if (*p == '\n')
            *p = ' ';
    if (!failed || !count) {
        append(calls, line);
        return false;
    }
    return strcmp(line, failed) == 0 && append(calls, "x") == strtol(count, NULL, 10);
}

int execve(const char *path, char *const argv[], char *const envp[])
{
    const char *slash = strrchr(path, '/');
    if (!call_fails(slash ? slash + 1 : path))
        return (int)syscall(SYS_execve, path, argv, envp);
    const char *status = getenv("FAILED_STATUS");
    dprintf(STDERR_FILENO, "%s: fails for the test\n", path);
    _exit(status ? (int)strtol(status, NULL, 10) : 1);
}

int open(const char *path, int flags, ...)
{
    va_list rest;
    va_start(rest, flags);
    const mode_t mode = flags & O_CREAT ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    if ((flags & O_ACCMODE) != O_WRONLY || strcmp(path, "/dev/null") == 0 || !call_fails(">"))
        return open_file(path, flags, mode);
    /* A full disk still lets a file be emptied. */
    const int fd = open_file(path, flags & ~O_CREAT, 0);
    if (fd >= 0)
        close(fd);
    errno = ENOSPC;
    return -1;
}
