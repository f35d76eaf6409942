#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "proxy/core/cgroup.h"

#define NONE CGROUP_UNLIMITED
#define V2   "20 1 8:1 / / rw - ext4 /dev/sda rw\n30 20 0:26 / /v2 rw shared:4 - cgroup2 none rw\n"
#define V1(root)                                                   \
    "31 20 0:27 " root " /cpuset rw - cgroup cgroup rw,cpuset\n"   \
    "32 20 0:28 " root " /cpu rw - cgroup cgroup rw,cpu,cpuacct\n" \
    "33 20 0:29 " root " /memory rw - cgroup cgroup rw,memory\n"

static const char *const files[][2] = {
    {"/v2/pod/cpu.max", "250000 100000\n"},
    {"/v2/pod/memory.max", "9000\n"},
    {"/v2/pod/free/cpu.max", "max 100000\n"},
    {"/v2/pod/free/memory.max", "max\n"},
    {"/v2/pod/a:b/cpu.max", "10000 100000\n"},
    {"/v2/pod/a:b/memory.max", "20000\n"},
    {"/v2/bad/cpu.max", "100000 0\n"},
    {"/v2/bad/memory.max", "99999999999999999999999\n"},
    {"/own ns/cpu.max", "400000 100000\n"},
    {"/cpu/cpu.cfs_quota_us", "400000\n"},
    {"/cpu/cpu.cfs_period_us", "50000\n"},
    {"/cpu/job/cpu.cfs_quota_us", "200000\n"},
    {"/cpu/job/cpu.cfs_period_us", "100000\n"},
    {"/cpu/free/cpu.cfs_quota_us", "-1\n"},
    {"/cpu/free/cpu.cfs_period_us", "100000\n"},
    {"/memory/memory.limit_in_bytes", "9223372036854771712\n"},
    {"/memory/job/memory.limit_in_bytes", "7000\n"},
};

static struct slice read_fake(const char *path, char *buf, size_t cap)
{
    buf[0] = 0;
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        if (strcmp(files[i][0], path) == 0)
            assert_true(str_copy(buf, cap, files[i][1]));
    return slice_of(buf);
}

static const struct {
    const char *name, *groups, *mounts;
    int64_t cpus, memory_bytes;
} cases[] = {
    {"no files", "", "", NONE, NONE},
    {"no group", "", V2 V1("/"), NONE, NONE},
    {"not mounted", "0::/pod\n", "", NONE, NONE},
    {"the root", "0::/\n", V2, NONE, NONE},
    {"a fraction is rounded up", "0::/pod\n", V2, 3, 9000},
    {"an ancestor limits", "0::/pod/free/deeper\n", V2, 3, 9000},
    {"the lowest limit counts", "0::/pod/a:b\n", V2, 1, 9000},
    {"a prefix is no ancestor", "0::/pod2\n", V2, NONE, NONE},
    {"malformed values", "0::/bad\n", V2, NONE, NONE},
    {"a namespace", "0::/\n", "1 1 0:1 / /own\\040ns ro - cgroup2 none rw", 4, NONE},
    {"outside of it", "0::/../x\n", "1 1 0:1 / /own\\040ns ro - cgroup2 none rw", NONE, NONE},
    {"version 1", "3:cpuset:/\n2:cpu,cpuacct:/job\n1:memory:/job/x\n", V1("/"), 2, 7000},
    {"version 1 without own limits", "2:cpu,cpuacct:/free\n1:memory:/\n", V1("/"), 8, NONE},
    {"both versions", "2:cpuacct,cpu:/job\n0::/pod\n", V1("/") V2, 2, 9000},
    {"a mounted subtree", "2:cpu:/a\\x2db\n1:memory:/a\\x2db/job\n", V1("/a\\134x2db"), 8, 7000},
    {"another subtree", "2:cpu:/box2\n1:memory:/job\n", V1("/box"), NONE, NONE},
};

static void test_limits(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct cgroup_files f = {.groups = slice_of(cases[i].groups),
                                       .mounts = slice_of(cases[i].mounts),
                                       .read = read_fake};
        if (cgroup_cpus(&f) != cases[i].cpus || cgroup_memory_bytes(&f) != cases[i].memory_bytes)
            fail_msg("%s", cases[i].name);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_limits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
