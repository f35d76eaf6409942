#include "coord_settings.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "lines.h"

static const char NODE[] = "node.", ADDRESS[] = "address.";
static const char SYNCHRONOUS[] = "failover.synchronous", LEASE_TTL[] = "coordination.patience";

void coord_settings_add_lease(struct strbuf *b, struct coord_lease_rules rules)
{
    strbuf_addf(b, "%s %s\n%s %lldms\n", SYNCHRONOUS, rules.quorum_mode ? "quorum" : "off",
                LEASE_TTL, (long long)(rules.lease_ttl / USEC_PER_MS));
}

void coord_settings_add_node(struct strbuf *b, const char *name, const char *values,
                             const char *address)
{
    BUG_ON(strpbrk(name, " \n") != NULL);
    strbuf_addf(b, "%s%s %s\n%s%s %016llx\n", NODE, name, values, ADDRESS, name,
                (unsigned long long)fnv64(slice_of(address)));
}

static bool has_prefix(const struct line *l, const char *prefix)
{
    return slice_starts(slice_of(l->key), prefix);
}

static bool find_key(const char *text, const char *key, struct line *out)
{
    for (struct slice rest = slice_of(text); line_next(&rest, out);)
        if (strcmp(out->key, key) == 0)
            return true;
    return false;
}

static bool has_address(const char *text, const char *hash)
{
    struct line l;
    for (struct slice rest = slice_of(text); line_next(&rest, &l);)
        if (has_prefix(&l, ADDRESS) && strcmp(l.value, hash) == 0)
            return true;
    return false;
}

struct coord_lease_rules coord_settings_lease(const char *text, struct coord_lease_rules fallback)
{
    struct coord_lease_rules rules = fallback;
    struct line l;
    uint64_t ms = 0;
    if (find_key(text, SYNCHRONOUS, &l))
        rules.quorum_mode = strcmp(l.value, "quorum") == 0;
    if (!find_key(text, LEASE_TTL, &l))
        return rules;
    l.value[strcspn(l.value, "m")] = '\0';
    if (str_to_u64(l.value, &ms) && ms <= INT32_MAX)
        rules.lease_ttl = (usec_t)ms * USEC_PER_MS;
    return rules;
}

bool coord_settings_has_node(const char *text, const char *name)
{
    struct line l;
    char key[LINES_MAX];
    snprintf(key, sizeof(key), "%s%s", NODE, name);
    if (find_key(text, key, &l))
        return true;
    /* A found node is named SECTION@ADDRESS, and only its section is a setting. */
    char *at = strrchr(key, '@');
    if (at)
        *at = '\0';
    return at && find_key(text, key, &l) && strcmp(l.value, "discover=on") == 0;
}

bool coord_settings_cut_guard(char *text)
{
    const size_t n = strlen(text), guard = strlen(COORD_SETTINGS_GUARD);
    if (n < guard || strcmp(text + n - guard, COORD_SETTINGS_GUARD) != 0)
        return false;
    text[n - guard] = '\0';
    return true;
}

uint64_t coord_settings_digest(const char *text)
{
    struct line l;
    uint64_t sum = 0;
    for (struct slice rest = slice_of(text); line_next(&rest, &l);)
        if (!has_prefix(&l, ADDRESS) && strcmp(l.key, COORD_SETTINGS_YIELD) != 0)
            sum += (fnv64(slice_of(l.key)) | 1) * fnv64(slice_of(l.value));
    return sum ? sum : 1;
}

static void separate(struct strbuf *why)
{
    if (why->n)
        strbuf_adds(why, "; ");
}

static enum coord_difference compare_line(struct coord_settings_pair texts, const struct line *own,
                                          struct strbuf *why)
{
    struct line recorded;
    const bool found = find_key(texts.recorded, own->key, &recorded);
    const char *dot = strchr(own->key, '.');
    BUG_ON(!dot);
    if (found ? strcmp(own->value, recorded.value) == 0 : !has_prefix(own, NODE))
        return COORD_EQUAL;
    if (has_prefix(own, ADDRESS) &&
        !(has_address(texts.recorded, own->value) && has_address(texts.own, recorded.value)))
        return COORD_EQUAL;
    separate(why);
    if (has_prefix(own, ADDRESS)) {
        strbuf_addf(why, "[node %s] has the address of another node", dot + 1);
        return COORD_SWAPPED;
    }
    if (!found)
        strbuf_addf(why, "[node %s] is not in the cluster", dot + 1);
    else if (has_prefix(own, NODE))
        strbuf_addf(why, "[node %s] has %s, the cluster has %s", dot + 1, own->value,
                    recorded.value);
    else
        strbuf_addf(why, "[%.*s] %s is %s, the cluster has %s", (int)(dot - own->key), own->key,
                    dot + 1, own->value, recorded.value);
    return COORD_DIFFERS;
}

enum coord_difference coord_settings_compare(struct coord_settings_pair texts, struct strbuf *why)
{
    enum coord_difference worst = COORD_EQUAL;
    struct line l, own;
    for (struct slice rest = slice_of(texts.own); line_next(&rest, &l);) {
        const enum coord_difference d = compare_line(texts, &l, why);
        worst = d > worst ? d : worst;
    }
    for (struct slice rest = slice_of(texts.recorded); line_next(&rest, &l);) {
        if (!has_prefix(&l, NODE) || find_key(texts.own, l.key, &own))
            continue;
        separate(why);
        strbuf_addf(why, "[node %s] is missing", l.key + strlen(NODE));
        worst = worst ? worst : COORD_DIFFERS;
    }
    return worst;
}

struct coord_change coord_settings_change(struct coord_settings_pair texts)
{
    struct coord_change change = {0};
    struct line l, other;
    for (struct slice rest = slice_of(texts.own); line_next(&rest, &l);) {
        if (find_key(texts.recorded, l.key, &other))
            change.values |= !has_prefix(&l, ADDRESS) && strcmp(l.value, other.value) != 0;
        else
            change.nodes |= has_prefix(&l, NODE);
    }
    for (struct slice rest = slice_of(texts.recorded); line_next(&rest, &l);)
        change.nodes |= has_prefix(&l, NODE) && !find_key(texts.own, l.key, &other);
    return change;
}
