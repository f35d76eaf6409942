#include "cgroup.h"

#include <string.h>

#include "replication/base/bug.h"

enum { CGROUP_PATH_MAX = 4096, CGROUP_VALUE_MAX = 64 };

/* Version 1 shows the lack of a memory limit as a number close to 2^63. */
static const uint64_t HIGHEST_LIMIT = UINT64_C(1) << 60;

/* Returns the limit that is set on the group in one directory. */
typedef int64_t (*limit_reader)(const struct cgroup_files *f, struct slice dir);

/* Removes the first field and its separator from rest, and returns the field. */
static struct slice take_field(struct slice *rest, char separator)
{
    const char *end = rest->n > 0 ? memchr(rest->p, separator, rest->n) : NULL;
    const struct slice field = {rest->p, end ? (size_t)(end - rest->p) : rest->n};
    *rest = end ? (struct slice){end + 1, rest->n - field.n - 1} : slice_of("");
    return field;
}

/* Returns whether a field equals name, and leaves what follows that field in rest. */
static bool seek_field(struct slice *rest, char separator, const char *name)
{
    while (rest->n > 0)
        if (slice_eq(take_field(rest, separator), name))
            return true;
    return false;
}

/* Returns the path of the process in a hierarchy. A controller of NULL stands for version 2. */
static struct slice own_group(struct slice groups, const char *controller)
{
    while (groups.n > 0) {
        struct slice line = take_field(&groups, '\n');
        (void)take_field(&line, ':');
        struct slice controllers = take_field(&line, ':');
        if (controller ? seek_field(&controllers, ',', controller) : controllers.n == 0)
            return line;
    }
    return slice_of("");
}

/* mountinfo writes white space and backslashes as a backslash and three octal digits. */
static void set_mount_path(struct strbuf *b, struct slice path)
{
    strbuf_reset(b);
    for (size_t i = 0; i < path.n; i++) {
        char c = path.p[i];
        if (c == '\\' && i + 3 < path.n) {
            c = (char)((path.p[i + 1] & 7) << 6 | (path.p[i + 2] & 7) << 3 | (path.p[i + 3] & 7));
            i += 3;
        }
        strbuf_addc(b, c);
    }
}

/* Puts the directory of the process's group into dir, and returns the length of the mount point in
 * it. Returns 0 if this line of mountinfo does not show that group. */
static size_t find_directory(const struct cgroup_files *f, struct slice line,
                             const char *controller, struct strbuf *dir)
{
    for (int i = 0; i < 3; i++)
        (void)take_field(&line, ' ');
    const struct slice root = take_field(&line, ' ');
    const struct slice mount_point = take_field(&line, ' ');
    (void)seek_field(&line, ' ', "-");
    const struct slice type = take_field(&line, ' ');
    (void)take_field(&line, ' ');
    const bool is_v1 = slice_eq(type, "cgroup") && seek_field(&line, ',', controller);
    if (!is_v1 && !slice_eq(type, "cgroup2"))
        return 0;

    /* A container may have only a subtree mounted. A group outside of its namespace has "..". */
    const struct slice group = own_group(f->groups, is_v1 ? controller : NULL);
    set_mount_path(dir, root);
    const size_t hidden = slice_eq(root, "/") ? 0 : dir->n;
    if (!slice_starts(group, dir->p) || slice_starts(group, "/..") ||
        (group.n > hidden && group.p[hidden] != '/'))
        return 0;
    set_mount_path(dir, mount_point);
    const size_t top = dir->n;
    strbuf_add(dir, group.p + hidden, group.n - hidden);
    return dir->truncated ? 0 : top;
}

static int64_t lowest_limit(const struct cgroup_files *f, const char *controller,
                            limit_reader limit_of)
{
    int64_t lowest = CGROUP_UNLIMITED;
    BUG_ON(!f->read);
    for (struct slice mounts = f->mounts; mounts.n > 0;) {
        char path[CGROUP_PATH_MAX];
        struct strbuf dir;
        strbuf_init(&dir, path, sizeof(path));
        const size_t top = find_directory(f, take_field(&mounts, '\n'), controller, &dir);
        for (size_t n = dir.n; top > 0 && n >= top; n--) {
            if (n < dir.n && path[n] != '/')
                continue;
            const int64_t limit = limit_of(f, (struct slice){path, n});
            lowest = limit < lowest ? limit : lowest;
        }
    }
    return lowest;
}

/* Returns the number in a column of a file, or 0 if there is none, as with "max" and "-1". */
static int64_t read_number(const struct cgroup_files *f, struct slice dir, const char *name,
                           int column)
{
    char path[CGROUP_PATH_MAX], value[CGROUP_VALUE_MAX];
    struct strbuf b;
    uint64_t n;
    strbuf_init(&b, path, sizeof(path));
    strbuf_addf(&b, "%.*s/%s", (int)dir.n, dir.p, name);
    if (b.truncated)
        return 0;
    struct slice text = slice_trim(f->read(path, value, sizeof(value)));
    for (int i = 0; i < column; i++)
        (void)take_field(&text, ' ');
    return slice_to_u64(take_field(&text, ' '), &n) && n <= HIGHEST_LIMIT ? (int64_t)n : 0;
}

static int64_t cpus_of(const struct cgroup_files *f, struct slice dir)
{
    int64_t quota = read_number(f, dir, "cpu.max", 0), period = read_number(f, dir, "cpu.max", 1);
    if (period == 0) {
        quota = read_number(f, dir, "cpu.cfs_quota_us", 0);
        period = read_number(f, dir, "cpu.cfs_period_us", 0);
    }
    return quota > 0 && period > 0 ? (quota + period - 1) / period : CGROUP_UNLIMITED;
}

static int64_t memory_of(const struct cgroup_files *f, struct slice dir)
{
    int64_t bytes = read_number(f, dir, "memory.max", 0);
    if (bytes == 0)
        bytes = read_number(f, dir, "memory.limit_in_bytes", 0);
    return bytes > 0 ? bytes : CGROUP_UNLIMITED;
}

int64_t cgroup_cpus(const struct cgroup_files *f)
{
    return lowest_limit(f, "cpu", cpus_of);
}

int64_t cgroup_memory_bytes(const struct cgroup_files *f)
{
    return lowest_limit(f, "memory", memory_of);
}
