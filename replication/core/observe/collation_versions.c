#include "collation_versions.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/embed_sql.h"

enum { DATABASE_VERSIONS_SINCE = 150000 };

/* clang-format off */
#define VERSIONS(defaults)                                                        \
    SQL_TEXT("WITH first_libc AS (SELECT * FROM (") SQL_FILE(defaults)            \
    SQL_TEXT(") d WHERE provider = 'c' AND locale !~* '^(c|posix|c[.].*)$'"       \
             " LIMIT 1)") SQL_FILE("collation_versions")
#define USE(defaults)                                                             \
    SQL_TEXT("WITH own_default AS (SELECT * FROM (") SQL_FILE(defaults)           \
    SQL_TEXT(") d WHERE datname = current_database())") SQL_FILE("collation_use")
EMBED_SQL(collation_versions_sql_13, VERSIONS("collation_defaults_13"));
EMBED_SQL(collation_versions_sql_15, VERSIONS("collation_defaults_15"));
EMBED_SQL(collation_use_sql_13, USE("collation_defaults_13"));
EMBED_SQL(collation_use_sql_15, USE("collation_defaults_15"));
/* clang-format on */

const char *collation_versions_sql(int server_version_num)
{
    return server_version_num >= DATABASE_VERSIONS_SINCE ? collation_versions_sql_15
                                                         : collation_versions_sql_13;
}

const char *collation_use_sql(int server_version_num)
{
    return server_version_num >= DATABASE_VERSIONS_SINCE ? collation_use_sql_15
                                                         : collation_use_sql_13;
}

bool collation_is_version(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (!str_is_alnum(text.p[i]) && text.p[i] != '.')
            return false;
    return text.n > 0 && text.n < COLLATION_VERSION_MAX;
}

void collation_answer_take(struct collation_answer *a, int64_t incarnation,
                           const char *const *fields)
{
    if (a->incarnation != incarnation)
        *a = (struct collation_answer){.incarnation = incarnation};
    if (!fields) {
        if (!collation_versions_known(&a->versions))
            a->gap = COLLATION_QUERY_FAILED;
        return;
    }
    for (int k = 0; k < COLLATION_NR; k++)
        if (collation_is_version(slice_of(fields[k])))
            (void)str_copy(a->versions.of[k], COLLATION_VERSION_MAX, fields[k]);
    const bool uses_libc = slice_eq(slice_of(fields[COLLATION_NR]), "t");
    a->gap = uses_libc && !a->versions.of[COLLATION_LIBC][0] ? COLLATION_LIBC_HIDDEN
                                                             : COLLATION_COMPLETE;
}

unsigned collation_versions_known(const struct collation_versions *v)
{
    unsigned known = 0;
    for (int k = 0; k < COLLATION_NR; k++)
        known |= v->of[k][0] ? 1U << k : 0;
    return known;
}

/* Removes the first word from *group, and returns it. The group must not begin with a space. */
static struct slice next_word(struct slice *group)
{
    struct slice word = {group->p, 0};
    while (word.n < group->n && !str_is_space(group->p[word.n]))
        word.n++;
    *group = slice_trim((struct slice){group->p + word.n, group->n - word.n});
    return word;
}

static bool group_has(struct slice group, const char *version)
{
    while (group.n > 0)
        if (slice_eq(next_word(&group), version))
            return true;
    return false;
}

static bool sort_alike(const char *a, const char *b, const char *equal)
{
    bool alike = strcmp(a, b) == 0;
    while (!alike && *equal) {
        const struct slice group = str_list_next(&equal);
        alike = group_has(group, a) && group_has(group, b);
    }
    return alike;
}

unsigned collation_versions_differ(const struct collation_versions *a,
                                   const struct collation_versions *b, const char *equal)
{
    unsigned differ = 0;
    for (int k = 0; k < COLLATION_NR; k++)
        if (a->of[k][0] && b->of[k][0] && !sort_alike(a->of[k], b->of[k], equal))
            differ |= 1U << k;
    return differ;
}

bool collation_groups_valid(const char *equal)
{
    while (*equal) {
        int words = 0;
        for (struct slice group = str_list_next(&equal); group.n > 0; words++)
            if (!collation_is_version(next_word(&group)))
                return false;
        if (words < 2)
            return false;
    }
    return true;
}

void collation_versions_text(const struct collation_versions *v, unsigned libraries,
                             struct strbuf *out)
{
    static const char *const names[COLLATION_NR] = {"libc", "ICU", "ICU"};
    const size_t start = out->n;
    for (int k = 0; k < COLLATION_NR; k++)
        if (libraries >> k & 1)
            strbuf_addf(out, "%s%s %s", out->n > start ? " and " : "", names[k], v->of[k]);
}
