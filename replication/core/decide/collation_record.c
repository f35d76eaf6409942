#include "collation_record.h"

#include <string.h>

void collation_record_follow(struct collation_record *r, const struct collation_versions *primary,
                             const char *equal)
{
    const unsigned changed = collation_versions_differ(&r->primary, primary, equal);
    bool learned = false;
    for (int k = 0; k < COLLATION_NR; k++) {
        if (!primary->of[k][0] || strcmp(primary->of[k], r->primary.of[k]) == 0)
            continue;
        /* A return to the former version counts as a change too, because rows were indexed in the
         * other sort order meanwhile. */
        if (changed >> k & 1)
            memcpy(r->former.of[k], r->primary.of[k], COLLATION_VERSION_MAX);
        memcpy(r->primary.of[k], primary->of[k], COLLATION_VERSION_MAX);
        learned = true;
    }
    r->serial += learned;
}

static bool forget_versions(struct collation_versions *v, unsigned libraries)
{
    libraries &= collation_versions_known(v);
    for (int k = 0; k < COLLATION_NR; k++)
        if (libraries >> k & 1)
            v->of[k][0] = '\0';
    return libraries != 0;
}

void collation_record_trim(struct collation_record *r, unsigned indexed, unsigned gone)
{
    r->serial += forget_versions(&r->former, ~indexed);
    r->serial += forget_versions(&r->primary, gone);
}

void collation_record_reindexed(struct collation_record *r, usec_t wall)
{
    r->former = (struct collation_versions){0};
    r->serial = wall > 0 && (uint64_t)wall > r->serial ? (uint64_t)wall : r->serial + 1;
}

void collation_record_encode(const struct collation_record *r, char out[COLLATION_RECORD_TEXT_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, COLLATION_RECORD_TEXT_MAX);
    for (int k = 0; k < COLLATION_NR; k++)
        strbuf_addf(&b, "%s,%s,", r->primary.of[k], r->former.of[k]);
    strbuf_addf(&b, "%llu", (unsigned long long)r->serial);
}

static bool take_version(const char **text, char out[COLLATION_VERSION_MAX])
{
    const struct slice item = str_list_next(text);
    return item.n == 0 ||
           (collation_is_version(item) && slice_copy(out, COLLATION_VERSION_MAX, item));
}

struct collation_record collation_record_decode(const char *text)
{
    struct collation_record r = {0};
    bool good = true;
    for (int k = 0; k < COLLATION_NR && good; k++)
        good = take_version(&text, r.primary.of[k]) && take_version(&text, r.former.of[k]);
    if (!good || !str_to_u64(text, &r.serial) || r.serial > INT64_MAX)
        return (struct collation_record){0};
    return r;
}
