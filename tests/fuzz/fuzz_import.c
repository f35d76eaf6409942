/* `tanist import`: any text as the file of another program. Whatever comes out, tanist can read each line of it. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proxy/import/import.h"
#include "replication/base/bug.h"
#include "replication/base/ini.h"

static void file_of(const void *p, size_t n, char path[32], int *fd)
{
    *fd = memfd_create("fuzz", MFD_CLOEXEC);
    BUG_ON(*fd < 0 || write(*fd, p, n) != (ssize_t)n);
    (void)snprintf(path, 32, "/proc/self/fd/%d", *fd);
}

static void on_section(void *arg, const struct ini_where *at, const char *section)
{
    (void)arg;
    (void)at;
    BUG_ON(!section);
}

static void on_value(void *arg, const struct ini_where at[2], const char *name, const char *value)
{
    (void)arg;
    (void)at;
    BUG_ON(!*name || !value);
}

static void on_include(void *arg, bool begin)
{
    (void)arg;
    (void)begin;
    BUG("an include that nobody wrote");
}

static void on_error(void *arg, const struct ini_where *at, const char *text)
{
    fprintf(stderr, "%d: %s\n%s", at->line, text, (const char *)arg);
    BUG("a line that cannot be read");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const programs[] = {"pgbouncer", "pgpool", "haproxy"};
    char path[32];
    int fd;
    /* Files of this machine are not for a fuzzer. */
    if (memmem(data, size, "include", 7) || memmem(data, size, "hba", 3) ||
        memmem(data, size, "passwd", 6))
        return 0;
    file_of(data, size, path, &fd);
    for (size_t i = 0; i < ARRAY_LEN(programs); i++) {
        struct err e = {0};
        struct import_result r;
        if (import_file(programs[i], path, &r, &e) != 0) {
            BUG_ON(!e.code);
            continue;
        }
        const struct ini_sink sink = {on_section, on_value, on_include, on_error, r.text};
        ini_read_string("result", r.text, strlen(r.text), &sink);
        free(r.text);
        free(r.notes);
    }
    (void)close(fd);
    return 0;
}
