#include "secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "guarded_open.h"
#include "text_file.h"

enum { COPY_BYTES_MAX = 1024 * 1024 };

const char *secret_file_mode_advice(mode_t mode, bool group_readable)
{
    const bool is_open = (mode & (S_IWGRP | S_IRWXO)) != 0;
    if (group_readable)
        return is_open ? "run chmod 640, or mount it with defaultMode 0440" : NULL;
    if (is_open)
        return "run chmod 600";
    return mode & S_IRWXG ? "run chmod 600, or set group_readable_secrets = on" : NULL;
}

/* Reads without stdio, whose buffer would be freed without being wiped. */
static int read_first_line(int fd, const char *path, char *out, size_t cap, struct err *e)
{
    const ssize_t got = read(fd, out, cap);
    if (got < 0)
        return err_errno(e, errno, "cannot read \"%.150s\"", path);
    size_t n = 0;
    while (n < (size_t)got && out[n] != '\n' && out[n] != '\r')
        n++;
    if (n == 0)
        return err_set(e, ERR_INVALID, "the first line of \"%.150s\" is empty", path);
    if (n == cap)
        return err_set(e, ERR_LIMIT, "the first line of \"%.150s\" has more than %zu bytes", path,
                       cap - 1);
    const struct slice line = {out, n};
    if (text_file_fault(line) || text_file_mark(line))
        return err_set(e, ERR_INVALID, "save \"%.150s\" as UTF-8 without a byte-order mark", path);
    explicit_bzero(out + n, cap - n);
    return 0;
}

int secret_file_line(const char *path, bool group_readable, char *out, size_t cap, struct err *e)
{
    struct stat st;
    const int fd = guarded_open(path, O_RDONLY | O_NONBLOCK);
    int rc;
    if (fd < 0 || fstat(fd, &st) != 0)
        rc = err_errno(e, errno, "cannot read \"%.150s\"", path);
    else if (secret_file_mode_advice(st.st_mode, group_readable))
        rc = err_set(e, ERR_INVALID, "others than its owner have access to \"%.130s\": %s", path,
                     secret_file_mode_advice(st.st_mode, group_readable));
    else
        rc = read_first_line(fd, path, out, cap, e);
    if (fd >= 0)
        (void)close(fd);
    if (rc != 0)
        explicit_bzero(out, cap);
    return rc;
}

static int copy_to_memory(int from, size_t size)
{
    const int copy = memfd_create("secret", MFD_CLOEXEC);
    if (copy < 0)
        return -1;
    if (fchmod(copy, S_IRUSR | S_IWUSR) == 0 && sendfile(copy, from, NULL, size) == (ssize_t)size)
        return copy;
    (void)close(copy);
    return -1;
}

int secret_file_private_copy(const char *path)
{
    struct stat st;
    const int fd = guarded_open(path, O_RDONLY | O_NONBLOCK);
    if (fd < 0)
        return -1;
    const bool needs_copy =
        fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size <= COPY_BYTES_MAX &&
        secret_file_mode_advice(st.st_mode, false) && !secret_file_mode_advice(st.st_mode, true);
    const int copy = needs_copy ? copy_to_memory(fd, (size_t)st.st_size) : -1;
    (void)close(fd);
    return copy;
}
